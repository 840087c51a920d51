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

// A load is what a dump of a PostgreSQL database does to a session. Sequences come in with all that
// they have. What seqd has no place for is left out, and the load goes on: a dump that stopped at its
// first function would never come to its setvals.
//
// A session is loading while check_function_bodies is off. pg_dump and pg_restore begin by that, on
// each connection, and people who type have no use for it. So whoever types CREATE FUNCTION gets an
// error, and does not believe that the function is there.
//
// Each kind of omission is told once in a session, by a WARNING: dumps hold notices back. Statements
// that are left out as a whole say so each, by their command tag.

// omissions are what a load says of the first omission of a kind. %s is the error that the statement
// would have had elsewhere.
var omissions = map[ddl.Omission]struct{ message, hint string }{
	ddl.OmitRows: {"%s: such rows are left out of this load",
		"Tables here are for few rows: keep data in your database. Sequences come in with their positions."},
	ddl.OmitStatement: {"%s: such statements are left out of this load",
		"Sequences and tables come in. Each statement that is left out is answered by SKIPPED."},
	ddl.OmitMissing: {"%s: statements on what is not there are left out of this load", ""},
	ddl.OmitRole: {"%s: owners and privileges of missing roles are left out of this load",
		"To have them, load the roles first: pg_dumpall --roles-only writes them."},
	ddl.OmitView:     {"%s: views that need what is missing are left out of this load", ""},
	ddl.OmitEncoding: {"%s: it is made as UTF8", ""},
	ddl.OmitType:     {"%s: columns of missing types are declared as text", ""},
	ddl.OmitTable:    {"%s: such tables are declared as plain ones", ""},
	ddl.OmitPart:     {"%s: such defaults, constraints and expressions are left out of this load", ""},
}

// omittable are the errors which say that something is missing here, and not that the load has gone
// wrong. An object that is there already is none of them.
var omittable = []sqlstate.Code{
	sqlstate.FeatureNotSupported, sqlstate.UndefinedTable, sqlstate.UndefinedColumn, sqlstate.UndefinedObject,
	sqlstate.UndefinedFunction, sqlstate.InvalidSchemaName, sqlstate.InvalidParameterValue, sqlstate.InvalidTextRepresentation,
	sqlstate.WrongObjectType, sqlstate.DatatypeMismatch, sqlstate.CannotCoerce, sqlstate.IndeterminateDatatype,
	sqlstate.InvalidForeignKey, sqlstate.OutOfMemory,
	// Rows that were left out, or lack their generated values, can violate constraints.
	sqlstate.ForeignKeyViolation, sqlstate.CheckViolation, sqlstate.NotNullViolation, sqlstate.UniqueViolation,
}

// loading tells whether the session loads a dump.
func (s *view) loading() bool { return s.inForce().loading }

// leaveOut is called with the error of something that a load may go without. In a load it tells the
// client, if this is the first omission of its kind, and returns nil. Else it returns the error.
func (s *view) leaveOut(what ddl.Omission, err error) error {
	if err == nil || !s.loading() || !slices.Contains(omittable, sqlstate.CodeOf(err)) {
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

// omissionOf returns the kind of a statement that is left out as a whole, by its error.
func omissionOf(err error) ddl.Omission {
	switch e := sqlstate.From(err); {
	case e.Code == sqlstate.FeatureNotSupported:
		return ddl.OmitStatement
	case strings.HasPrefix(e.Message, "role "):
		return ddl.OmitRole
	}
	return ddl.OmitMissing
}

// loadDDL runs a statement that changes the catalog. In a load it leaves out what can't be done, but
// never a sequence.
func (s *view) loadDDL(stmt parser.Statement) (string, error) {
	if !s.loading() || makesSequences(stmt) {
		return ddl.Run(ddlSession{s}, stmt)
	}
	undo := s.bookmark()
	tag, err := ddl.Run(ddlSession{s}, stmt)
	if err == nil {
		return tag, nil
	}
	if err := s.leaveOut(omissionOf(err), err); err != nil {
		return "", err
	}
	undo()
	return ddl.Skipped, nil
}

// makesSequences tells whether a sequence, or its position, would be lost with a statement.
func makesSequences(stmt parser.Statement) bool {
	switch stmt := stmt.(type) {
	case *parser.CreateSequenceStmt, *parser.CreateSchemaStmt, *parser.CreateDatabaseStmt:
		return true
	case *parser.CreateTableStmt:
		return stmt.Unserved != "OF" // such a table has the columns of a type, which is missing
	case *parser.AlterSequenceStmt:
		return !stmt.OnlyOwnedBy()
	case *parser.AlterTableStmt:
		return slices.ContainsFunc(stmt.Commands, func(c parser.AlterTableCmd) bool { return c.Kind == parser.AlterAddIdentity })
	}
	return false
}

// bookmark returns a function that undoes what the transaction changes in the catalog from now on.
func (s *view) bookmark() (undo func()) {
	locks, overlay := s.locks.rows.count(), s.tx.overlay
	var at *engine.Savepoint
	if overlay != nil {
		at = overlay.Savepoint()
	}
	return func() {
		if s.tx.overlay = overlay; overlay != nil {
			overlay.RollbackTo(at)
		}
		s.releaseRows(locks)
	}
}

// leaveOutStatement answers a statement that seqd does not serve.
func (s *view) leaveOutStatement(u *parser.UnservedStmt) (string, error) {
	return ddl.Skipped, s.leaveOut(ddl.OmitStatement, ddl.Unserved(u.Tag))
}

// logOmissions tells the log how much a load has left out.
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
	s.log.Info("a dump was loaded; left out, by number of statements", attrs...)
}
