package engine

import (
	"slices"
	"testing"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

func (s *keyStore) resumeHeld(oids ...OID) {
	tx := s.begin()
	for _, oid := range oids {
		s.ok(tx.ResumeHeld(oid))
	}
	s.commit(tx, "")
}

func (s *keyStore) wantHeld(want ...SequenceID) {
	s.t.Helper()
	var got []SequenceID
	s.KeyOverview().Each(func(db *Database, seq *Sequence, state KeyState) {
		if state.Missing.Position == Held {
			got = append(got, SequenceID{db.OID, seq.OID})
		}
	})

	if !slices.Equal(got, want) {
		s.t.Errorf("held sequences: %v, want %v", got, want)
	}
}

func TestResumeCountsForOneHoldAndDatabase(t *testing.T) {
	const branch = 30000
	s := newKeyStore(t)
	s.Hold(s.index, "first")
	s.resumeHeld(keyedA)
	s.wantHeld(SequenceID{PostgresDatabase, keyedB})
	s.Hold(s.index, "second")
	s.resumeHeld(keyedB)
	s.wantHeld(SequenceID{PostgresDatabase, keyedA})
	s.resumeHeld(keyedA)
	s.apply(&CreateDatabase{
		Template: PostgresDatabase,
		Database: DatabaseInfo{OID: branch, Name: "branch", Owner: BootstrapSuperuser},
	})
	s.wantHeld(SequenceID{branch, keyedA}, SequenceID{branch, keyedB})
}

func TestEndOfHoldReleasesNoSequence(t *testing.T) {
	s := newKeyStore(t)
	s.Hold(s.index, "hold")
	s.resumeHeld(keyedA, keyedB)
	end := s.begin()
	migration := s.begin()
	s.ok(end.EndHold())
	s.create(migration, keyedNew)
	s.commit(migration, "")
	s.commit(end, sqlstate.ObjectNotInPrerequisiteState)
	s.wantHeld(SequenceID{PostgresDatabase, keyedNew})

	s.resumeHeld(keyedNew)
	s.commit(end, "")
	if s.catalog.OnHold() {
		t.Error("the hold has not ended")
	}
}

func TestAlterIsNoAdvance(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	oid := s.create(tx, "s")
	s.commit(tx)
	s.apply(&SetVal{ID: SequenceID{PostgresDatabase, oid}, State: sequence.State{LastValue: 5, IsCalled: true}})
	s.store.Hold(s.index, "hold")

	for range 2 {
		tx = s.begin()
		seq, at := find(tx, "s"), s.position(oid)
		s.must(tx.NoteAlter(seq, at))
		s.must(tx.AlterSequence(seq, Definition{Params: seq.Params, State: at.State}, at))
		s.commit(tx)

		tx = s.begin()
		if now := s.position(oid); now.Epoch == at.Epoch || tx.AdvancedInHold(find(tx, "s"), now) {
			t.Fatalf("ALTER SEQUENCE must start an epoch that is no advance; the position is %+v", now)
		}
	}
}

// A cluster is lost during its hold, and restored from its archive.
func TestSkipOfRestoreIsNoAdvance(t *testing.T) {
	s := newScript(t)
	tx := s.begin()
	oid := s.create(tx, "s")
	s.commit(tx)
	s.store.Hold(s.index, "hold")

	s.index++
	s.store.SkipEach(s.index, func(*Database, *Sequence, sequence.State) uint64 { return 10 })
	if tx = s.begin(); tx.view.holdID() != "hold" || tx.AdvancedInHold(find(tx, "s"), s.position(oid)) {
		t.Error("the skip has changed the hold, or counts as an advance")
	}
}
