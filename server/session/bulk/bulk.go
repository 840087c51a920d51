// Package bulk executes the statements that move whole sets of rows into and out of tables: COPY and CREATE TABLE AS.
//
// It makes PostgreSQL's checks in PostgreSQL's order, and reduces each statement to a query that supplies rows, or to
// an INSERT that runs once for each row. The session plans and runs those. Package copyio exchanges the rows with the
// client, and package dump decides whether a restore can skip a COPY that fails.
package bulk

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/session/copyio"
	"seqd/server/session/dump"
	"seqd/server/session/keyload"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// Names resolves the names of relations and checks the privileges of the current role.
type Names interface {
	// Database returns the database as the transaction sees it.
	Database() *engine.Database
	// RequireRelation resolves a name that must exist and must not be a system catalog.
	RequireRelation(name parser.RangeVar) (engine.Relation, error)
	// HidesCatalog reports whether a name finds another relation before the system catalog with that name.
	HidesCatalog(name parser.RangeVar) bool
	// CurrentRole returns the role whose privileges apply, and Authority the privileges of all roles.
	CurrentRole() *engine.Role
	Authority() engine.Access
	// CheckRelationPrivilege requires any of the privileges p.
	CheckRelationPrivilege(relation engine.OID, p acl.Privileges) error
}

// Executor plans and runs the statements to which this package reduces COPY and CREATE TABLE AS.
type Executor interface {
	// CheckWritable rejects the named statement in a read-only transaction.
	CheckWritable(statement string) error
	// Plan analyzes a query or a data-modifying statement.
	Plan(stmt parser.Statement) (Query, error)
	// Insert prepares a single-row INSERT whose parameters have the given types. If newTable is true, the running
	// statement has created the table, and the INSERT privilege is not required.
	Insert(stmt *parser.InsertStmt, columns []string, types []pgtypes.OID, newTable bool) (Inserter, error)
	// DeclareTable creates the table of CREATE TABLE AS.
	DeclareTable(c *parser.CreateTableAsStmt, columns []query.Column) (*engine.Table, error)
	// IsFresh reports whether a table was created or truncated since the transaction's last savepoint.
	IsFresh(table engine.OID) bool
}

// Session is the session that runs a COPY.
type Session interface {
	Names
	Executor
	// Client returns the client that sends or receives the rows.
	Client() copyio.Client
	// Input converts a field that the client has sent to a value, and charges the statement for it.
	Input(typ pgtypes.OID, data []byte, binary bool) (pgtypes.Value, error)
	// Notice sends a notice to the client, and ClientError converts an error for it.
	Notice(*sqlstate.Error)
	ClientError(err error) *sqlstate.Error

	// Restore returns nil unless the statement is in dump mode.
	Restore() *dump.Restore
	// KeyBatches calls keyload.BeginBatches.
	KeyBatches(t *engine.Table) *keyload.Batches
	// CreateFailed reports whether CREATE TABLE has failed for a name in this session.
	CreateFailed(name parser.RangeVar) bool
}

// Query is an analyzed statement that supplies rows.
type Query struct {
	// Columns is nil for a data-modifying statement without RETURNING.
	Columns []query.Column
	// Start runs the statement. The caller must close the rows.
	Start func() (query.Rows, error)
}

// Inserter runs an INSERT once for each row. query.Loader implements it, and documents the methods.
type Inserter interface {
	HasDefault() []bool
	Set(i int, v pgtypes.Value) error
	SetDefault(i int) error
	SetOmitted() error
	InsertRow() error
	Insert(values []pgtypes.Value) error
	Finish() (int, error)
	Close()
}

// newInserter completes an INSERT with the given columns of t, and returns its Inserter and the columns' types. The
// Inserter skips rows that fail the WHERE condition.
func newInserter(x Executor, insert *parser.InsertStmt, t *engine.Table, columns []string, newTable bool,
) (to Inserter, types []pgtypes.OID, err error) {
	insert.Overriding = "system"
	var row []parser.Expr
	for i, name := range columns {
		column, _ := t.Column(name)
		types = append(types, pgtypes.OID(column.Type))
		insert.Columns = append(insert.Columns, parser.AssignTarget{Name: name})
		row = append(row, &parser.ParamRef{Number: i + 1})
	}

	if len(row) > 0 {
		insert.Source = &parser.SelectStmt{Values: [][]parser.Expr{row}}
	}

	to, err = x.Insert(insert, columns, types, newTable)
	return to, types, err
}
