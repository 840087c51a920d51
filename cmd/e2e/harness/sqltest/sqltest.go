// Package sqltest is the SQL client of the black-box tests, for both seqd and PostgreSQL. It imports no server code.
// Tests of individual protocol messages use package wireclient instead.
//
// seqd has separate code for the two query protocols, so each function states which one it uses.
//
// A function that returns no error stops the test if it fails, and must be called from the test's goroutine. Other
// goroutines use WantCode, or the functions whose names start with Try.
package sqltest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Conn is a connection that belongs to a test. A statement that is still running when the test ends is interrupted,
// so send final statements from a deferred function, and not from a cleanup function.
type Conn struct {
	*pgx.Conn
	T       testing.TB    // The test that receives the failures.
	Timeout time.Duration // Time limit for each statement that this package sends; 0 means no limit.
}

// Connect opens a connection that is closed when the test ends. The options can change its configuration.
func Connect(tb testing.TB, dsn string, options ...func(*pgx.ConnConfig)) *Conn {
	tb.Helper()

	c, err := TryConnect(tb, dsn, options...)
	if err != nil {
		tb.Fatal(err)
	}

	return c
}

// TryConnect is like Connect, but returns the error.
func TryConnect(tb testing.TB, dsn string, options ...func(*pgx.ConnConfig)) (*Conn, error) {
	config, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}

	for _, option := range options {
		option(config)
	}

	conn, err := pgx.ConnectConfig(tb.Context(), config)
	if err != nil {
		return nil, err
	}

	// Unlike conn.Close, closing the socket is safe while another goroutine still uses the connection.
	socket := conn.PgConn().Conn()
	tb.Cleanup(func() { _ = socket.Close() })

	return &Conn{Conn: conn, T: tb}, nil
}

// OnNotice returns an option for Connect that passes each notice and warning to f.
func OnNotice(f func(*pgconn.Notice)) func(*pgx.ConnConfig) {
	return func(config *pgx.ConnConfig) {
		config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { f(n) }
	}
}

// For returns the same connection for use in a subtest, which then receives the failures.
func (c *Conn) For(tb testing.TB) *Conn {
	return &Conn{Conn: c.Conn, T: tb, Timeout: c.Timeout}
}

// Close closes the connection before the test ends.
func (c *Conn) Close() {
	_ = c.Conn.Close(context.Background())
}

// Exec runs statements that must succeed. It uses the extended protocol if there are arguments, and otherwise the
// simple protocol.
func (c *Conn) Exec(sql string, args ...any) {
	c.T.Helper()
	check(c.T, sql, args, c.TryExec(sql, args...))
}

// TryExec is like Exec, but returns the error.
func (c *Conn) TryExec(sql string, args ...any) error {
	ctx, cancel := c.statementContext()
	defer cancel()

	_, err := c.Conn.Exec(ctx, sql, args...)
	return err
}

// WantCode runs statements with the simple protocol, and checks that they fail with the given SQLSTATE. If code is
// empty, they must succeed. The test continues after a mismatch.
func (c *Conn) WantCode(sql, code string) {
	c.T.Helper()

	if err := c.TryExec(sql); Code(err) != code {
		c.T.Errorf("%s: got error %v, want SQLSTATE %q", sql, err, code)
	}
}

// Code returns the SQLSTATE of err, or "" if err is nil. For an error that is not from the server, it returns the
// message, so that a broken connection cannot be mistaken for success.
func Code(err error) string {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}

	return err.Error()
}

// Value runs a query of one column with the extended protocol, and returns the value in its first row.
func Value[T any](c *Conn, sql string, args ...any) T {
	c.T.Helper()

	ctx, cancel := c.statementContext()
	defer cancel()

	var value T
	check(c.T, sql, args, c.QueryRow(ctx, sql, args...).Scan(&value))
	return value
}

// Column runs a query of one column with the extended protocol, and returns all of its values.
func Column[T any](c *Conn, sql string, args ...any) []T {
	c.T.Helper()

	values, err := TryColumn[T](c, sql, args...)
	check(c.T, sql, args, err)
	return values
}

// TryColumn is like Column, but returns the error.
func TryColumn[T any](c *Conn, sql string, args ...any) ([]T, error) {
	ctx, cancel := c.statementContext()
	defer cancel()

	rows, _ := c.Query(ctx, sql, args...) // CollectRows returns the error.
	return pgx.CollectRows(rows, pgx.RowTo[T])
}

func (c *Conn) statementContext() (context.Context, context.CancelFunc) {
	if c.Timeout == 0 {
		return c.T.Context(), func() {}
	}
	return context.WithTimeout(c.T.Context(), c.Timeout)
}

// check stops the test if a statement has failed.
func check(tb testing.TB, sql string, args []any, err error) {
	tb.Helper()

	if err == nil {
		return
	}
	if len(args) > 0 {
		tb.Fatalf("%s with arguments %v: %v", sql, args, err)
	}

	tb.Fatalf("%s: %v", sql, err)
}
