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

// pollInterval is the pause between two queries that wait for PostgreSQL.
const pollInterval = 50 * time.Millisecond

// awaitWriters waits for the transactions that are changing the job's tables, because a query cannot see their IDs. It
// warns about one that stays open, and returns its description, or "". Later transactions do not count, so a busy table
// causes no delay.
func (e *evidence) awaitWriters(ctx context.Context) (open string) {
	tables := map[string][]uint32{}
	for _, c := range e.columns {
		tables[c.query.database] = append(tables[c.query.database], c.oid)
	}

	for database, oids := range tables {
		e.look(ctx, database, func(s *source) error {
			left, err := s.awaitWriters(ctx, oids, e.run.Waits.Commit)
			if len(left) > 0 {
				open = fmt.Sprintf("%s in database %s", left[0], pgsql.Printable(database))
				e.warn("%s is still open, and the queries cannot see its IDs. If they did not come from seqd, run the command again when it has ended",
					open)
			}
			return err
		})
	}

	return open
}

// writer is a transaction that has changed a table.
type writer struct {
	id    string // its virtual transaction ID
	pid   int64  // 0 for a prepared transaction
	table string
}

func (w writer) String() string {
	if w.pid == 0 {
		return "a prepared transaction on " + pgsql.Printable(w.table)
	}
	return fmt.Sprintf("the transaction of process %d on %s", w.pid, pgsql.Printable(w.table))
}

// awaitWriters waits up to limit for the transactions that are changing some tables, and returns those that are still
// open. It does not wait for the same transaction twice.
func (s *source) awaitWriters(ctx context.Context, tables []uint32, limit time.Duration) ([]writer, error) {
	deadline := time.Now().Add(limit)
	isNew := func(w writer) bool { return !s.openWriters[w.id] }

	left, err := s.writers(ctx, tables)
	for err == nil && slices.ContainsFunc(left, isNew) && time.Now().Before(deadline) {
		if err := sleep(ctx, pollInterval); err != nil {
			return nil, err
		}

		var now []writer
		now, err = s.writers(ctx, tables)
		left = slices.DeleteFunc(left, func(w writer) bool { return !slices.Contains(now, w) })
	}

	for _, w := range left {
		s.openWriters[w.id] = true
	}

	return left, err
}

// writers lists the open transactions on some tables. Unlike pg_stat_activity, pg_locks shows them to every role.
func (s *source) writers(ctx context.Context, tables []uint32) (all []writer, err error) {
	const sql = `SELECT virtualtransaction, coalesce(pid, 0), relation::regclass::text FROM pg_locks
WHERE locktype = 'relation' AND mode = 'RowExclusiveLock' AND relation = ANY ($1::oid[])
AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) ORDER BY 2, 3`

	var w writer
	err = s.conn.Each(ctx, sql, []any{&w.id, &w.pid, &w.table}, func() { all = append(all, w) }, tables)
	return all, err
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
