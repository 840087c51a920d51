package engine

import (
	"testing"

	"seqd/engine/sequence"
)

// TestExactPositionOfAnotherEpochIsIgnored checks a setval or a skip that is logged after the leader has read the exact
// position for a commit.
func TestExactPositionOfAnotherEpochIsIgnored(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	id := SequenceID{PostgresDatabase, s.create(tx, "a")}
	s.commit(tx)
	s.apply(&Reserve{Items: []ReserveItem{{ID: id, Epoch: s.position(id.Sequence).Epoch, Count: 33}}})
	exact := Position{State: sequence.State{LastValue: 1, IsCalled: true}, Epoch: s.position(id.Sequence).Epoch}
	tx = s.begin()
	s.must(tx.AlterSequence(find(tx, "a"), Definition{Params: find(tx, "a").Params, State: exact.State}, exact))
	commit := tx.Commit()
	commit.Exact = []ReleaseItem{{ID: id, Epoch: exact.Epoch, State: exact.State}}
	s.apply(&SkipAll{Steps: 1000})
	s.apply(commit)

	if at := s.position(id.Sequence).State; at.LastValue != 1033 {
		t.Errorf("the position is %+v, want 1033", at)
	}
}

// TestSetValOfShuffledSequenceFails checks a setval whose session has not seen the label yet.
func TestSetValOfShuffledSequenceFails(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	oid := s.create(tx, "a")
	shuffled := *find(tx, "a")
	shuffled.Options = &LabelOptions{Values: ShuffledValues}
	s.must(tx.SetOptions(&shuffled, Position{}))
	s.commit(tx)
	before := s.position(oid)

	r := s.apply(&SetVal{ID: SequenceID{PostgresDatabase, oid}, State: sequence.State{LastValue: 7}})
	if r.Err == nil || s.position(oid) != before {
		t.Errorf("setval returned %v, and moved the position from %+v to %+v", r.Err, before, s.position(oid))
	}
}

// TestOptionsLeaveThePositionShared checks that a change of options creates no position that a rollback could undo.
func TestOptionsLeaveThePositionShared(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	oid := s.create(tx, "a")
	s.commit(tx)
	tx = s.begin()
	next, before := *find(tx, "a"), s.position(oid)
	next.Order = OrderNode
	s.must(tx.SetOptions(&next, before))

	if _, private := tx.Private(oid); private {
		t.Error("the transaction allocates from a private position")
	}

	s.apply(&Reserve{Items: []ReserveItem{{ID: SequenceID{PostgresDatabase, oid}, Epoch: before.Epoch, Count: 33}}})
	if r, at := s.commit(tx), s.position(oid); r.Err != nil || at.State.LastValue != 33 || at.Epoch == before.Epoch {
		t.Errorf("the commit returned %v, and the position is %+v; want 33 in a new epoch", r.Err, at)
	}
}
