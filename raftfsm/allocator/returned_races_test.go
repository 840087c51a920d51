package allocator

import (
	"testing"

	"seqd/engine/sequence"
)

// cachedBlocks returns a sequence with order=node, and a function that takes 100 of its values for a node cache.
func cachedBlocks(t *testing.T) (*fakeLog, *Sequence, func() Returned) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	s := l.create("s", nil)
	l.alter(s, nil, perNode)
	return l, s, func() Returned {
		t.Helper()
		f := s.NextAhead(bounded(t), 100)
		if f.Err != nil || f.Block.Count() != 100 {
			t.Fatalf("%+v", f)
		}
		return Returned{ID: s.ID(), Epoch: f.Epoch, Block: f.Block}
	}
}

// TestReturnDoesNotMoveALockedSequence checks the position that the holder of the lock has read. A skip that was
// computed from it would otherwise end too early.
func TestReturnDoesNotMoveALockedSequence(t *testing.T) {
	l, s, ahead := cachedBlocks(t)
	block := ahead()

	locked, err := l.a.Lock(bounded(t), 1, s.ID())
	if err != nil {
		t.Fatal(err)
	}

	s.Return(block)
	if v := value(t, s, 1); v != locked.State.LastValue+1 {
		t.Errorf("the sequence was locked at %d, and returns %d", locked.State.LastValue, v)
	}
}

// TestNewEpochForgetsReturnedBlocks checks a block that was waiting for a later one when setval declared its
// values used.
func TestNewEpochForgetsReturnedBlocks(t *testing.T) {
	_, s, ahead := cachedBlocks(t)
	waiting := ahead()
	_ = ahead()
	s.Return(waiting)

	if _, err := setVal(bounded(t), s, 1, sequence.State{LastValue: waiting.Block.Last, IsCalled: true}); err != nil {
		t.Fatal(err)
	}

	s.Return(ahead())
	if v := value(t, s, 1); v != waiting.Block.Last+1 {
		t.Errorf("the sequence was set to %d, and returns %d", waiting.Block.Last, v)
	}
}
