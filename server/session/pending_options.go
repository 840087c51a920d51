package session

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// A transaction that has changed only the options of a sequence keeps allocating from the committed sequence, so no
// rollback or crash can repeat its values (see engine.Tx.SetOptions). This file makes those values agree with the
// uncommitted options.

const (
	// exactPositionFormat is the first log format in which a commit continues from the leader's position. Older
	// formats store the position that the transaction saw when it took the lock.
	exactPositionFormat = 3
	// pendingLeadMillis is how far ahead of the clock followPendingClock moves a sequence. Each move is a commit, so
	// the lead limits their rate. It must stay below the second by which a time-ordered value may be ahead.
	pendingLeadMillis = 250
)

// applyPendingOptions prepares an allocation from a shared sequence whose options the transaction may have changed.
func (s *state) applyPendingOptions(m *sequenceEntry) error {
	if s.tx.overlay == nil || !s.tx.overlay.OptionsPending(m.oid) {
		return nil
	}
	if err := s.backend.RequireFormat(s.interrupt, exactPositionFormat); err != nil {
		return err
	}
	seq, err := s.sequenceByOID(m.oid)
	if err != nil {
		return err
	}
	if err := s.checkShuffleSettled(seq); err != nil {
		return err
	}
	return s.followPendingClock(m, seq)
}

// checkShuffleSettled rejects an allocation from a shuffled sequence that a rollback could make plain again. The plain
// sequence would eventually count through every value that the shuffled one has returned.
func (s *state) checkShuffleSettled(seq *engine.Sequence) error {
	tx := s.tx.overlay
	if tx == nil || seq.Values() != engine.ShuffledValues {
		return nil
	}
	undoes := func(p savepoint) bool { return tx.RollbackUnshuffles(p.overlay, seq.OID) }
	if !tx.RollbackUnshuffles(nil, seq.OID) && !slices.ContainsFunc(s.tx.savepoints, undoes) {
		return nil
	}
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot use sequence \"%s\" before values=shuffled is committed", seq.Name).
		WithDetail("After a rollback, the sequence would count through the same values again.").
		WithHint("Commit the transaction first.")
}

// followPendingClock advances the committed sequence to the clock if the leader does not yet know the layout of seq.
func (s *state) followPendingClock(m *sequenceEntry, seq *engine.Sequence) error {
	layout, timed := seq.TimeOrder()
	if !timed {
		return nil
	}
	if committed, ok := s.tx.overlay.BaseSequence(m.oid); ok {
		if known, _ := committed.TimeOrder(); known == layout {
			return nil
		}
	}
	now, err := s.wallTime(seq)
	if err != nil || m.defined && layout.Time(m.last) >= now {
		return err
	}
	_, pos, err := s.lockSequence(parser.RangeVar{Name: seq.Name}, seq, engine.ShareUpdateExclusive)
	if err != nil || layout.Gap(seq.Params, pos.State, now) == 0 {
		return err
	}
	if _, err := s.proposeSetVal(m, layout.CatchUp(seq.Params, pos.State, now+pendingLeadMillis)); err != nil {
		return s.clientError(err)
	}
	return nil
}
