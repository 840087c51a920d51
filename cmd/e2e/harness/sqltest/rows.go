package sqltest

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// Rows is the result of a statement in text format. NULL is the empty string.
type Rows [][]string

// First returns the first value of the first row, or "" if there are no rows.
func (r Rows) First() string {
	if len(r) == 0 {
		return ""
	}
	return r[0][0]
}

// Values returns the values of all rows.
func (r Rows) Values() []string {
	return slices.Concat(r...)
}

// Text returns the values of all rows, separated by spaces.
func (r Rows) Text() string {
	return strings.Join(r.Values(), " ")
}

// RowsOf returns the rows of results that were read with package pgconn.
func RowsOf(results ...*pgconn.Result) Rows {
	var rows Rows
	for _, result := range results {
		for _, values := range result.Rows {
			row := make([]string, len(values))
			for i, value := range values {
				row[i] = string(value)
			}
			rows = append(rows, row)
		}
	}

	return rows
}

// Rows runs statements with the simple protocol, and returns the rows of the last one.
func (c *Conn) Rows(sql string) Rows {
	c.T.Helper()

	rows, err := c.TryRows(sql)
	check(c.T, sql, nil, err)
	return rows
}

// TryRows is like Rows, but returns the error.
func (c *Conn) TryRows(sql string) (Rows, error) {
	ctx, cancel := c.statementContext()
	defer cancel()

	return lastRows(ctx, c.PgConn(), sql)
}

// Output runs statements with the simple protocol, and returns the values of all of them, separated by spaces.
func (c *Conn) Output(sql string) string {
	c.T.Helper()

	out, err := c.TryOutput(sql)
	check(c.T, sql, nil, err)
	return out
}

// TryOutput is like Output, but returns the error, with the values that arrived before it.
func (c *Conn) TryOutput(sql string) (string, error) {
	ctx, cancel := c.statementContext()
	defer cancel()

	results, err := c.PgConn().Exec(ctx, sql).ReadAll()
	return RowsOf(results...).Text(), err
}

// Run opens a connection, runs statements with the simple protocol, and closes it. It returns the rows of the last
// statement.
func Run(tb testing.TB, dsn, sql string) Rows {
	tb.Helper()

	rows, err := TryRun(tb.Context(), dsn, sql)
	check(tb, sql, nil, err)
	return rows
}

// TryRun is like Run, but returns the error. The context limits both the login and the statements.
func TryRun(ctx context.Context, dsn, sql string) (Rows, error) {
	conn, err := pgconn.Connect(ctx, dsn)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)

	return lastRows(ctx, conn, sql)
}

func lastRows(ctx context.Context, conn *pgconn.PgConn, sql string) (Rows, error) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil || len(results) == 0 {
		return nil, err
	}

	return RowsOf(results[len(results)-1]), nil
}
