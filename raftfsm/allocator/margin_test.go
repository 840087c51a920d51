package allocator

import (
	"context"
	"sync/atomic"
	"testing"

	"seqd/engine"
	"seqd/engine/invariant"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/archive/attachment"
)

// overdueArchive covers the values up to reach.
type overdueArchive struct {
	log   *fakeLog
	reach atomic.Int64
	ahead atomic.Uint64 // Amount by which the state machine's epoch exceeds the allocator's.
	left  uint64        // The rest of the margin, as Cover reports it.
}

func (x *overdueArchive) Cover(id engine.SequenceID) (attachment.Cover, bool) {
	def, pos, _ := x.log.Sequence(id)
	reach := sequence.State{LastValue: x.reach.Load(), IsCalled: true}
	return attachment.Cover{
		Epoch:  pos.Epoch + x.ahead.Load(),
		Margin: 800,
		Left:   x.left,
		Reach:  reach,
		Excess: sequence.Skipped(def.Params, reach, pos.State),
	}, true
}

func (x *overdueArchive) AwaitWrite(context.Context) error { return x.Overdue() }
func (*overdueArchive) Overdue() *sqlstate.Error           { return sqlstate.New(sqlstate.IOError, "overdue") }

func (x *overdueArchive) advance(reach int64) {
	x.reach.Store(reach)
	x.log.a.Archived()
}

func TestUncoveredValues(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*fakeLog, *Sequence)
		next      int64
	}{
		"nothing": {func(*fakeLog, *Sequence) {}, 2},
		"setval":  {func(l *fakeLog, s *Sequence) { l.alter(s, &sequence.State{LastValue: 500}, nil) }, 500},
		"new leadership": {func(l *fakeLog, _ *Sequence) {
			l.a.Stop()
			l.a.Start(l.term)
		}, 34},
		"release":           {func(l *fakeLog, s *Sequence) { release(l, s, true) }, 2},
		"release is undone": {func(l *fakeLog, s *Sequence) { release(l, s, false) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFakeLog(t, DefaultPrelogMax, nil)
			x := &overdueArchive{log: l}
			l.a.archive = x
			x.advance(1)
			s := l.create("s", nil)
			value(t, s, 1)
			c.meanwhile(l, s)

			for range 5 {
				_, _, err := s.Next(bounded(t), 1)
				wantCode(t, err, sqlstate.IOError, "overdue")
			}

			if n := l.entries.Load(); n > 2 {
				t.Errorf("%d reservations while values were held", n)
			}

			x.advance(1000)
			for want := c.next; want < c.next+100; want++ {
				if v := value(t, s, 1); v != want {
					t.Fatalf("got %d, want %d", v, want)
				}
			}
		})
	}
}

// The state machine applies a setval before the allocator learns of it. The cover then describes the new position, and
// says nothing about the values that are held.
func TestCoverOfLaterEpochReleasesNothing(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	x := &overdueArchive{log: l}
	l.a.archive = x
	x.advance(1)
	s := l.create("s", nil)
	value(t, s, 1)
	x.ahead.Store(1)
	x.advance(1000)
	_, _, err := s.Next(bounded(t), 1)
	wantCode(t, err, sqlstate.IOError, "overdue")
}

func TestNodeCacheLeavesMarginToOthers(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	x := &overdueArchive{log: l}
	l.a.archive = x
	x.advance(800)

	s := offlineSequence(l, 60, 1<<40)
	for _, f := range []Fetch{
		s.NextAhead(bounded(t), 5000),
		s.StartTopUp(bounded(t), TopUp{Target: 5000}).Wait(bounded(t)),
	} {
		if f.Err != nil || f.Block.Count() > 100 {
			t.Errorf("%+v", f)
		}
	}
}

// release gives back all of a sequence's unused values, or fails to.
func release(l *fakeLog, s *Sequence, succeeds bool) {
	s.mu.Lock()
	item, g := s.trimReserved(0)
	s.mu.Unlock()

	if succeeds {
		_, _ = l.propose(l.t.Context(), &engine.Release{Items: []engine.ReleaseItem{item}})
	} else {
		g.undo()
	}
}

func TestValueBeyondMarginStopsTheNode(t *testing.T) {
	wantStop(t, invariant.WithinMargin, "a restore could continue from 100", func(_ *fakeLog, s *Sequence) {
		s.mu.Lock()
		s.margin = &margin{reach: boundary{100, true}}
		s.mu.Unlock()
		_, _, _ = s.Next(bounded(t), 1)
	})
}
