package bulk

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// CreateTableAs creates the table of CREATE TABLE AS or SELECT INTO, and inserts the rows, which have the given
// columns. For WITH NO DATA, it does not use rows, and returns a nil table.
func CreateTableAs(
	s Session, c *parser.CreateTableAsStmt, columns []query.Column, rows query.Rows,
) (*engine.Table, int, error) {
	if len(c.Columns) > len(columns) {
		return nil, 0, sqlstate.New(sqlstate.SyntaxError, "too many column names were specified")
	}

	t, err := s.DeclareTable(c, columns)
	if err != nil || c.NoData {
		return nil, 0, err
	}

	n, err := storeRows(s, t, rows)
	return t, n, err
}

// TableOf converts SELECT INTO to the equivalent CREATE TABLE AS.
func TableOf(stmt *parser.SelectStmt) *parser.CreateTableAsStmt {
	q := *stmt
	q.Into = nil
	return &parser.CreateTableAsStmt{Name: *stmt.Into, Persistence: stmt.IntoPersistence, Query: &q, Into: true}
}

// storeRows inserts rows into t, which must have exactly the same columns.
func storeRows(s Session, t *engine.Table, rows query.Rows) (int, error) {
	schema, _ := s.Database().SchemaByOID(t.Schema)
	names := make([]string, len(t.Columns))
	for i := range t.Columns {
		names[i] = t.Columns[i].Name
	}

	to, _, err := newInserter(s, &parser.InsertStmt{Relation: parser.RangeVar{Schema: schema.Name, Name: t.Name}},
		t, names, true)
	if err != nil {
		return 0, err
	}
	defer to.Close()

	for {
		row, err := rows.Next()
		if err != nil {
			return 0, err
		}
		if row == nil {
			return to.Finish()
		}
		if err := to.Insert(row); err != nil {
			return 0, err
		}
	}
}
