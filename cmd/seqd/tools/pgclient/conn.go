// Package pgclient makes the connections of seqd advance, doctor, sync and return. It runs only SQL that package
// pgsql has built.
//
// As a superuser, it skips the tables through which a less privileged role's code could run. It can miss a function
// that is added while a command runs, so the commands should still connect as another role.
package pgclient

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/seqd/tools/pgsql"
)

// Conn is a connection to a user's database.
//
// Invariant: no setting or lock outlives a transaction. A pooler in transaction mode passes the server connection
// to another client after every transaction, so anything left behind would affect the user's application. Conn
// does not expose the underlying connection, and it applies its settings again in each transaction:
//   - search_path is pgsql.SearchPath, so an unqualified name in SQL or in a result is always a built-in one.
//   - row_security is off, so a policy makes a query fail instead of hiding rows.
//   - standard_conforming_strings is on, so a backslash in a literal means the same to the server and to this package.
//   - quote_all_identifiers is off, so expressions are printed in the form that the callers parse.
//   - lock_timeout and statement_timeout bound every wait.
//   - jit is off, because compiling a catalog query takes longer than running it.
//
// Invariant: a superuser never runs the code of a less privileged role. Planning a query on a table can run such code,
// and neither READ ONLY nor SET ROLE confines it. Each and QueryRow are therefore only for catalogs and built-in
// functions, and reject a query that names any other relation. For those, see Batch and Tx.
//
// Describe and Stream, which run the user's own SQL, have other settings and no guard; see written.go.
type Conn struct {
	// IgnoreChecks lets a superuser's Batch read a table whose CHECK constraints call another role's code. Batch then
	// turns constraint_exclusion off, which is the planner's only reason to evaluate them.
	IgnoreChecks bool

	conn   *pgx.Conn
	isSeqd *bool // whether the server is seqd; nil until that is needed
}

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
func localSettings(lockTimeout time.Duration) pgsql.Text {
	return pgsql.Format(`SELECT pg_catalog.set_config('search_path', '%s', true), pg_catalog.set_config('row_security', 'off', true),
  pg_catalog.set_config('standard_conforming_strings', 'on', true), pg_catalog.set_config('quote_all_identifiers', 'off', true),
  pg_catalog.set_config('jit', 'off', true),
  pg_catalog.set_config('lock_timeout', '%d', true), pg_catalog.set_config('statement_timeout', '%d', true)`,
		pgsql.SearchPath, max(lockTimeout.Milliseconds(), 1), (lockTimeout + statementTimeout).Milliseconds())
}

// readBatch returns a batch that starts a READ ONLY transaction. The isolation level is explicit, so that each
// statement sees the current catalog whatever the database's default is. The argument "more" continues the list of
// localSettings.
func readBatch(lockTimeout time.Duration, more pgsql.Text) *pgx.Batch {
	batch := &pgx.Batch{}
	batch.Queue("BEGIN ISOLATION LEVEL READ COMMITTED, READ ONLY")
	batch.Queue(string(localSettings(lockTimeout) + more))
	return batch
}

// send runs a batch that readBatch has started, and passes the results of the remaining statements to read. It rolls
// the transaction back, which also undoes any setting that a user's function has changed.
func (c *Conn) send(ctx context.Context, batch *pgx.Batch, read func(pgx.BatchResults) error) error {
	batch.Queue("ROLLBACK")
	results := c.conn.SendBatch(ctx, batch)
	_, err := results.Exec()
	if err == nil {
		_, err = results.Exec()
	}
	if err == nil {
		err = read(results)
	}

	err = cmp.Or(err, results.Close())
	if !c.IsClosed() && c.conn.PgConn().TxStatus() != 'I' { // After an error, the server skips the rest of the batch.
		if _, failure := c.conn.Exec(ctx, "ROLLBACK"); failure != nil {
			c.Close()
		}
	}

	return err
}

// query runs one query in a READ ONLY transaction of its own.
func (c *Conn) query(ctx context.Context, sql pgsql.Text, args []any, read func(pgx.BatchResults) error) error {
	if err := checkDeclared(sql, false); err != nil {
		return err
	}
	batch := readBatch(readLockTimeout, "")
	batch.Queue(c.encode(sql), args...)
	return c.send(ctx, batch, read)
}

