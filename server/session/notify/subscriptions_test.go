package notify

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// TestPendingNotifications checks that duplicates are dropped, unless a rollback has removed the first one.
func TestPendingNotifications(t *testing.T) {
	var p Pending
	send := func(payload string) { must.OK(t, p.Notify("c", payload, func() error { return nil })) }
	send("a")
	savepoint := p.Savepoint()
	send("b")
	p.RollbackTo(savepoint)
	send("a")
	send("b")

	want := []engine.Notification{{Channel: "c", Payload: "a"}, {Channel: "c", Payload: "b"}}
	if _, size := p.Size(); !slices.Equal(p.Notifications(), want) || size != 2*(2+notifiedExtra) {
		t.Errorf("pending %v with %d bytes, want %v", p.Notifications(), size, want)
	}
}

// TestSubscriptionsFollowTransactions checks that LISTEN and UNLISTEN take effect only if their transaction commits.
func TestSubscriptionsFollowTransactions(t *testing.T) {
	q := New()
	var s Subscriptions
	defer s.Close()

	for _, c := range []struct {
		listen, unlisten string
		end              func(*Pending)
		want             []string
	}{
		{"a", "x", s.Commit, []string{"a"}},
		{"b", "a", s.Abort, []string{"a"}},
		{"c", "a", s.Commit, []string{"c"}},
		{"d", "", s.Commit, nil}, // UNLISTEN *
	} {
		p := new(Pending)
		must.OK(t, s.Listen(p, c.listen, false))
		must.OK(t, s.Listen(p, c.unlisten, true))

		s.Prepare(p, func() *Listener {
			return q.Listener(engine.PostgresDatabase, noArchive{}, func() {}, func(*sqlstate.Error) {})
		})

		c.end(p)
		queued := slices.Sorted(maps.Keys(s.listener.channels))
		if !slices.Equal(s.Channels(), c.want) || !slices.Equal(queued, c.want) {
			t.Errorf("after LISTEN %s: the session has %v and the queue %v, want %v",
				c.listen, s.Channels(), queued, c.want)
		}
	}
}

// BenchmarkListenAndUnlisten reports the time for each channel, which must hardly depend on their number.
func BenchmarkListenAndUnlisten(b *testing.B) {
	open := func() *Listener {
		return New().Listener(engine.PostgresDatabase, noArchive{}, func() {}, func(*sqlstate.Error) {})
	}

	for _, channels := range []int{4_000, 40_000} {
		b.Run(strconv.Itoa(channels), func(b *testing.B) {
			var s Subscriptions
			defer s.Close()

			for b.Loop() {
				for _, unlisten := range []bool{false, true} {
					p := new(Pending)
					for i := range channels {
						must.OK(b, s.Listen(p, strconv.Itoa(i), unlisten))
					}

					s.Prepare(p, open)
					s.Commit(p)
				}
			}

			b.ReportMetric(float64(b.Elapsed())/float64(b.N*channels), "ns/channel")
		})
	}
}
