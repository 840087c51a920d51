package pgstore

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// commonSettings apply to every transaction:
	//   - Row security raises an error instead of hiding rows.
	//   - Statistics from a time when the table was small cause no sequential scan.
	//   - A backend stops waiting for a lock even if the cancel request is lost.
	//   - A backend releases its locks if the client vanishes after sending part of a transaction.
	commonSettings = `SELECT set_config('row_security', 'off', true),
		set_config('enable_seqscan', 'off', true),
		set_config('lock_timeout', '3s', true),
		set_config('tcp_keepalives_idle', '5', true), set_config('tcp_keepalives_interval', '2', true)`

	// appendSettings make the commit durable, and make the server send a warning if it is not.
	appendSettings = commonSettings + `,
		set_config('client_min_messages', 'warning', true),
		set_config('synchronous_commit',
			CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN 'remote_apply' ELSE 'on' END, true)`

	// otherSettings let a statement stream the whole table in index order. Its commit need not wait for a standby,
	// because the next append does. PostgreSQL 17 introduced transaction_timeout.
	otherSettings = commonSettings + `,
		set_config('enable_bitmapscan', 'off', true), set_config('jit', 'off', true),
		set_config('synchronous_commit', 'local', true),
		set_config('statement_timeout', '0', true),
		CASE WHEN current_setting('transaction_timeout', true) <> '0' ` +
		`THEN set_config('transaction_timeout', '0', true) END`
)

// statement is an SQL statement whose arguments and results have the binary format.
type statement struct {
	sql      string
	args     [][]byte
	each     func(values [][]byte) error // Optional callback for each row. It must not keep the values.
	affected *bool                       // Optional result: whether the statement affected a row.
}

var binaryFormat = []int16{1}

// transact runs a transaction with the given settings in one round trip. The first few appends on a direct connection
// take a second round trip (see prepare).
func (c *conn) transact(ctx context.Context, settings string, body ...statement) error {
	all := transaction(slices.Concat([]statement{{sql: settings}}, body)...)
	if settings == appendSettings {
		if err := c.prepare(ctx, all); err != nil {
			return err
		}
	}

	return c.runOrRollBack(ctx, all)
}

// query is like transact for a statement that reads no table of the archive, and so needs no settings.
func (c *conn) query(ctx context.Context, s statement) error {
	return c.runOrRollBack(ctx, transaction(s))
}

// beginSQL starts every transaction. A stricter isolation level would take the snapshot before the locks, and a standby
// rejects every statement if the default is serializable.
const beginSQL = `BEGIN ISOLATION LEVEL READ COMMITTED`

// transaction adds BEGIN and COMMIT.
func transaction(body ...statement) []statement {
	return slices.Concat([]statement{{sql: beginSQL}}, body, []statement{{sql: `COMMIT`}})
}

// runOrRollBack runs the statements of a transaction. After an error, it rolls back, or closes the connection if that
// fails too.
func (c *conn) runOrRollBack(ctx context.Context, statements []statement) error {
	err := c.run(ctx, statements...)
	if err == nil || c.pg.IsClosed() {
		return err
	}

	if rollbackErr := c.run(ctx, statement{sql: `ROLLBACK`}); rollbackErr != nil {
		c.close()
	}

	return err
}

// prepare prepares the first of the statements that is not prepared yet. Behind a pooler, it does nothing. Without
// prepared statements, parsing and planning would be most of the cost of an append. Each call prepares only one,
// because a round trip for every statement could exceed the timeout on a slow server.
func (c *conn) prepare(ctx context.Context, statements []statement) (err error) {
	for _, s := range statements {
		if c.prepared != nil && c.prepared[s.sql] == nil {
			name := fmt.Sprintf("seqd_%x", sha256.Sum224([]byte(s.sql)))
			c.prepared[s.sql], err = c.pg.Prepare(ctx, name, s.sql, nil)
			return explain(err)
		}
	}

	return nil
}

// ifTableExists runs a statement in a transaction. If the last call of locate found no table, it returns nil instead.
func (c *conn) ifTableExists(ctx context.Context, s statement) error {
	if !c.table.exists() {
		return nil
	}
	return c.transact(ctx, otherSettings, s)
}

// run sends the statements together. If ctx is done first, pgconn sends a cancel request and closes the connection. If
// a callback fails, run closes the connection too, and returns that error unchanged.
func (c *conn) run(ctx context.Context, statements ...statement) error {
	var batch pgconn.Batch
	for _, s := range statements {
		if p := c.prepared[s.sql]; p != nil {
			batch.ExecStatement(p, s.args, binaryFormat, binaryFormat)
		} else {
			batch.ExecParams(s.sql, s.args, nil, binaryFormat, binaryFormat)
		}
	}

	c.unsynced = "" // The handler of notices sets it if this round trip causes a warning.
	results := c.pg.ExecBatch(ctx, &batch)
	for _, s := range statements {
		if !results.NextResult() {
			break
		}

		rows := results.ResultReader()
		for s.each != nil && rows.NextRow() {
			err := explain(ctx.Err())
			if err == nil {
				err = s.each(rows.Values())
			}
			if err != nil {
				c.close() // Closing the results would read all remaining rows.
				return err
			}
		}

		// An error of rows.Close is not lost, because results.Close returns it too.
		if tag, err := rows.Close(); err == nil && s.affected != nil {
			*s.affected = tag.RowsAffected() > 0
		}
	}

	return explain(results.Close())
}
