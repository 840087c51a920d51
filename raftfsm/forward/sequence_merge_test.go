package forward

import (
	"testing"

	"seqd/engine/sequence"
	"seqd/raftfsm/allocator"
)

// TestMergedBlockHasOnlyItsOwnValues checks that a session's block never spans values that another session
// has received.
func TestMergedBlockHasOnlyItsOwnValues(t *testing.T) {
	one := func(v int64, epoch uint64) allocator.Fetch {
		return allocator.Fetch{Block: sequence.Block{First: v, Last: v, Increment: 1}, Epoch: epoch}
	}

	failed := one(3, 7)
	failed.Err = allocator.ErrBlocked

	for name, third := range map[string]allocator.Fetch{"gap": one(4, 7), "error": failed} {
		got := mergeFetches([]allocator.Fetch{one(1, 7), one(2, 7), third})
		if got.Err != nil || got.Block.First != 1 || got.Block.Last != 2 {
			t.Errorf("%s: got %+v, want the values 1 and 2", name, got)
		}
	}

	got := mergeFetches([]allocator.Fetch{one(1, 7), one(2, 7), one(3, 8), one(4, 8)})
	if got.Err != nil || got.Epoch != 8 || got.Block.First != 3 || got.Block.Last != 4 {
		t.Errorf("got %+v, want the values 3 and 4 of the later epoch", got)
	}
}
