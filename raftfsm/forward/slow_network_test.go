package forward

import (
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// The tests in this file delay or lose particular messages, which random faults rarely do at the right moment.

// TestOutcomeAfterRetries checks that a change is executed at most once, and that its error is 40003
// (statement_completion_unknown) exactly if any attempt may have had an effect.
func TestOutcomeAfterRetries(t *testing.T) {
	lost := peer.ErrLost
	notSent := peer.ErrNotSent
	for _, x := range []struct {
		name     string
		attempts []error // The last element repeats.
		want     sqlstate.Code
		executed int
	}{
		{"never sent", []error{notSent}, sqlstate.CannotConnectNow, 0},
		{"every reply lost", []error{lost}, sqlstate.StatementCompletionUnknown, 1},
		{"first reply lost", []error{lost, notSent}, sqlstate.StatementCompletionUnknown, 1},
		{"later reply lost", []error{notSent, lost, notSent}, sqlstate.StatementCompletionUnknown, 1},
		{"answered at last", []error{lost, notSent, nil}, sqlstate.SuccessfulCompletion, 1},
	} {
		t.Run(x.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 2, nil)
				executed := 0
				c.executed = func(cmd engine.Command, _ engine.Result) {
					if _, ok := cmd.(*engine.SetVal); ok {
						executed++
					}
				}

				c.intercept(kindSetVal, func(n int, send func() ([]byte, error)) ([]byte, error) {
					err := x.attempts[min(n, len(x.attempts)-1)]
					if err == nil {
						return send()
					}
					if err == lost {
						_, _ = send()
					}
					return nil, err
				})

				c.lead(0)
				_, err := c.nodes[1].create(t, "s", nil).SetVal(t.Context(), 1, sequence.State{LastValue: 5}, 0)
				synctest.Wait()

				if sqlstate.CodeOf(err) != x.want || executed != x.executed {
					t.Errorf("got %v after %d executions, want SQLSTATE %q after %d", err, executed, x.want, x.executed)
				}
			})
		})
	}
}

// TestCacheLeaseExpiry checks that a follower measures its cache lease from the request, and leaves a fifth of the
// duration unused as a margin for clock drift.
func TestCacheLeaseExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.intercept(kindCacheLease, func(n int, send func() ([]byte, error)) ([]byte, error) {
			if n > 0 {
				return nil, peer.ErrNotSent
			}
			defer time.Sleep(300 * time.Millisecond)
			return send()
		})

		c.lead(0)
		time.Sleep(time.Second)
		b, expiry := c.nodes[1].backend, time.Now().Add(800*time.Millisecond) // The fake leader grants one second.
		if err := b.AwaitCurrent(t.Context()); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Until(expiry) - 1)
		if !b.Current() {
			t.Error("the cache lease has expired early")
		}

		time.Sleep(time.Nanosecond)
		if b.Current() {
			t.Error("the follower uses its cache lease for more than 80% of the duration")
		}
	})
}

// TestLockOvertakesUnlockReply checks that the leader's reply "unlocked" does not cover a lock that was announced while
// the reply was in transit.
func TestLockOvertakesUnlockReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.delayFirstReply(kindAwaitUnlock, 200*time.Millisecond)
		c.lead(0)
		leader, s := c.nodes[0], c.nodes[1].create(t, "s", nil)

		time.AfterFunc(100*time.Millisecond, func() {
			if _, err := leader.backend.Lock(t.Context(), 7, s.id); err != nil {
				t.Error(err)
			}

			_, err := leader.Execute(t.Context(), codec.Request{}, allocator.Locks{}, &engine.Recheck{})
			if err != nil {
				t.Error(err)
			}
		})

		if err := s.AwaitFree(t.Context(), 1); err != nil || s.Free(1) {
			t.Fatalf("the follower considers a locked sequence free, or AwaitFree has failed: %v", err)
		}

		leader.backend.Unlock(7)
		if err := s.AwaitFree(t.Context(), 1); err != nil || !s.Free(1) {
			t.Errorf("the follower has not learned that the sequence is unlocked: %v", err)
		}
	})
}

// TestDirectValueOvertakesRefill checks that a node discards a refill that arrives after a session has received a later
// value directly from the leader.
func TestDirectValueOvertakesRefill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.delayFirstReply(kindAhead, 200*time.Millisecond)
		c.lead(0)
		s := c.nodes[1].create(t, "s", nil)
		s.order(t, engine.OrderNode)

		s.cache().mu.Lock()
		byPace{s}.startRefill()
		s.cache().mu.Unlock()

		synctest.Wait()

		// A session takes this path if it has waited for several refills in vain, or if the order was strict
		// when it began.
		_, _, pending, _ := s.startForwarded(t.Context(), 2, 1, nil)
		direct, _, err := pending.Wait(t.Context())
		if err != nil || direct.First == 1 {
			t.Fatalf("got %+v, %v; want a value after the refill", direct, err)
		}

		time.Sleep(time.Second)
		if next := value(t, s, 2); next <= direct.Last {
			t.Errorf("got %d after %d, want increasing values", next, direct.Last)
		}
	})
}
