package session

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/ddl"
	"seqd/engine/sql/query"
	"seqd/protocol/sqlstate"
)

// Running implements query.Session.
func (e evaluator) Running() *query.Running { return &e.s.account().running }

// checkNotConverting returns an error if ALTER TABLE is converting the rows of a table.
func (s *Session) checkNotConverting(table engine.OID) error {
	if !s.account().running.Converts(table) {
		return nil
	}
	t, _ := s.db().TableByOID(table)
	return query.ErrInUse("access", t.Name)
}

// unrunnable lists the errors of a trigger function that needs a missing feature or object.
var unrunnable = []sqlstate.Code{
	sqlstate.FeatureNotSupported, sqlstate.UndefinedTable, sqlstate.UndefinedObject, sqlstate.UndefinedFunction, sqlstate.InvalidSchemaName,
	// The function can use newer syntax, or a column that became text because its type was skipped.
	sqlstate.SyntaxError, sqlstate.UndefinedColumn, sqlstate.WrongObjectType, sqlstate.DatatypeMismatch, sqlstate.CannotCoerce,
}

// RunTrigger implements query.Session. A dump can create triggers before it loads rows. A trigger that cannot run must
// not cost the rows, so restore mode omits the call. Any role can enter restore mode, so this applies only to the
// table's owner, who could disable the trigger anyway.
func (e evaluator) RunTrigger(t *engine.Table, run func() error) (omitted bool, err error) {
	s := e.s
	if !s.restoringDump() || !s.authority().Owns(s.currentRole().OID, t.Owner) || e.Running().InTrigger() {
		return false, run()
	}
	undo, deferred := s.internalSavepoint(), s.tx.deferred.savepoint()
	if err = run(); !slices.Contains(unrunnable, sqlstate.CodeOf(err)) {
		return false, err
	}
	s.warnOmitted(ddl.OmitTrigger, err)
	undo()
	s.tx.deferred = deferred
	return true, nil
}
