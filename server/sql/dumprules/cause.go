package dumprules

import (
	"errors"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/plpgsql"
	"seqd/server/sql/query"
)

// A restore tolerates an error only if its cause is an unsupported feature, or an object or rows that the restore has
// skipped, hidden or not reached yet. Any other error is reported, as in PostgreSQL.

// Causes decides whether a restore has caused an error.
type Causes struct {
	Tables
	// Skipped lists what the session has skipped.
	Skipped Skipped
	// PgDump is set if the session runs the output of pg_dump. Its definitions were valid in PostgreSQL, and it can be
	// one of several connections of the restore.
	PgDump bool
	// Qualified is set if search_path is empty. pg_dump then qualifies every name that is not built in.
	Qualified bool
	// Session analyzes expressions.
	Session query.Session
	// Table returns the table with a name, or nil.
	Table func(parser.RangeVar) *engine.Table
}

// errInDefinition is the Cause of the errors that InDefinition returns.
var errInDefinition = errors.New("error in the query of a view or function")

// InDefinition marks an error in the query of a view or in the SQL-standard body of a function. A feature that seqd
// lacks can cause many kinds of errors there.
func InDefinition(err error) error {
	e := *sqlstate.From(err)
	if e.Code == sqlstate.InsufficientPrivilege || (e.Code[:2] != "22" && e.Code[:2] != "42" && e.Code[:2] != "54" &&
		// A view is not updatable if its INSTEAD OF triggers were skipped.
		e.Code != sqlstate.ObjectNotInPrerequisiteState) {
		return err
	}

	e.Cause = errInDefinition
	return &e
}

// consequences lists the errors that a skipped type, function or operator can cause. A column of a skipped type has
// become a text column.
var consequences = []sqlstate.Code{
	sqlstate.UndefinedObject, sqlstate.UndefinedFunction, sqlstate.UndefinedColumn, sqlstate.WrongObjectType,
	sqlstate.DatatypeMismatch, sqlstate.CannotCoerce, sqlstate.IndeterminateDatatype,
}

// rejections lists the other errors with which seqd can reject a definition that PostgreSQL has accepted.
var rejections = []sqlstate.Code{
	sqlstate.InvalidSchemaName,
	sqlstate.InvalidParameterValue,
	sqlstate.InvalidTextRepresentation,
	sqlstate.InvalidForeignKey,
}

// Code reports whether the restore explains the error of a trigger or of another user-defined function.
func (c Causes) Code(err error) bool {
	if errors.Is(err, plpgsql.ErrRaised) {
		return false
	}

	e := sqlstate.From(err)
	switch e.Code {
	case sqlstate.FeatureNotSupported:
		return true
	case sqlstate.SyntaxError:
		return c.PgDump // The function can use the syntax of a newer PostgreSQL.
	case sqlstate.InvalidSchemaName:
		return c.has(AnExtension)
	case sqlstate.UndefinedTable:
		return c.wasSkipped(e) || c.inExtension(e)
	}

	return slices.Contains(consequences, e.Code) && !IsMissingRole(err) && c.has(ADefinition)
}

// wasSkipped reports whether the restore has skipped the relation in an undefined_table error.
func (c Causes) wasSkipped(e *sqlstate.Error) bool {
	return slices.ContainsFunc(missingNames(e), func(name string) bool { return c.has(Relation(name)) })
}

// inExtension reports whether the relation in an undefined_table error can belong to a skipped extension. pg_dump
// writes the rows and privileges of such tables. They are in the extension's schema, or in a schema that it would
// have created.
func (c Causes) inExtension(e *sqlstate.Error) bool {
	names := missingNames(e)
	if !c.PgDump || len(names) == 0 || !c.has(AnExtension) {
		return false
	}

	schema, _, qualified := strings.Cut(names[0], ".")
	if !qualified {
		return true
	}

	_, exists := c.DB.Schema(schema)
	return !exists || c.has(extensionIn(schema))
}

// removedTypes lists the built-in types that only releases before PostgreSQL 12 have.
var removedTypes = []string{"abstime", "reltime", "tinterval", "smgr"}

// IsMisspelled reports whether err is about a missing type or relation whose name pg_dump cannot have written, because
// the name is neither qualified nor built in.
func (c Causes) IsMisspelled(err error) bool {
	e := sqlstate.From(err)
	names := missingNames(e)
	if !c.Qualified || len(names) != 1 ||
		(!strings.HasPrefix(e.Message, `type "`) && !strings.HasPrefix(e.Message, `relation "`)) {
		return false
	}

	name := strings.TrimSuffix(names[0], "[]")
	return !strings.HasPrefix(name, "pg_") && !slices.Contains(removedTypes, name) && !query.Recorded("pg_type", name)
}

