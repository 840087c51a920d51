package allocator

import (
	"testing"

	"seqd/engine"
	"seqd/engine/sequence"
)

// TestOnlyTheLeaderCountsSetval verifies that a former leader, whose position is out of date, does not
// count the values before another leader's setval as skipped.
func TestOnlyTheLeaderCountsSetval(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	s := l.create("s", nil)
	value(t, s, 1)

	setval := func(to int64) []Use {
		l.apply(&engine.SetVal{ID: s.ID(), State: sequence.State{LastValue: to, IsCalled: true}})
		return l.a.Uses()
	}
	if uses := setval(11); len(uses) != 1 || len(uses[0].Set) != 1 || uses[0].Set[0].Block.Count() != 10 {
		t.Errorf("the leader counted %+v, want 10 skipped values", uses)
	}

	l.a.Stop()
	if uses := setval(1000); len(uses) != 0 {
		t.Errorf("the former leader counted %+v", uses)
	}
}
