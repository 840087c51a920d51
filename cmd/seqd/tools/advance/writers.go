package advance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pgsql"
)

// A query cannot see the IDs of an open transaction. Such a transaction counts if it has changed a table that the query
// locks. The plan of the query would not do, because it hides the tables of a function.

// pollInterval is the pause between two queries that wait for PostgreSQL.
const pollInterval = 50 * time.Millisecond

// footprint is what the queries of a job read in one database.
type footprint struct {
	tables  map[uint32]bool
	unknown bool // whether a query has failed, so that any table can belong to it
	// remote is a query that reads a foreign table, or no table at all, as with dblink. It is nil if there is none.
	remote *query
	// stale is a query that reads a materialized view about which warnAboutColumn has not warned, or nil.
	stale *query
}

func (f *footprint) includes(w writer) bool { return f.unknown || f.tables[w.oid] }

// footprint returns the footprint of the job's queries in a database. The first call runs them.
func (e *evidence) footprint(ctx context.Context, database string, s *source) *footprint {
	if f := e.footprints[database]; f != nil {
		return f
	}

	f := &footprint{tables: map[uint32]bool{}}
	e.footprints[database] = f

	var names []pgsql.Text
	for i := range e.width - 1 {
		names = append(names, pgsql.Format("k%d", i))
	}
	columns := pgsql.Join(append(names, "v"), ", ")

	for _, q := range e.queries {
		if q.database != database {
			continue
		}

		tables, err := s.conn.TablesRead(ctx, pgsql.Format("SELECT pg_catalog.max(v) FROM (%s) q (%s)", q.sql, columns))
		if err != nil {
			f.unknown = true
			break
		}

		selectsWithoutTable := len(tables) == 0 && selectList.MatchString(q.sql.String())
		if selectsWithoutTable {
			f.remote = &q
		}

		for _, t := range tables {
			f.tables[t.OID] = true
			if t.IsForeign {
				f.remote = &q
			}
			if t.IsMaterialized && !e.hasColumnOf(database, t.OID) {
				f.stale = &q
			}
		}
	}

	return f
}

// hasColumnOf reports whether the result of a query has been traced to a column of the given relation.
func (e *evidence) hasColumnOf(database string, relation uint32) bool {
	return slices.ContainsFunc(e.columns, func(c *column) bool {
		return c.query.database == database && c.oid == relation
	})
}

// eachPostgres visits the databases of the job's queries, unless they are in seqd.
func (e *evidence) eachPostgres(ctx context.Context, visit func(database string, s *source)) {
	visited := map[string]bool{}
	for _, q := range e.queries {
		_, err := e.run.source(ctx, q.database) // The job's own queries report a failed connection.
		s := e.run.sources[q.database]
		isPostgres := err == nil && !s.isSeqd
		if isPostgres && !visited[q.database] {
			visited[q.database] = true
			visit(q.database, s)
		}
	}
}

// awaitWriters waits for the transactions that are changing the job's tables. It warns about one that stays open, and
// returns it, or nil. Later transactions do not count, so a busy table causes no delay.
func (e *evidence) awaitWriters(ctx context.Context) (open *openWriter) {
	e.eachPostgres(ctx, func(database string, s *source) {
		left, err := s.writers(ctx)
		if len(left) > 0 { // Otherwise the footprint is not needed.
			left, err = s.awaitWriters(ctx, e.footprint(ctx, database, s), e.run.Waits.Commit)
		}

		if err != nil && ctx.Err() == nil {
			e.doubt("cannot look for open transactions in database %s, whose IDs the queries would miss: %s",
				pgsql.Printable(database), explain(err))
		}

		if len(left) > 0 {
			open = &openWriter{left[0], database}
			e.doubt("%s is still open, and the queries cannot see its IDs. If they came from an old cluster or another generator, seqd can return them again. "+
				"In that case, run the command again when it has ended, before the applications start", open)
		}
	})

	return open
}

// warnAboutHiddenNumbers warns if a document could have an assigned number that neither the queries nor the locks show.
func (e *evidence) warnAboutHiddenNumbers(ctx context.Context) {
	e.eachPostgres(ctx, func(database string, s *source) {
		f := e.footprint(ctx, database, s)
		if q := f.stale; q != nil {
			e.doubt("the query on line %d reads a materialized view, which may lack a document that has an assigned number. "+
				"Read its tables instead, and run the command again before the applications start", q.line)
		}

		if q := f.remote; q != nil {
			e.doubt("the query on line %d seems to read another database, where an open transaction could be storing an assigned number. "+
				"Query that database directly, or check that it has no open transactions, before the applications start", q.line)
		}
	})
}