// Unresolved reports whether a function of a constraint may have failed because pg_dump has emptied search_path, or has
// not created an object yet.
func (c Causes) Unresolved(err error) bool {
	code := sqlstate.CodeOf(err)
	return c.PgDump && code[:2] != "22" && !errors.Is(err, plpgsql.ErrRaised) &&
		(code == sqlstate.UndefinedColumn || c.Definition(err))
}

// IsHidden reports whether err is about an unqualified name that exists, but that pg_dump's empty search_path hides.
func (c Causes) IsHidden(err error) bool {
	if !c.Qualified || errors.Is(err, plpgsql.ErrRaised) {
		return false
	}

	e := sqlstate.From(err)
	if e.Code == sqlstate.UndefinedFunction {
		_, call, _ := strings.Cut(e.Message, " ")
		name, _, _ := strings.Cut(call, "(")
		return len(c.DB.FunctionsNamed(engine.InvalidOID, name)) > 0 || len(builtin.ExtensionFunctions(name)) > 0
	}

	names := missingNames(e)
	if len(names) != 1 || (e.Code != sqlstate.UndefinedTable && e.Code != sqlstate.UndefinedObject) {
		return false
	}

	name := strings.TrimSuffix(names[0], "[]")
	for schema := range c.DB.Schemas {
		_, isRelation := c.DB.Relation(schema.OID, name)
		if _, isType := c.DB.Type(schema.OID, name); isRelation || isType {
			return true
		}
	}

	return c.DB.ExtensionType(name) != engine.InvalidOID
}

// Definition reports whether the restore explains an error in a part of a definition, such as a default.
func (c Causes) Definition(err error) bool {
	code := sqlstate.CodeOf(err)
	switch {
	case isTableMemory(err), code != sqlstate.SyntaxError && c.Code(err):
		return true
	case code == sqlstate.UndefinedTable, IsMissingRole(err):
		return c.PgDump // A dump has no roles, and with pg_dump -t or -n, it lacks relations that it refers to.
	case code == sqlstate.UndefinedColumn && !errors.Is(err, errInDefinition):
		return c.PgDump && c.isImplicitColumn(sqlstate.From(err)) // A dump has all other columns of its tables.
	case slices.Contains(consequences, code), slices.Contains(rejections, code), errors.Is(err, errInDefinition):
		return c.PgDump || c.has(ADefinition) ||
			(c.has(APart) && (code == sqlstate.UndefinedObject || code == sqlstate.InvalidForeignKey))
	}

	return false
}

// isImplicitColumn reports whether an undefined_column error is about the column oid, which tables could have before
// PostgreSQL 12, or about a whole-row reference, which seqd takes for a column in a constraint.
func (c Causes) isImplicitColumn(e *sqlstate.Error) bool {
	if strings.HasPrefix(e.Message, `column "oid" `) {
		return true
	}

	names := missingNames(e)
	for t := range c.DB.Tables {
		if slices.Contains(names, t.Name) {
			return true
		}
	}

	return false
}

// Statement reports whether the restore explains the error of a utility statement.
func (c Causes) Statement(stmt parser.Statement, err error) bool {
	e := sqlstate.From(err)
	extends := false // pg_dump never adds a constraint, an index or a trigger to the table of an extension.
	switch stmt := stmt.(type) {
	case *parser.TruncateStmt:
		return IsMissingRelation(err) && c.Code(err)

	case *parser.AlterTableStmt:
		if e.Code[:2] == "23" {
			return c.newConstraint(stmt, e)
		}
		if e.Code == sqlstate.UndefinedColumn && stmt.Object == parser.ObjectTable && subjects(stmt) == nil {
			return c.PgDump || c.Code(err) // pg_dump --clean can run on an older version of the table.
		}

		extends = slices.ContainsFunc(stmt.Commands, func(cmd parser.AlterTableCmd) bool {
			return cmd.Constraint != nil
		})
		if extends && c.IsMisspelled(err) {
			return c.wasSkipped(e)
		}

	case *parser.CreateIndexStmt:
		if e.Code == sqlstate.UniqueViolation {
			return c.newIndex(stmt, e)
		}
		extends = true

	case *parser.CreateTriggerStmt:
		extends = true

	case *parser.GrantStmt:
		if e.Code == sqlstate.UndefinedColumn && len(stmt.Objects) == 1 && stmt.Objects[0].Schema == "pg_catalog" {
			return c.PgDump // The catalog of another PostgreSQL version can have other columns.
		}
	}

	if e.Code == sqlstate.UndefinedTable && slices.ContainsFunc(subjects(stmt), func(name parser.RangeVar) bool {
		return name.Schema != "pg_catalog" && slices.Contains(missingNames(e), name.Name)
	}) {
		return c.wasSkipped(e) || (!extends && c.inExtension(e))
	}

	return c.Definition(err)
}

