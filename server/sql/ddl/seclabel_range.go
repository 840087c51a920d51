package ddl

import (
	"fmt"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/query"
)

// A shuffled sequence can return any value of its range, whatever its position. This file keeps a sequence from
// becoming shuffled if there is evidence that its range contains IDs.

// checkRangeUnused is called for a sequence that has just become shuffled, and has not been called at its position.
func (s *executor) checkRangeUnused(seq *engine.Sequence, position int64) error {
	if position > seq.Params.Min {
		return errRangeUsed(seq, fmt.Sprintf("it would return values below %d", position)).
			WithHint("If the IDs below %d are in use, specify MINVALUE %[1]d in CREATE SEQUENCE, or first run ALTER SEQUENCE %s MINVALUE %[1]d START %[1]d RESTART in the same transaction. "+
				"If none is, start the sequence at its MINVALUE.", position, s.DisplayName(seq))
	}

	highest, used, err := s.highestBeforeRestart(seq)
	if err != nil {
		return err
	}
	if used && highest >= seq.Params.Min {
		return errRangeUsed(seq, "it could repeat values that it returned before it was restarted").
			WithHint("%s", s.moveRangeHint(seq, fmt.Sprintf("%d and all existing IDs", highest)))
	}

	return s.checkRowsOutsideRange(seq)
}

func errRangeUsed(seq *engine.Sequence, reason string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
		"cannot add values=shuffled to sequence \"%s\" because %s", seq.Name, reason).
		WithDetail("A shuffled sequence can return any value from MINVALUE (%d) to MAXVALUE (%d), regardless of START, RESTART and setval.",
			seq.Params.Min, seq.Params.Max)
}

// moveRangeHint explains how to move the range of a sequence above some IDs.
func (s *executor) moveRangeHint(seq *engine.Sequence, ids string) string {
	return fmt.Sprintf("In the same transaction, first run ALTER SEQUENCE %s MINVALUE n START n RESTART, where n is above %s. If necessary, also specify a higher MAXVALUE.",
		s.DisplayName(seq), ids)
}

// highestBeforeRestart returns the highest value that a restarted sequence is known or likely to have returned. The
// position shows it only to the transaction that restarts the sequence. Afterward, the statistics have only counts.
func (s *executor) highestBeforeRestart(seq *engine.Sequence) (highest int64, used bool, err error) {
	committed, ok := s.Changes().BaseSequence(seq.OID)
	if !ok {
		return 0, false, nil
	}

	p := committed.Params
	private, own := s.Changes().Private(seq.OID)
	if own && private.Before.IsCalled {
		highest = private.Before.LastValue
	} else {
		if seq.Persistence == engine.Temporary {
			return 0, false, nil
		}

		use, err := useOf(s.Session, seq)
		if err != nil || use.Values == 0 {
			return 0, false, err
		}

		highest = highestCounted(p.Min, use)
		if own && private.Before.LastValue > highest {
			highest = private.Before.LastValue - 1
		}
	}

	if p.Increment < 0 {
		highest = p.Max
	}

	return highest, true, nil
}

// highestCounted estimates the highest value of an ascending sequence from its statistics. If the values that it has
// returned or skipped are exactly as many as the positive numbers below MINVALUE, the sequence has moved up from 1.
// Otherwise they are taken to have started at MINVALUE.
func highestCounted(minValue int64, use engine.SequenceUse) int64 {
	passed := use.Values
	for _, n := range use.Skipped {
		passed = engine.AddCounts(passed, n)
	}

	if minValue > 0 && passed == minValue-1 {
		return passed
	}

	return engine.AddCounts(minValue, use.Values-1)
}

// checkRowsOutsideRange returns an error if a column that the sequence fills has a value in its range. It reads only
// the tables that the current role owns or can read, so that the error reveals nothing about other tables.
func (s *executor) checkRowsOutsideRange(seq *engine.Sequence) error {
	for _, t := range s.tablesUsing(seq) {
		if !s.Authority().Owns(s.CurrentRole().OID, t.Owner) && s.Evaluator().Allow(t.OID, acl.Select) != nil {
			continue
		}
		if err := s.LockTable(t.OID, engine.AccessShare); err != nil {
			return err
		}

		t, ok := s.Database().TableByOID(t.OID) // The table may have changed during the wait.
		if !ok {
			continue
		}

		for i, c := range t.Columns {
			if !s.fillsColumn(seq, t, i) {
				continue
			}

			found, err := query.ColumnHasValueBetween(s.Evaluator(), t, int16(i+1), seq.Params.Min, seq.Params.Max)
			if err != nil {
				return err
			}

			if found {
				reason := fmt.Sprintf("column \"%s\" of table \"%s\" already contains values in its range", c.Name, t.Name)
				return errRangeUsed(seq, reason).WithHint("%s", s.moveRangeHint(seq, "all existing IDs"))
			}
		}
	}

	return nil
}