// writer is a transaction that has changed a table.
type writer struct {
	id    string // its virtual transaction ID, which PREPARE TRANSACTION keeps
	pid   int64  // 0 for a prepared transaction
	oid   uint32 // of the table
	table string
}

// openWriter is a writer that has outlasted the wait for it.
type openWriter struct {
	writer
	database string // as the file names it
}

func (w *openWriter) String() string {
	place := pgsql.Printable(w.table + " in database " + w.database)
	if w.pid == 0 {
		return "a prepared transaction on " + place
	}
	return fmt.Sprintf("the transaction of process %d on %s", w.pid, place)
}

// howToEnd returns a sentence, without its period, that says how to end the transaction.
func (w *openWriter) howToEnd() string {
	if w.pid == 0 {
		return "Find it in pg_prepared_xacts, and end it with COMMIT PREPARED or ROLLBACK PREPARED, as its coordinator would"
	}
	return fmt.Sprintf("Stop its application, or roll it back with SELECT pg_terminate_backend(%d)", w.pid)
}

// awaitWriters waits up to limit for the transactions that are changing a footprint. It returns those that it has not
// seen end, even after an error. It does not wait for the same transaction twice.
func (s *source) awaitWriters(ctx context.Context, f *footprint, limit time.Duration) ([]writer, error) {
	left, err := s.writers(ctx)
	if err != nil {
		return nil, err
	}

	left = slices.DeleteFunc(left, func(w writer) bool { return !f.includes(w) })
	awaited := map[string]bool{}
	for _, w := range left {
		awaited[w.id] = true
	}

	deadline := time.Now().Add(limit)
	isNew := func(w writer) bool { return !s.openWriters[w.id] }
	isUnrelated := func(w writer) bool { return !awaited[w.id] || !f.includes(w) }

	for slices.ContainsFunc(left, isNew) && time.Now().Before(deadline) {
		if err := sleep(ctx, pollInterval); err != nil {
			return nil, err
		}

		now, err := s.writers(ctx)
		if err != nil {
			return left, err
		}

		left = slices.DeleteFunc(now, isUnrelated)
	}

	for _, w := range left {
		s.openWriters[w.id] = true
	}

	return left, nil
}

// writers lists the open transactions on all tables. Unlike pg_stat_activity, pg_locks shows them to every role.
func (s *source) writers(ctx context.Context) (all []writer, err error) {
	const sql = `SELECT virtualtransaction, coalesce(pid, 0), relation, relation::regclass::text
FROM pg_locks JOIN pg_class ON oid = relation
WHERE locktype = 'relation' AND mode = 'RowExclusiveLock' AND relkind IN ('r', 'f')
AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) ORDER BY 2, 4`

	var w writer
	into := []any{&w.id, &w.pid, &w.oid, &w.table}
	if err := s.conn.Each(ctx, sql, into, func() { all = append(all, w) }); err != nil {
		return nil, err
	}

	return all, nil
}

// awaitReplay waits until a standby shows all that it has received so far, for as long as it makes progress.
func (r *run) awaitReplay(ctx context.Context, conn *pgclient.Conn) error {
	const positions = "SELECT coalesce(pg_last_wal_receive_lsn() - '0/0', 0)::int8, " +
		"coalesce(pg_last_wal_replay_lsn() - '0/0', 0)::int8,\n" +
		"  CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END"

	var goal, previous int64
	progressed := time.Now()
	for {
		var received, replayed int64
		var paused bool
		if err := conn.QueryRow(ctx, positions).Scan(&received, &replayed, &paused); err != nil {
			return err
		}

		if goal == 0 {
			goal = received
		}

		switch {
		case replayed >= goal:
			return nil
		case replayed > previous:
			previous = replayed
			progressed = time.Now()
		case paused || time.Since(progressed) > r.Waits.Timeout:
			return errors.New("the server is a standby that has not replayed all that it has received, so it may hide IDs. Connect to the primary")
		}

		if err := sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}