// subjects returns the tables that a statement changes. A dump creates a table before such a statement, unless the
// statement is part of the cleanup of pg_dump --clean.
func subjects(stmt parser.Statement) []parser.RangeVar {
	switch stmt := stmt.(type) {
	case *parser.AlterTableStmt:
		if stmt.Object == parser.ObjectTable && !IsCleanup(stmt) {
			return []parser.RangeVar{stmt.Name}
		}
	case *parser.CreateIndexStmt:
		return []parser.RangeVar{stmt.Table}
	case *parser.CreateTriggerStmt:
		return []parser.RangeVar{stmt.Table}
	case *parser.GrantStmt:
		if stmt.Object == parser.ObjectTable {
			return stmt.Objects
		}
	}

	return nil
}

// Rows reports whether the restore explains the error of an INSERT or a COPY. target is nil if it does not exist.
func (c Causes) Rows(stmt parser.Statement, target *engine.Table, err error) bool {
	if errors.Is(err, plpgsql.ErrRaised) {
		return false
	}

	e := sqlstate.From(err)
	switch e.Code {
	case sqlstate.ForeignKeyViolation, sqlstate.CheckViolation:
		return c.violation(e)
	case sqlstate.NotNullViolation: // A dump omits generated columns.
		return (target != nil && c.hasNullColumn(target) && !namesColumn(stmt, e.Column)) || c.violation(e)
	case sqlstate.UndefinedColumn:
		return target != nil && c.has(Columns(target.Name))
	case sqlstate.SyntaxError:
		return false
	}

	return isTableMemory(err) || c.Code(err)
}

// namesColumn reports whether the column list of an INSERT or a COPY contains a column.
func namesColumn(stmt parser.Statement, name string) bool {
	switch stmt := stmt.(type) {
	case *parser.CopyStmt:
		return slices.Contains(stmt.Columns, name)
	case *parser.InsertStmt:
		return slices.ContainsFunc(stmt.Columns, func(c parser.AssignTarget) bool { return c.Name == name })
	}

	return false
}

// LacksRows reports whether a table lacks rows because a restore has skipped them, or has put them into another table.
// Rows that were rejected with an error do not count. t may be nil.
func (c Causes) LacksRows(t *engine.Table) bool {
	if t == nil || (!c.PgDump && !c.has(SomeRows)) {
		return false
	}
	why := c.WhyIncomplete(t.OID, false)
	return (why != "" && !strings.HasPrefix(why, RejectedRows) && why != RolledBackRows) ||
		c.DB.HasMarker(engine.HasChildrenMarker(t.OID))
}

func (c Causes) hasNullColumn(t *engine.Table) bool {
	return (c.PgDump || c.has(SomeRows)) && c.DB.HasMarker(engine.NullColumnMarker(t.OID))
}

// has reports whether the restore has skipped something. Only the output of pg_dump can continue the work of another
// session.
func (c Causes) has(s Skip) bool { return c.Skipped[s] || (c.PgDump && s.IsStored(c.DB)) }

// isTableMemory reports whether rows did not fit. A shortage of session memory does not count, because the result of a
// restore would then depend on the load of the server.
func isTableMemory(err error) bool {
	return sqlstate.CodeOf(err) == sqlstate.OutOfMemory && !errors.Is(err, budget.ErrShortage)
}

// IsMissingRelation reports whether err says that a relation or its schema does not exist.
func IsMissingRelation(err error) bool {
	code := sqlstate.CodeOf(err)
	return code == sqlstate.UndefinedTable || code == sqlstate.InvalidSchemaName
}

// IsMissingRole reports whether err says that a role does not exist.
func IsMissingRole(err error) bool {
	message := sqlstate.From(err).Message
	return strings.HasPrefix(message, "role ") && strings.HasSuffix(message, " does not exist")
}

// missingNames returns the unqualified names that the relation in an undefined_table error can have. There are several
// if the quoted name contains dots.
func missingNames(e *sqlstate.Error) (names []string) {
	_, name, _ := strings.Cut(e.Message, `"`)
	for name, ok := strings.CutSuffix(name, `" does not exist`); ok; _, name, ok = strings.Cut(name, ".") {
		names = append(names, name)
	}
	return names
}
