package bulk

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/copyformat"
	"seqd/server/sql/parser"
)

// copyTo executes COPY TO STDOUT. It sends each row as one CopyData message.
func copyTo(s Session, c *parser.CopyStmt, src *relation, copied []string) (uint64, error) {
	if err := checkKind(src, false); err != nil {
		return 0, err
	}

	o, err := copyformat.ParseOptions(c, s.Client().Statement.Encoding())
	if err != nil {
		return 0, err
	}

	stmt, err := copiedQuery(s, c, copied)
	if err != nil {
		return 0, err
	}
	if stmt.Columns == nil {
		return 0, sqlstate.New(sqlstate.FeatureNotSupported, "COPY query must have a RETURNING clause")
	}

	columns := make([]string, len(stmt.Columns))
	for i, column := range stmt.Columns {
		columns[i] = column.Name
	}

	if src.columns == nil {
		src.columns = columns
		copied = columns
	}
	if err := o.SetColumns(src.columns, copied, src.name); err != nil {
		return 0, err
	}

	rows, err := stmt.Start()
	if err != nil {
		return 0, err
	}
	defer rows.Close()

	return s.Client().SendRows(o, stmt.Columns, rows)
}

// copiedQuery returns the query whose rows COPY TO sends. For a table, it builds a SELECT of the copied columns.
func copiedQuery(s Session, c *parser.CopyStmt, copied []string) (Query, error) {
	if c.Relation != nil {
		from := *c.Relation
		from.Only = true
		q := &parser.SelectStmt{From: []parser.TableRef{&from}}
		for _, name := range copied {
			q.Targets = append(q.Targets, parser.ResTarget{Expr: &parser.ColumnRef{Fields: []string{name}}})
		}
		return s.Plan(q)
	}

	if q, ok := c.Query.(*parser.SelectStmt); ok && q.Into != nil {
		return Query{}, sqlstate.New(sqlstate.FeatureNotSupported, "COPY (SELECT INTO) is not supported")
	}

	return s.Plan(c.Query)
}
