package session

import (
	"maps"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/sql/ddl"
	"seqd/engine/sql/parser"
	"seqd/protocol/sqlstate"
)

// This file implements restore mode, in which a session runs the output of pg_dump. Sequences are restored
// completely. Objects that seqd does not support are omitted and the restore continues, because a restore that
// stopped at the first function would never reach the setval statements.
//
// A session is in restore mode while check_function_bodies is off. pg_dump and pg_restore turn that setting off at
// the start of each connection, whereas interactive users normally leave it on. A user who types CREATE FUNCTION
// therefore still gets an error, and is not misled into thinking that the function exists.
//
// Each kind of omission is reported once per session. The report is a WARNING, because dumps suppress notices. In
// addition, every statement that is omitted entirely returns the command tag SKIPPED.

// omissions holds a warning for each kind of object that a restore can skip. The warning is sent when the first
// such object is skipped. In a message, %s stands for the error that was suppressed.
var omissions = map[ddl.Omission]struct{ message, hint string }{
	ddl.OmitRows: {"%s: such rows are skipped in this restore",
		"seqd is designed for small tables; keep application data in your main database. Sequences and their current values are still restored."},
	ddl.OmitStatement: {"%s: such statements are skipped in this restore",
		"Sequences and tables are still restored. Each skipped statement returns the command tag SKIPPED."},
	ddl.OmitMissing: {"%s: statements that refer to missing objects are skipped in this restore", ""},
	ddl.OmitRole: {"%s: ownership and privileges of missing roles are skipped in this restore",
		"To keep ownership and privileges, first restore the roles from the output of pg_dumpall --roles-only."},
	ddl.OmitView:     {"%s: views that depend on missing objects or features are skipped in this restore", ""},
	ddl.OmitEncoding: {"%s: the database is created with encoding UTF8 instead", ""},
	ddl.OmitType:     {"%s: columns of missing types are created with type text instead", ""},
	ddl.OmitTable:    {"%s: such tables are created as ordinary tables instead", ""},
	ddl.OmitPart:     {"%s: such defaults, constraints and expressions are skipped in this restore", ""},
}

// omittable lists the errors that restore mode tolerates. They indicate that seqd lacks a feature or an object, not
// that the restore itself has gone wrong. "Already exists" errors are deliberately not included.
var omittable = []sqlstate.Code{
	sqlstate.FeatureNotSupported, sqlstate.UndefinedTable, sqlstate.UndefinedColumn, sqlstate.UndefinedObject,
	sqlstate.UndefinedFunction, sqlstate.InvalidSchemaName, sqlstate.InvalidParameterValue, sqlstate.InvalidTextRepresentation,
	sqlstate.WrongObjectType, sqlstate.DatatypeMismatch, sqlstate.CannotCoerce, sqlstate.IndeterminateDatatype,
	sqlstate.InvalidForeignKey, sqlstate.OutOfMemory,
	// A valid dump can violate a constraint in seqd if the restore has skipped other rows or generated values.
	sqlstate.ForeignKeyViolation, sqlstate.CheckViolation, sqlstate.NotNullViolation, sqlstate.UniqueViolation,
}

// restoringDump reports whether the session is in restore mode.
func (s *state) restoringDump() bool { return s.cachedSettings().restoringDump }

// omit suppresses an error that a dump restore can tolerate (see the list omittable), and returns nil. It warns the
// client once for each kind of omission. Outside a restore, and for any other error, it returns err.
func (s *state) omit(what ddl.Omission, err error) error {
	if err == nil || !s.restoringDump() || !slices.Contains(omittable, sqlstate.CodeOf(err)) {
		return err
	}
	if s.omitted == nil {
		s.omitted = map[ddl.Omission]int{}
	}
	if s.omitted[what]++; s.omitted[what] == 1 {
		o := omissions[what]
		w := sqlstate.Warningf(sqlstate.FeatureNotSupported, "%s", strings.Replace(o.message, "%s", sqlstate.From(err).Message, 1))
		w.Hint = o.hint
		s.notice(w)
	}
	return nil
}

// omissionOf classifies the error of a statement that a restore skips. The cause is an unsupported feature, a
// missing role, or another missing object.
func omissionOf(err error) ddl.Omission {
	switch e := sqlstate.From(err); {
	case e.Code == sqlstate.FeatureNotSupported:
		return ddl.OmitStatement
	case strings.HasPrefix(e.Message, "role "):
		return ddl.OmitRole
	}
	return ddl.OmitMissing
}

// runDDL executes a DDL statement. While a dump is being restored, it tolerates errors about unsupported features
// and missing objects, and skips the statement. It never skips a statement if that could lose a sequence.
func (s *state) runDDL(stmt parser.Statement) (string, error) {
	if !s.restoringDump() || makesSequences(stmt) {
		return ddl.Run(ddlSession{s}, stmt)
	}
	undo := s.internalSavepoint()
	tag, err := ddl.Run(ddlSession{s}, stmt)
	if err == nil {
		return tag, nil
	}
	if err := s.omit(omissionOf(err), err); err != nil {
		return "", err
	}
	undo()
	return ddl.Skipped, nil
}

// makesSequences reports whether skipping stmt could lose a sequence or its position.
func makesSequences(stmt parser.Statement) bool {
	switch stmt := stmt.(type) {
	case *parser.CreateSequenceStmt, *parser.CreateSchemaStmt, *parser.CreateDatabaseStmt:
		return true
	case *parser.CreateTableStmt:
		return stmt.Unsupported != "OF" // CREATE TABLE … OF can be skipped: it needs a composite type, which seqd does not have.
	case *parser.AlterSequenceStmt:
		return !stmt.OnlyOwnedBy()
	case *parser.AlterTableStmt:
		return slices.ContainsFunc(stmt.Commands, func(c parser.AlterTableCmd) bool { return c.Kind == parser.AlterAddIdentity })
	}
	return false
}

// internalSavepoint sets a savepoint that is invisible to the client, and returns a function that rolls back to it.
// The rollback also releases the table and row locks acquired since the savepoint.
func (s *state) internalSavepoint() (undo func()) {
	locks, overlay := s.locks.rows.count(), s.tx.overlay
	var at *engine.Savepoint
	if overlay != nil {
		at = overlay.Savepoint()
	}
	return func() {
		s.tx.overlay = overlay
		if overlay != nil {
			overlay.RollbackTo(at)
		}
		s.releaseRows(locks)
	}
}

// omitStatement handles an unsupported statement. It skips the statement in restore mode, and returns an error
// otherwise.
func (s *state) omitStatement(u *parser.UnsupportedStmt) (string, error) {
	return ddl.Skipped, s.omit(ddl.OmitStatement, ddl.Unsupported(u.Tag))
}

// logOmissions writes the number of omissions of each kind to the server log.
func (s *Session) logOmissions() {
	if len(s.omitted) == 0 {
		return
	}
	names := map[ddl.Omission]string{ddl.OmitRows: "rows", ddl.OmitStatement: "statements", ddl.OmitMissing: "on_missing_objects", ddl.OmitRole: "on_missing_roles",
		ddl.OmitType: "column_types", ddl.OmitTable: "table_kinds", ddl.OmitPart: "defaults_and_constraints", ddl.OmitEncoding: "encodings", ddl.OmitView: "views"}
	attrs := []any{"pid", s.pid, "database", s.dbName}
	for _, what := range slices.Sorted(maps.Keys(s.omitted)) {
		attrs = append(attrs, names[what], s.omitted[what])
	}
	s.log.Info("skipped parts of a restored dump", attrs...)
}
