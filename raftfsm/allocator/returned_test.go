package allocator

import (
	"testing"

	"seqd/engine/sequence"
)

// TestReturnedValues checks that blocks from node caches are reused, in whatever order they are returned, back to
// the last value that a session received.
func TestReturnedValues(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	s := l.create("s", nil)
	l.alter(s, nil, perNode)

	ahead := func() Returned {
		t.Helper()
		f := s.NextAhead(t.Context(), 100)
		if f.Err != nil || f.Block.Count() != 100 {
			t.Fatalf("%+v", f)
		}
		return Returned{ID: s.ID(), Epoch: f.Epoch, Block: f.Block}
	}

	at := func(want int64, called bool) {
		t.Helper()
		if p := exact(t, s); p.LastValue != want || p.IsCalled != called {
			t.Errorf("at %+v, want %d, %v", p, want, called)
		}
	}

	a, b, c := ahead(), ahead(), ahead()
	s.Return(b) // b cannot be reused until c is returned.
	at(300, true)
	s.Return(c)
	at(100, true)
	s.Return(a)
	at(1, false)

	for want := int64(1); want <= 3; want++ {
		if v := value(t, s, 1); v != want {
			t.Errorf("%d, want %d", v, want)
		}
	}

	_, used, _ := ahead().Block.Cut(10) // The node has used 4 to 13.
	s.Return(Returned{ID: s.ID(), Epoch: s.Epoch(), Block: used})
	if v := value(t, s, 1); v != 14 {
		t.Errorf("the next value is %d, want 14", v)
	}

	old := ahead()
	l.alter(s, &sequence.State{LastValue: old.Block.Last, IsCalled: true}, nil)
	l.a.Uses()
	s.Return(old)

	if uses := l.a.Uses(); len(uses) != 1 || uses[0].Allocated != -100 || uses[0].Returned != 100 {
		t.Errorf("invalidated values must count as skipped: %+v", uses)
	}

	at(old.Block.Last, true)
}
