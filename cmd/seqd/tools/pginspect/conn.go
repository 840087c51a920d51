package pginspect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Conn is a connection to a user's database.
//
// Invariant: no setting or lock outlives a transaction. A pooler in transaction mode passes the server connection
// to another client after every transaction, so anything left behind would affect the user's application. Conn
// does not expose the underlying connection, and it applies its settings again in each transaction:
//   - search_path is empty, so names in results are schema-qualified and no user object can shadow a built-in one.
//   - row_security is off, so a policy makes a query fail instead of hiding rows.
//   - standard_conforming_strings is on, so a backslash in a literal means the same to the server and to this package.
//   - lock_timeout and statement_timeout bound every wait.
type Conn struct{ conn *pgx.Conn }

const (
	// readLockTimeout is how long a query waits for a lock.
	readLockTimeout = 2 * time.Second
	// statementTimeout is how long a statement may run, in addition to its wait for a lock.
	statementTimeout = 30 * time.Second
	// idleTimeout is how long the server keeps a transaction open for a client that has stopped. Without it, a
	// paused process would hold its locks indefinitely.
	idleTimeout = 5 * time.Second
)

// localSettings returns a statement that applies the settings of a Conn to the current transaction.
func localSettings(lockTimeout time.Duration) string {
	return fmt.Sprintf(`SELECT pg_catalog.set_config('search_path', '', true), pg_catalog.set_config('row_security', 'off', true),
  pg_catalog.set_config('standard_conforming_strings', 'on', true),
  pg_catalog.set_config('lock_timeout', '%d', true), pg_catalog.set_config('statement_timeout', '%d', true)`,
		max(lockTimeout.Milliseconds(), 1), (lockTimeout + statementTimeout).Milliseconds())
}

// Query runs one query in a transaction of its own. The caller must close the rows or read them to the end.
func (c *Conn) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	// The statements of a batch share one implicit transaction and one round trip.
	batch := &pgx.Batch{}
	batch.Queue(localSettings(readLockTimeout))
	batch.Queue(c.encode(sql), args...)
	results := c.conn.SendBatch(ctx, batch)
	_, err := results.Exec()
	var rows pgx.Rows
	if err == nil {
		rows, err = results.Query()
	}
	if err != nil {
		_ = results.Close() // returns err again
		return nil, err
	}
	return &batchRows{Rows: rows, results: results}, nil
}

// batchRows is the result of the last query of a batch. Closing it ends the batch.
type batchRows struct {
	pgx.Rows
	results pgx.BatchResults
	err     error
}

func (r *batchRows) Next() bool {
	more := r.Rows.Next()
	if !more {
		r.Close()
	}
	return more
}

func (r *batchRows) Close() {
	r.Rows.Close()
	r.err = r.results.Close()
}

func (r *batchRows) Err() error {
	if err := r.Rows.Err(); err != nil {
		return err
	}
	return r.err
}

// QueryRow is like Query for a query that returns one row.
func (c *Conn) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	rows, err := c.Query(ctx, sql, args...)
	return firstRow{rows, err}
}

type firstRow struct {
	rows pgx.Rows
	err  error
}

func (r firstRow) Scan(into ...any) error {
	if r.err != nil {
		return r.err
	}
	_, err := pgx.CollectOneRow(r.rows, func(row pgx.CollectableRow) (struct{}, error) { return struct{}{}, row.Scan(into...) })
	return err
}

// Tx is a transaction with the settings of a Conn.
type Tx struct {
	pgx.Tx
	conn *Conn
}

// Exec is like pgx.Tx.Exec. It also converts the escapes that Identifier and Literal write, if the server's
// encoding is not UTF8.
func (tx Tx) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	return tx.Tx.Exec(ctx, tx.conn.encode(sql), args...)
}

// Query is like pgx.Tx.Query. It also converts the escapes that Identifier and Literal write, if the server's
// encoding is not UTF8.
func (tx Tx) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	return tx.Tx.Query(ctx, tx.conn.encode(sql), args...)
}

// QueryRow is like pgx.Tx.QueryRow. It also converts the escapes that Identifier and Literal write, if the server's
// encoding is not UTF8.
func (tx Tx) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return tx.Tx.QueryRow(ctx, tx.conn.encode(sql), args...)
}

// SendBatch is like pgx.Tx.SendBatch. It also converts the escapes that Identifier and Literal write, if the
// server's encoding is not UTF8.
func (tx Tx) SendBatch(ctx context.Context, batch *pgx.Batch) pgx.BatchResults {
	for _, q := range batch.QueuedQueries {
		q.SQL = tx.conn.encode(q.SQL)
	}
	return tx.Tx.SendBatch(ctx, batch)
}

// encode returns sql in a form that the server accepts in its encoding.
func (c *Conn) encode(sql string) string {
	if c.conn.PgConn().ParameterStatus("server_encoding") == "UTF8" {
		return sql
	}
	return unescapeNonASCII(sql)
}

// Begin starts a READ COMMITTED transaction whose statements wait at most lockTimeout for a lock.
func (c *Conn) Begin(ctx context.Context, lockTimeout time.Duration) (Tx, error) {
	tx, err := c.conn.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	if err != nil {
		return Tx{}, err
	}
	idle := fmt.Sprintf(", pg_catalog.set_config('idle_in_transaction_session_timeout', '%d', true)", idleTimeout.Milliseconds())
	if _, err := tx.Exec(ctx, localSettings(lockTimeout)+idle); err != nil {
		return Tx{}, errors.Join(err, tx.Rollback(ctx))
	}
	return Tx{tx, c}, nil
}

// Transact runs f in a transaction, as started by Begin. It commits if f returns nil, and otherwise rolls back.
func (c *Conn) Transact(ctx context.Context, lockTimeout time.Duration, f func(Tx) error) error {
	tx, err := c.Begin(ctx, lockTimeout)
	if err != nil {
		return err
	}
	if err := f(tx); err != nil {
		_ = tx.Rollback(ctx) // if this fails, pgx closes the connection
		return err
	}
	return tx.Commit(ctx)
}

// DDL runs statements with the role's own search_path and row_security, because the user's event triggers may
// depend on them. That search_path can contain any schema, so every name in sql must be schema-qualified.
func (tx Tx) DDL(ctx context.Context, sql string) error {
	_, err := tx.Exec(ctx, "SET LOCAL search_path TO DEFAULT; SET LOCAL row_security TO DEFAULT;\n"+sql+
		";\nSET LOCAL search_path = ''; SET LOCAL row_security = off")
	return err
}

// IsDirect reports whether the connection leads to one server process for its whole life, rather than to a pooler.
func (c *Conn) IsDirect(ctx context.Context) (bool, error) {
	var pid int64
	err := c.QueryRow(ctx, "SELECT pg_backend_pid()").Scan(&pid)
	return pid == int64(c.conn.PgConn().PID()), err
}

// IsClosed reports whether the connection was closed or has failed.
func (c *Conn) IsClosed() bool { return c.conn.IsClosed() }

// Close closes the connection. It waits at most a second for the server.
func (c *Conn) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = c.conn.Close(ctx) // the server ends the session in any case
}
