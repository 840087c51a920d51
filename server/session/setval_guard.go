package session

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/engine/sql/query"
	"seqd/protocol/sqlstate"
)

// Many applications keep their sequences in seqd and their rows in another database, so max(id) of a table in seqd
// is NULL. The usual statement for resynchronizing a sequence with its table,
//
//	SELECT setval('s', COALESCE((SELECT max(id) FROM t), 1))
//
// would then reset the sequence to 1 and cause duplicates. For this reason, a statement that reads a table that has
// never had any rows cannot move a sequence backward. A statement that reads a partial table (see partial_table.go)
// cannot call setval at all, because the largest key may be in a missing row.

// setvalGuard is the evaluator for a statement that reads a partial table or one that has never had rows. It
// restricts setval.
type setvalGuard struct {
	evaluator
	partial bool // The statement reads a partial table.
}

// evaluatorFor returns the query.Session with which to run a plan. That is a setvalGuard if the plan reads a
// partial table or one that has never had rows.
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

// SetVal implements query.Session.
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
			WithDetail("Some rows could not be stored, and they may have larger keys. The sequence is at %d, and setval was called with %d.", now.LastValue, value).
			WithHint("Compute the value in the database that has all the rows, and pass it to setval as a constant. Truncating the table removes this restriction.")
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
