package pgclient

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"seqd/cmd/seqd/tools/pgsql"
)

// This file runs SQL that the user of a command has written; see pgsql.Written. Such SQL means what it would mean in
// psql, so it gets the role's own search_path and has no time limit. The guard for superusers cannot know which code
// it runs, so call MayRunWritten first, which examines the whole database.

// beginWritten starts the transaction of a written query.
const beginWritten = `BEGIN ISOLATION LEVEL READ COMMITTED, READ ONLY;
SET LOCAL row_security = off; SET LOCAL jit = off; SET LOCAL lock_timeout = '1min'; SET LOCAL statement_timeout = 0`

// reachableSQL lists the relations that a query can name, and the functions and operators of less privileged roles that
// it can call. Its text has the syntax that the function references reads.
var reachableSQL = pgsql.Format(`SELECT
  ARRAY(SELECT oid FROM pg_class WHERE oid >= %d AND relkind IN ('r', 'p', 'v', 'm', 'f') AND relpersistence <> 't' ORDER BY oid),
  array_to_string(ARRAY(
    SELECT ':proc ' || p.oid FROM pg_proc p WHERE p.oid >= %[1]d AND NOT %[2]s AND prokind <> 'p'
      AND prorettype NOT IN ('trigger'::regtype, 'event_trigger'::regtype)
    UNION ALL SELECT ':opno ' || o.oid FROM pg_operator o WHERE o.oid >= %[1]d AND NOT %[3]s), ' ')`,
	firstUserOID, isPrivileged("proowner"), isPrivileged("oprowner"))

// MayRunWritten returns a *UserCodeError if the role is a superuser, and any query in the database could run the code
// of a less privileged role. It takes no locks, so it misses code that is added later.
func (c *Conn) MayRunWritten(ctx context.Context) error {
	if super, err := c.isSuperuser(ctx, c); err != nil || !super {
		return err
	}

	var tables []uint32
	var text string
	if err := c.QueryRow(ctx, reachableSQL).Scan(&tables, &text); err != nil {
		return err
	}

	callable := references(text)
	g, err := readGraph(ctx, c, callable)
	if err != nil {
		return err
	}

	culprit := g.culprit(callable)
	if culprit == "" {
		culprit, err = userCode(ctx, c, readAlone, tables)
	}
	if culprit != "" {
		return &UserCodeError{"run your queries", culprit}
	}

	return err
}

// Column describes a column of a query's result.
type Column struct {
	Name string
	Type string // name in pg_type, or "" unless the type is built in; a domain appears as its base type
}

// Describe returns the columns of a written query without running it.
func (c *Conn) Describe(ctx context.Context, sql pgsql.Text) (columns []Column, err error) {
	defer c.endWritten(ctx)

	if _, err := c.conn.Exec(ctx, beginWritten); err != nil {
		return nil, err
	}

	statement, err := c.conn.PgConn().Prepare(ctx, "", string(sql), nil)
	if err != nil {
		return nil, err
	}

	for _, field := range statement.Fields {
		column := Column{Name: field.Name}
		if t, ok := c.conn.TypeMap().TypeForOID(field.DataTypeOID); ok {
			column.Type = t.Name
		}
		columns = append(columns, column)
	}

	return columns, nil
}

func (c *Conn) endWritten(ctx context.Context) {
	if _, err := c.conn.Exec(ctx, "ROLLBACK"); err != nil {
		c.Close()
	}
}

// Table is a table that a query has read.
type Table struct {
	OID                       uint32
	IsForeign, IsMaterialized bool
}

// lockedTablesSQL lists the tables, foreign tables and materialized views that the session has locked, apart from the
// catalogs.
const lockedTablesSQL = `SELECT oid, relkind = 'f', relkind = 'm' FROM pg_class
WHERE relkind IN ('r', 'f', 'm') AND relnamespace <> 'pg_catalog'::regnamespace
AND oid IN (SELECT relation FROM pg_locks WHERE pid = pg_backend_pid())`

// TablesRead runs a written query in PostgreSQL, and discards its result. It returns the tables that the query has
// locked, including those behind a view, a function or a partitioned table.
func (c *Conn) TablesRead(ctx context.Context, sql pgsql.Text) (tables []Table, err error) {
	defer c.endWritten(ctx)

	// A parallel worker would release the locks of a function when it exits.
	if _, err := c.conn.Exec(ctx, beginWritten+"; SET LOCAL max_parallel_workers_per_gather = 0"); err != nil {
		return nil, err
	}
	if _, err := c.conn.PgConn().ExecParams(ctx, string(sql), nil, nil, nil, nil).Close(); err != nil {
		return nil, err
	}
	if _, err := c.conn.Exec(ctx, string(localSettings(readLockTimeout))); err != nil {
		return nil, err
	}

	var t Table
	rows, err := c.conn.Query(ctx, lockedTablesSQL)
	err = each(rows, err, []any{&t.OID, &t.IsForeign, &t.IsMaterialized}, func() { tables = append(tables, t) })
	return tables, err
}

// Stream is the result of a written query, which is read one row at a time.
type Stream struct {
	conn     *Conn
	ctx      context.Context
	cancel   context.CancelFunc
	result   *pgconn.ResultReader
	finished bool
}

// Stream runs a written query in a READ ONLY transaction. The connection is busy until the caller closes the result.
func (c *Conn) Stream(ctx context.Context, sql pgsql.Text) (*Stream, error) {
	if _, err := c.conn.Exec(ctx, beginWritten); err != nil {
		c.endWritten(ctx)
		return nil, err
	}

	s := &Stream{conn: c}
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.result = c.conn.PgConn().ExecParams(s.ctx, string(sql), nil, nil, nil, []int16{pgtype.BinaryFormatCode})
	return s, nil
}

// Next returns the values of the next row in binary format, which are valid until the next call. A nil value is NULL.
// After the last row, Next returns no values.
func (s *Stream) Next() ([][]byte, error) {
	if !s.finished && s.result.NextRow() {
		return s.result.Values(), nil
	}
	s.finished = true
	_, err := s.result.Close()
	return nil, cmp.Or(s.ctx.Err(), err)
}

// Close ends the transaction. If rows remain, it closes the connection instead of reading them.
func (s *Stream) Close() {
	if s.finished {
		s.conn.endWritten(s.ctx)
	}

	s.cancel()
	if !s.finished {
		_, _ = s.result.Close() // The cancellation is the expected error.
		s.conn.Close()
	}
}

// UseNamed permits statements on a relation until tx ends, without checking which code they can run. It is only for a
// relation in seqd that the user of the command has named.
func (tx Tx) UseNamed(schema, name string) {
	*tx.guarded = append(*tx.guarded, pgsql.Name(schema, name).String())
}
