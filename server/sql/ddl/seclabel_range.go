package ddl

import (
	"fmt"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// A shuffled sequence can return any value of its range, whatever its position. This file keeps a sequence from
// becoming shuffled if there is evidence that its range contains IDs. The evidence in tables is left to checkStoredIDs.

// trustsRanges reports whether the statement belongs to the output of pg_dump, which must load whatever its IDs are.
func (s *executor) trustsRanges() bool { return s.RestoringDump() && s.LoadsPgDump() }

// checkRangeUnused is called for a sequence that has just become shuffled, and has not been called at its position.
func (s *executor) checkRangeUnused(seq *engine.Sequence, position int64) error {
	if position > seq.Params.Min {
		return errRangeUsed(seq, fmt.Sprintf("it would return values below %d", position)).
			WithHint("If the IDs below %d are in use, specify MINVALUE %[1]d in CREATE SEQUENCE, or first run ALTER SEQUENCE %s MINVALUE %[1]d START %[1]d RESTART in the same transaction. "+
				"If none is, start the sequence at its MINVALUE.", position, s.DisplayName(seq))
	}

	highest, known, err := s.highestBeforeRestart(seq)
	if err != nil || known == unused || highest < seq.Params.Min {
		return err
	}

	hint := s.moveRangeHint(seq, fmt.Sprintf("%d and all existing IDs", highest))
	if known == estimated {
		return errRangeUsed(seq, "it was restarted in an earlier transaction, and its earlier values are unknown").
			WithHint("%s", hint)
	}

	return errRangeUsed(seq, "it could repeat values that it returned before it was restarted").WithHint("%s", hint)
}

// knowledge says how well the earlier values of a sequence are known.
type knowledge byte

const (
	unused knowledge = iota
	estimated
	exact
)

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
func (s *executor) highestBeforeRestart(seq *engine.Sequence) (highest int64, known knowledge, err error) {
	committed, ok := s.Changes().BaseSequence(seq.OID)
	if !ok {
		return 0, unused, nil
	}

	p := committed.Params
	private, own := s.Changes().Private(seq.OID)
	if own && private.Before.IsCalled {
		highest = private.Before.LastValue
		known = exact
	} else {
		if seq.Persistence == engine.Temporary {
			return 0, unused, nil
		}

		use, err := useOf(s.Session, seq)
		if err != nil || use.Values == 0 {
			return 0, unused, err
		}

		highest = highestCounted(p.Min, use)
		known = estimated
		if own && private.Before.LastValue > highest {
			highest = private.Before.LastValue - 1
		}
	}

	if p.Increment < 0 {
		highest = p.Max
	}

	return highest, known, nil
}

// highestCounted estimates the highest value of an ascending sequence from its statistics. If the values that it has
// returned or skipped are exactly as many as the positive numbers below MINVALUE, the sequence has moved up from 1.
// Otherwise they are taken to have started at MINVALUE. The skipped values count only if a move up to MINVALUE cannot
// explain them.
func highestCounted(minValue int64, use engine.SequenceUse) int64 {
	passed := use.Values
	for _, n := range use.Skipped {
		passed = engine.AddCounts(passed, n)
	}

	switch {
	case passed >= minValue:
		return engine.AddCounts(minValue, passed-1)
	case passed == minValue-1:
		return passed
	}

	return engine.AddCounts(minValue, use.Values-1)
}
