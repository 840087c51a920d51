package testapp

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Protocol is the way in which a driver sends a statement's arguments.
type Protocol int

// These are the protocols, with drivers that use them by default.
const (
	Literals Protocol = iota // In the text of a Query message, like psycopg2.
	Unnamed                  // As parameters of an unnamed statement, like node-postgres.
	Named                    // As parameters of a statement that is prepared once, like pgx.
)

// conn is a connection that remembers its first error, and runs no statement after that.
type conn struct {
	*pgconn.PgConn
	protocol Protocol
	names    map[string]string // Names of the prepared statements, by text.
	err      error
}

// exec runs statements without arguments, each in its own Query message.
func (c *conn) exec(ctx context.Context, statements ...string) {
	for _, sql := range statements {
		if c.err == nil {
			c.fail(sql, c.Exec(ctx, sql).Close())
		}
	}
}

func (c *conn) fail(sql string, err error) {
	if err != nil {
		c.err = fmt.Errorf("%s: %w", sql, err)
	}
}

// query runs a statement that must return or change the given number of rows. It returns the first field of the result,
// if there is one. An argument is a string, an int or nil.
func (c *conn) query(ctx context.Context, rows int64, sql string, args ...any) (first string) {
	if c.err != nil {
		return ""
	}

	r := c.send(ctx, sql, args)
	c.fail(sql, r.Err)
	if c.err == nil && r.CommandTag.RowsAffected() != rows {
		c.fail(sql, fmt.Errorf("the result is %q, but %d rows were expected", r.CommandTag, rows))
	}
	if len(r.Rows) == 0 {
		return ""
	}

	return string(r.Rows[0][0])
}

func (c *conn) send(ctx context.Context, sql string, args []any) *pgconn.Result {
	if c.protocol == Literals {
		results, err := c.Exec(ctx, withLiterals(sql, args)).ReadAll()
		if err != nil {
			return &pgconn.Result{Err: err}
		}
		return results[0]
	}

	params := make([][]byte, len(args))
	for i, arg := range args {
		if arg != nil {
			params[i] = fmt.Append(nil, arg)
		}
	}

	if c.protocol == Unnamed {
		return c.ExecParams(ctx, sql, params, nil, nil, nil).Read()
	}

	if c.names[sql] == "" {
		c.names[sql] = "s" + strconv.Itoa(len(c.names))
		if _, err := c.Prepare(ctx, c.names[sql], sql, nil); err != nil {
			return &pgconn.Result{Err: err}
		}
	}

	return c.ExecPrepared(ctx, c.names[sql], params, nil, nil).Read()
}

// withLiterals replaces $1 to $9 with the arguments, which contain no quotes.
func withLiterals(sql string, args []any) string {
	for i, arg := range args {
		literal := "NULL"
		switch arg := arg.(type) {
		case string:
			literal = "'" + arg + "'"
		case int:
			literal = strconv.Itoa(arg)
		}
		sql = strings.Replace(sql, "$"+strconv.Itoa(i+1), literal, 1)
	}

	return sql
}