// Each runs one query in a READ ONLY transaction of its own. It scans each row, and then calls row.
func (c *Conn) Each(ctx context.Context, sql pgsql.Text, into []any, row func(), args ...any) error {
	return c.query(ctx, sql, args, func(results pgx.BatchResults) error {
		rows, err := results.Query()
		return each(rows, err, into, row)
	})
}

func each(rows pgx.Rows, err error, into []any, row func()) error {
	if err != nil {
		return err
	}

	_, err = pgx.ForEachRow(rows, into, func() error {
		row()
		return nil
	})
	return err
}

// Row is the first row of a result.
type Row interface{ Scan(into ...any) error }

type rowFunc func(into []any) error

func (f rowFunc) Scan(into ...any) error { return f(into) }

// QueryRow is like Each for a query that returns one row. The query runs when the caller scans the row.
func (c *Conn) QueryRow(ctx context.Context, sql pgsql.Text, args ...any) Row {
	return rowFunc(func(into []any) error {
		return c.query(ctx, sql, args, func(results pgx.BatchResults) error { return results.QueryRow().Scan(into...) })
	})
}

// Tx is a transaction that can write. It has the settings of a Conn. Exec, Each and QueryRow reject a statement on a
// user's relation, unless UseOwnTables, UseSequence or an ALTER SEQUENCE in DDL has locked and checked that relation.
type Tx struct {
	tx      pgx.Tx
	conn    *Conn
	guarded *[]string // the names of those relations
}

// Exec runs statements and discards their results.
func (tx Tx) Exec(ctx context.Context, sql pgsql.Text, args ...any) error {
	if err := checkDeclared(sql, false, *tx.guarded...); err != nil {
		return err
	}
	return tx.exec(ctx, sql, args...)
}

// exec is like Exec, but the caller is responsible for the guard.
func (tx Tx) exec(ctx context.Context, sql pgsql.Text, args ...any) error {
	_, err := tx.tx.Exec(ctx, tx.conn.encode(sql), args...)
	return err
}

// Each runs a query. It scans each row, and then calls row.
func (tx Tx) Each(ctx context.Context, sql pgsql.Text, into []any, row func(), args ...any) error {
	if err := checkDeclared(sql, false, *tx.guarded...); err != nil {
		return err
	}
	rows, err := tx.tx.Query(ctx, tx.conn.encode(sql), args...)
	return each(rows, err, into, row)
}

// QueryRow runs a query that returns one row.
func (tx Tx) QueryRow(ctx context.Context, sql pgsql.Text, args ...any) Row {
	if err := checkDeclared(sql, false, *tx.guarded...); err != nil {
		return rowFunc(func([]any) error { return err })
	}
	return tx.tx.QueryRow(ctx, tx.conn.encode(sql), args...)
}

// encode returns sql in a form that the server accepts in its encoding.
func (c *Conn) encode(sql pgsql.Text) string {
	if c.conn.PgConn().ParameterStatus("server_encoding") == "UTF8" {
		return string(sql)
	}
	return pgsql.UnescapeNonASCII(sql)
}

// Transact runs f in a READ COMMITTED transaction whose statements wait at most lockTimeout for a lock. It commits if f
// returns nil, and otherwise rolls back.
func (c *Conn) Transact(ctx context.Context, lockTimeout time.Duration, f func(Tx) error) error {
	tx, err := c.conn.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.ReadCommitted})
	if err != nil {
		return err
	}

	idle := pgsql.Format(", pg_catalog.set_config('idle_in_transaction_session_timeout', '%d', true)",
		idleTimeout.Milliseconds())
	if _, err := tx.Exec(ctx, string(localSettings(lockTimeout)+idle)); err != nil {
		return errors.Join(err, tx.Rollback(ctx))
	}
	if err := f(Tx{tx, c, new([]string)}); err != nil {
		_ = tx.Rollback(ctx) // if this fails, pgx closes the connection
		return err
	}

	return tx.Commit(ctx)
}

// IsReadOnly reports whether the session's transactions are read-only by default, as on a standby.
func (c *Conn) IsReadOnly(ctx context.Context) (bool, error) {
	var setting string
	err := c.conn.QueryRow(ctx, "SHOW transaction_read_only").Scan(&setting)
	return setting == "on", err
}

// IsClosed reports whether the connection was closed or has failed.
func (c *Conn) IsClosed() bool { return c.conn.IsClosed() }

// Close closes the connection. It waits at most a second for the server.
func (c *Conn) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = c.conn.Close(ctx) // the server ends the session in any case
}
