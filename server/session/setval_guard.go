package session

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sequence"
	"seqd/engine/sql/query"
	"seqd/protocol/sqlstate"
)

// Many applications have their sequences here and their rows elsewhere. Then max(id) of a table is NULL.
// The statement by which people mend a sequence that is behind its table,
//
//	SELECT setval('s', COALESCE((SELECT max(id) FROM t), 1))
//
// would set it back to 1, and all its values would come again. So a statement that reads a table which
// never had a row can't move a sequence back. One that reads a table that has a part of its rows
// (partial_table.go) can't move it at all: the greatest key may be among the others.

// rowlessEvaluator is the evaluator of such a statement.
type rowlessEvaluator struct {
	evaluator
	partly bool // the table has a part of its rows
}

// reader returns what a plan needs of the session.
func (s *Session) reader(plan *query.Plan) query.Session {
	e := evaluator{s}
	if len(plan.Tables()) > 0 && s.lacksRows(plan) {
		return rowlessEvaluator{e, true}
	}
	for _, table := range plan.Tables() {
		if !e.Rows(table).Used() {
			return rowlessEvaluator{e, false}
		}
	}
	return e
}

// SetVal implements query.Session.
func (e rowlessEvaluator) SetVal(oid engine.OID, value int64, isCalled bool) (int64, error) {
	m, err := e.s.memory(oid)
	if err == nil {
		err = e.s.may(m, acl.Update)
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
	if e.partly {
		return 0, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "setval can't set sequence \"%s\" by a table that has only a part of its rows", seq.Name).
			WithDetail("There was no room for the others, and their keys may be greater. The sequence is at %d, and setval got %d.", now.LastValue, value).
			WithHint("Ask the database that has all rows for the value, and give setval the number. After TRUNCATE the table counts as whole.")
	}
	if isBehind(sequence.State{LastValue: value, IsCalled: isCalled}, now, seq.Params.Increment) {
		return 0, sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "setval would move sequence \"%s\" back, by a table that never had a row", seq.Name).
			WithDetail("The rows of the table seem to be in another database. The sequence is at %d, and setval got %d.", now.LastValue, value).
			WithHint("Ask the database that has the rows for the value, and give setval the number.")
	}
	return e.evaluator.SetVal(oid, value, isCalled)
}

// isBehind tells whether a sequence in state a gives values again that it has given before it was in
// state b.
func isBehind(a, b sequence.State, increment int64) bool {
	switch {
	case a.LastValue == b.LastValue:
		return b.IsCalled && !a.IsCalled
	case increment < 0:
		return a.LastValue > b.LastValue
	}
	return a.LastValue < b.LastValue
}
