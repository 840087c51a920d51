package allocator

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// leased is a fakeLog whose leader lease the test controls. Every Reserve entry confirms leadership, as it does in
// a real cluster.
type leased struct {
	*fakeLog
	holds atomic.Bool
}

func newLeased(t *testing.T) (*leased, *Sequence) {
	l := &leased{}
	l.fakeLog = newFakeLog(t, DefaultPrelogMax, nil)
	l.holds.Store(true)
	l.a.lease = l.holds.Load
	propose := l.a.propose

	l.a.propose = func(ctx context.Context, c engine.Command) (engine.Result, error) {
		if _, ok := c.(*engine.Reserve); ok {
			asked := l.a.now()
			r, err := propose(ctx, c)
			if err == nil {
				l.a.Confirmed(asked)
			}
			return r, err
		}

		return propose(ctx, c)
	}

	return l, l.create("s", nil)
}

// TestLapsedLease checks that without the leader lease every request needs a log entry, and that no values are
// skipped.
func TestLapsedLease(t *testing.T) {
	l, s := newLeased(t)
	if got := value(t, s, 1); got != 1 {
		t.Fatal("value", got)
	}

	entries := l.entries.Load()
	value(t, s, 1)
	if l.entries.Load() != entries {
		t.Error("returning a value from memory wrote a log entry")
	}

	l.holds.Store(false)
	for want := int64(3); want < 50; want++ {
		before := l.entries.Load()
		if got := value(t, s, 1); got != want {
			t.Fatalf("value %d, want %d", got, want)
		}
		if l.entries.Load() == before {
			t.Fatalf("value %d was returned without renewing the expired lease", want)
		}
	}

	before := l.entries.Load()
	p, err := s.Position(bounded(t))
	if err != nil || p.State.LastValue != 49 || l.entries.Load() == before {
		t.Errorf("position %+v, %v", p, err)
	}
	if err := l.a.Confirm(bounded(t)); err != nil {
		t.Error(err)
	}

	before = l.entries.Load()
	if p, err := l.a.Lock(bounded(t), 2, s.ID()); err != nil || p.State.LastValue != 49 || l.entries.Load() == before {
		t.Errorf("lock: %+v, %v", p, err)
	}
	if b, _, err := s.Next(bounded(t), 2); err != nil || b.First != 50 {
		t.Errorf("the holder's nextval: %+v, %v", b, err)
	}

	l.a.Unlock(2)
	l.holds.Store(true)
	if got := value(t, s, 1); got != 51 {
		t.Errorf("value %d after the lease came back", got)
	}
	if _, err := setVal(bounded(t), s, 1, sequence.State{LastValue: 9223372036854775806, IsCalled: true}); err != nil {
		t.Fatal(err)
	}

	value(t, s, 1)
	l.holds.Store(false)

	before = l.entries.Load()
	if _, _, err := s.Next(bounded(t), 1); err == nil || l.entries.Load() == before {
		t.Errorf("Next at the sequence's limit returned %v, want an error after a lease renewal", err)
	}
}

// TestLateWaiters checks that a log entry does not confirm leadership for a request that arrived after the entry
// was proposed.
func TestLateWaiters(t *testing.T) {
	l, s := newLeased(t)
	value(t, s, 1)
	l.holds.Store(false)
	gate := make(chan struct{})
	var proposed atomic.Bool

	l.onCommit = func(engine.Command) {
		proposed.Store(true)
		<-gate
	}

	done := make(chan int64, 2)
	next := func() {
		b, _, err := s.Next(bounded(t), 1)
		if err != nil {
			t.Error(err)
		}
		done <- b.First
	}

	go next()
	awaitCondition(t, "the first caller's entry is proposed", proposed.Load)
	go next()
	awaitCondition(t, "both callers wait", func() bool { return l.waiting(s, 2) })
	before := l.entries.Load()
	gate <- struct{}{}

	if got := <-done; got != 2 {
		t.Error("value", got)
	}

	select {
	case v := <-done:
		t.Errorf("a caller that arrived after the proposal got value %d, want it to wait", v)
	case <-time.After(20 * time.Millisecond):
	}

	close(gate)
	if got := <-done; got != 3 || l.entries.Load() < before+2 {
		t.Errorf("value %d after %d entries", got, l.entries.Load()-before)
	}
}

func (l *leased) waiting(s *Sequence, n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.queue) == n
}

// TestLeaseRenewalFails checks that requests fail, instead of hanging or succeeding, if the lease has expired and the
// log rejects proposals.
func TestLeaseRenewalFails(t *testing.T) {
	l, s := newLeased(t)
	value(t, s, 1)
	l.holds.Store(false)
	l.fail.Store(ErrNotServing)

	if b, _, err := s.Next(bounded(t), 1); err == nil {
		t.Errorf("Next returned %+v without a lease, want an error", b)
	}
	if _, err := s.Position(bounded(t)); err == nil {
		t.Error("Position succeeded without a lease, want an error")
	}
	if _, err := l.a.Lock(bounded(t), 2, s.ID()); err == nil {
		t.Error("Lock succeeded without a lease, want an error")
	}
	if err := l.a.Confirm(bounded(t)); err == nil {
		t.Error("Confirm succeeded without a lease, want an error")
	}

	l.fail.Store(nil)
	if got := value(t, s, 1); got != 2 {
		t.Errorf("value %d, want 2", got)
	}
}
