package session

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/sql/budget"
	"seqd/engine/sql/ddl"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/restore"
	"seqd/protocol/sqlstate"
)

// This file implements restore mode, in which a session runs the output of pg_dump. Sequences are restored
// completely. Objects that seqd does not support are omitted and the restore continues, because a restore that
// stopped at the first aggregate would never reach the setval statements.
//
// A session is in restore mode while check_function_bodies is off. pg_dump and pg_restore turn that setting off at
// the start of each connection, whereas interactive users normally leave it on. A user who types CREATE POLICY
// therefore still gets an error, and is not misled into thinking that the policy exists. SET LOCAL does
// not start restore mode, because dumps never use it.
//
// Migrations turn the setting off too, so restore mode must be safe for any script. It never skips a statement that
// could change a sequence. Package restore has the rules.
//
// Each kind of omission is reported once per session. The report is a WARNING, because dumps suppress notices. In
// addition, every statement that is omitted entirely returns the command tag SKIPPED.

// omissions holds a warning for each kind of object that a restore can skip. The warning is sent when the first
// such object is skipped. In a message, %s stands for the error that was suppressed.
var omissions = map[ddl.Omission]struct{ message, hint string }{
	ddl.OmitRows: {"%s: the affected rows are skipped in this restore",
		"seqd is designed for small tables; keep application data in your main database. Sequences and their current values are still restored."},
	ddl.OmitStatement: {"%s: the affected statements are skipped in this restore",
		"Sequences and tables are still restored. Each skipped statement returns the command tag SKIPPED."},
	ddl.OmitMissing: {"%s: statements that refer to missing objects are skipped in this restore", ""},
	ddl.OmitRole: {"%s: ownership and privileges of missing roles are skipped in this restore",
		"To keep ownership and privileges, first restore the roles from the output of pg_dumpall --roles-only."},
	ddl.OmitView:     {"%s: views that depend on missing objects or features are skipped in this restore", ""},
	ddl.OmitEncoding: {"%s: the database is created with encoding UTF8 instead", ""},
	ddl.OmitType:     {"%s: columns of missing types are created with type text instead", ""},
	ddl.OmitTable:    {"%s: the affected tables are created as ordinary tables instead", ""},
	ddl.OmitPart:     {"%s: the affected constraints and expressions are skipped in this restore", ""},
	ddl.OmitDefault: {"%s: the affected defaults are skipped in this restore",
		"An INSERT that needs a skipped default fails. Give the column a value, or set another default."},
	ddl.OmitGenerated: {"%s: the affected generated columns are created as ordinary columns instead",
		"A dump does not contain the values of generated columns, so these columns are NULL in all rows."},
	ddl.OmitCheck: {"%s: the affected check constraints are not enforced for rows loaded in this restore",
		"A function in a check constraint raised an error or rejected a row. The constraint still applies to later changes."},
	ddl.OmitValue: {"%s: the affected generated columns are NULL in the rows of this restore",
		"A function in the generation expression failed. Fix the function and update the rows, or use ALTER COLUMN ... DROP EXPRESSION."},
	ddl.OmitTrigger: {"%s: the affected triggers and rules are skipped in this restore",
		"Skipped triggers and rules will not run when rows change. If one of them assigns IDs, give the column a default that calls nextval."},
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

// isOmittable reports whether restore mode tolerates an error. A shortage of session memory is not tolerated, because
// the result of a restore would then depend on the load of the server.
func isOmittable(err error) bool {
	return slices.Contains(omittable, sqlstate.CodeOf(err)) && !errors.Is(err, budget.ErrShortage)
}

// restoringDump reports whether the session is in restore mode. Statements inside functions and DO blocks are never
// skipped, because the following statements or an exception handler depend on their outcome.
func (s *state) restoringDump() bool { return s.cachedSettings().restoringDump && s.tx.frame == nil }

// omit suppresses an error that a dump restore can tolerate (see the list omittable), and returns nil. It warns the
// client once for each kind of omission. Outside a restore, and for any other error, it returns err.
func (s *state) omit(what ddl.Omission, err error) error {
	if err == nil || !s.restoringDump() || !isOmittable(err) {
		return err
	}
	s.warnOmitted(what, err)
	return nil
}

// warnOmitted counts an omission, and warns the client if it is the first of its kind.
func (s *state) warnOmitted(what ddl.Omission, err error) {
	omitted := s.dumpState().omitted
	if omitted[what]++; omitted[what] == 1 {
		o := omissions[what]
		w := sqlstate.Warningf(sqlstate.FeatureNotSupported, "%s", strings.Replace(o.message, "%s", sqlstate.From(err).Message, 1))
		w.Hint = o.hint
		s.notice(w)
	}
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
// and missing objects, and skips the statement. It never skips a statement that could change a sequence.
func (s *state) runDDL(stmt parser.Statement) (string, error) {
	defer func(n int) { s.tx.altered = s.tx.altered[:n] }(len(s.tx.altered))
	if !s.restoringDump() {
		return ddl.Run(ddlSession{s}, stmt)
	}
	skippable, undo := restore.CanSkipDDL(stmt), func() {}
	if skippable {
		undo = s.internalSavepoint()
	}
	tag, err := ddl.Run(ddlSession{s}, stmt)
	// A parallel job can change a table between GRANT's lookup and its write (see maxTries).
	_, grant := stmt.(*parser.GrantStmt)
	for tries := 0; grant && tries < maxTries && sqlstate.CodeOf(err) == sqlstate.SerializationFailure; tries++ {
		undo()
		tag, err = ddl.Run(ddlSession{s}, stmt)
	}
	if err != nil {
		kind := omissionOf(err)
		if _, trigger := stmt.(*parser.CreateTriggerStmt); trigger {
			kind = ddl.OmitTrigger
		}
		if !skippable || s.omit(kind, err) != nil {
			s.noteFailedChild(stmt)
			return "", err
		}
		undo()
		tag = ddl.Skipped
	}
	return tag, ddl.RecordInheritance(ddlSession{s}, stmt)
}

// canSkipChange reports whether a restore can continue without a COPY or a data-modifying statement that failed with
// err. analyzed is false if the error came from the analysis of the statement. Whatever the result, the statement's
// table is marked if it now lacks rows.
func (s *state) canSkipChange(stmt parser.Statement, err error, analyzed bool) bool {
	s.noteFailedLoad(stmt, err)
	return s.restoringDump() && isOmittable(err) && s.db() != nil &&
		restore.CanSkipChange(s.db(), stmt, s.targetOf(stmt), analyzed)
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

// omitStatement handles an unsupported statement. It skips the statement in restore mode, unless the statement could
// change a sequence. Otherwise it returns an error.
func (s *state) omitStatement(u *parser.UnsupportedStmt) (string, error) {
	err, kind := ddl.Unsupported(u.Tag), ddl.OmitStatement
	if !s.restoringDump() || !restore.CanSkipDDL(u) {
		return "", err
	}
	if u.Tag == "CREATE TRIGGER" || u.Tag == "CREATE CONSTRAINT TRIGGER" || u.Tag == "CREATE RULE" {
		kind = ddl.OmitTrigger
	}
	if u.Inherits != nil {
		if err := s.beginDDL(); err != nil {
			return "", err
		}
		if err := ddl.RecordInheritance(ddlSession{s}, u); err != nil {
			return "", err
		}
	}
	return ddl.Skipped, s.omit(kind, err)
}

// logOmissions writes the number of omissions of each kind to the server log.
func (s *Session) logOmissions() {
	if s.dump == nil || len(s.dump.omitted) == 0 {
		return
	}
	names := map[ddl.Omission]string{ddl.OmitRows: "rows", ddl.OmitStatement: "statements", ddl.OmitMissing: "on_missing_objects", ddl.OmitRole: "on_missing_roles",
		ddl.OmitType: "column_types", ddl.OmitTable: "table_kinds", ddl.OmitPart: "defaults_and_constraints", ddl.OmitEncoding: "encodings", ddl.OmitView: "views",
		ddl.OmitDefault: "defaults", ddl.OmitGenerated: "generated_columns", ddl.OmitTrigger: "triggers_and_rules",
		ddl.OmitCheck: "row_checks", ddl.OmitValue: "generated_values"}
	attrs := []any{"pid", s.pid, "database", s.dbName}
	for _, what := range slices.Sorted(maps.Keys(s.dump.omitted)) {
		attrs = append(attrs, names[what], s.dump.omitted[what])
	}
	s.log.Info("skipped parts of a restored dump", attrs...)
}
