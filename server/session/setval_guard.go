package session

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/engine/sql/query"
	"seqd/protocol/sqlstate"
)

// Many applications keep their sequences in seqd and their rows in another database. In seqd, their tables are
// empty and max(id) is NULL. The usual statement for resynchronizing a sequence would then reset it to 1 and cause
// duplicates:
//
//	SELECT setval('s', COALESCE((SELECT max(id) FROM t), 1))
//
// Two rules prevent such duplicates:
//   - A statement that reads a table that has never had rows cannot move a sequence backward.
//   - A statement that reads a table with missing imported rows (see partial_table.go) cannot call setval at all.
//     The largest key may be in a missing row.

// setvalGuard is a query.Session that restricts setval to prevent duplicates. It is used when a statement reads a
// table whose largest key is unreliable. Such a table has never had rows, or is missing some of its imported rows.
type setvalGuard struct {
	evaluator
	partial bool // The statement reads a table that is missing imported rows, so any setval is rejected.
}

// evaluatorFor returns the query.Session with which to run a plan. If the plan reads a table whose largest key is
// unreliable, the result is a setvalGuard, which restricts setval.
func (s *Session) evaluatorFor(plan *query.Plan) query.Session {
	e := evaluator{s}
	if len(plan.Tables()) > 0 && s.readsPartialTable(plan) {
		return setvalGuard{e, true}
	}
	for _, table := range plan.Tables() {
		if !e.Rows(table).Used() {
			return setvalGuard{e, false}
		}
	}
	return e
}

// SetVal implements query.Session. It always fails if the statement reads a table that is missing imported rows. If
// the statement reads a table that has never had rows, it fails only if the sequence would move backward.
func (e setvalGuard) SetVal(oid engine.OID, value int64, isCalled bool) (int64, error) {
	m, err := e.s.entryFor(oid)
	if err == nil {
		err = e.s.checkSequencePrivilege(m, acl.Update)
	}
	if err != nil {
		return 0, err
	}
	seq, err := e.s.sequenceByOID(oid)
	if err != nil {
		return 0, err
	}
	now, err := e.s.sequenceState(oid)
	if err != nil {
		return 0, err
	}
	if e.partial {
		return 0, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot set sequence \"%s\" from a table that is missing rows", seq.Name).
			WithDetail("This statement reads a table that seqd could load only in part, so a value such as max(id) may be too low. The sequence's last value is %d, and setval was called with %d.", now.LastValue, value).
			WithHint("Compute the value in the database that has all the rows, and pass it to setval as a constant. This restriction applies until the table is truncated.")
	}
	if movesBackward(sequence.State{LastValue: value, IsCalled: isCalled}, now, seq.Params.Increment) {
		return 0, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "cannot move sequence \"%s\" backward based on a table that has never had rows", seq.Name).
			WithDetail("The table's rows are probably stored in another database. The sequence is at %d, and setval was called with %d.", now.LastValue, value).
			WithHint("Compute the value in the database that has the rows, and pass it to setval as a constant.")
	}
	return e.evaluator.SetVal(oid, value, isCalled)
}

// movesBackward reports whether changing a sequence from state b to state a could make it repeat values.
func movesBackward(a, b sequence.State, increment int64) bool {
	switch {
	case a.LastValue == b.LastValue:
		return b.IsCalled && !a.IsCalled
	case increment < 0:
		return a.LastValue > b.LastValue
	}
	return a.LastValue < b.LastValue
}
