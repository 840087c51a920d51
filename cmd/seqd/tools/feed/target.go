package feed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/seqd/tools/pginspect"
)

// target is a database whose sequences receive blocks of values. Background jobs read only its field dsn. All other
// fields belong to the polling goroutine.
type target struct {
	dsn       string
	name      string // Display name. It is "--to number N" until the first connection succeeds.
	conn      *pginspect.Conn
	err       error               // Why the last poll could not read the database.
	histories map[uint32]*history // By sequence OID.
	// blockerSeen holds the time at which each blocking transaction was first seen. It is used to estimate the
	// transaction's age, which PostgreSQL hides from other roles.
	blockerSeen map[string]time.Time
}

// readTimeout limits the time for reading one server. Without it, one hung server would keep the other databases
// from getting values.
const readTimeout = time.Minute

// identityQuery is an SQL expression whose value identifies a running server and a database.
//
// A copy of a database inherits the original's blocks of values, and must not keep using them. Copies include
// clones, restored backups or dumps, and promoted standbys. A restarted server cannot be distinguished from a
// clone, so it also gets new blocks. The expression does not use the network address, because a server can have
// several.
const identityQuery = `(SELECT concat_ws('/', extract(epoch FROM pg_postmaster_start_time()),
  (SELECT oid FROM pg_database WHERE datname = current_database()), system_identifier) FROM pg_control_system())`

// runningName is the application_name of a feeder that keeps polling. seqd return looks for it.
const runningName = "seqd feed"

// connect opens a connection if there is none. If "running" is true, it sets application_name to runningName. It
// skips that step behind a connection pooler, because the pooled server connection would keep the name after seqd
// feed has exited.
func (t *target) connect(ctx context.Context, running bool) (err error) {
	if t.conn != nil && !t.conn.IsClosed() {
		return nil
	}
	if t.conn, err = pginspect.Connect(ctx, t.dsn); err != nil {
		return err
	}
	t.name = pginspect.Where(t.conn)
	if !running {
		return nil
	}
	if direct, err := t.conn.IsDirect(ctx); err != nil || !direct {
		return err
	}
	t.conn.Close()
	t.conn, err = pginspect.ConnectAs(ctx, t.dsn, runningName)
	return err
}

func (t *target) close() {
	if t.conn != nil {
		t.conn.Close()
	}
}

// read returns the current state of the database's sequences, and updates their usage rates.
func (t *target) read(ctx context.Context, running bool) (*database, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if err := t.connect(ctx, running); err != nil {
		return nil, err
	}
	db, err := t.readCatalog(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", t.name, pginspect.Reason(err))
	}
	histories := make(map[uint32]*history, len(db.sequences))
	for _, s := range db.sequences {
		h := t.histories[s.OID]
		if h == nil {
			h = &history{}
		}
		if s.Read {
			h.rate.measure(time.Now(), s)
		}
		histories[s.OID] = h
	}
	t.histories = histories
	return db, nil
}

func (t *target) readCatalog(ctx context.Context) (*database, error) {
	db := &database{target: t, name: t.name}
	var standby bool
	// The identity is read in every poll, because the server behind a pooler can change without a new connection.
	err := t.conn.QueryRow(ctx, "SELECT pg_is_in_recovery(), "+identityQuery+
		", EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'pg_dump')").
		Scan(&standby, &db.server, &db.dumping)
	if err != nil {
		return nil, err
	}
	if standby {
		t.conn.Close() // The next connection may reach another host in the connection string.
		return nil, errors.New("the server is a read-only standby; connect to the primary")
	}
	read, err := pginspect.ReadSequences(ctx, t.conn)
	if err != nil {
		return nil, err
	}
	db.sequences = read.Sequences
	db.fed = slices.ContainsFunc(db.sequences, func(s *pginspect.Sequence) bool { return s.Note != nil })
	if !slices.ContainsFunc(db.sequences, func(s *pginspect.Sequence) bool { return s.Note == nil }) {
		return db, nil
	}
	rows, err := t.conn.Query(ctx, `SELECT s.seqrelid FROM pg_sequence s JOIN pg_depend d
  ON d.classid = 'pg_class'::regclass AND d.objid = s.seqrelid AND d.deptype = 'i'`)
	if err != nil {
		return nil, err
	}
	var oid uint32
	db.identity = map[uint32]bool{}
	_, err = pgx.ForEachRow(rows, []any{&oid}, func() error { db.identity[oid] = true; return nil })
	return db, err
}

// readBlockers returns, by sequence OID, the transactions that would block ALTER SEQUENCE. The Age of each one is
// at least the time since this feeder first saw it. After an error, the result is empty. The caller's lock timeout
// still limits the wait in that case.
func (t *target) readBlockers(ctx context.Context) map[uint32][]pginspect.Blocker {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	all, _ := t.conn.Blockers(ctx)
	seen := map[string]time.Time{}
	for _, blockers := range all {
		for i, b := range blockers {
			first, ok := t.blockerSeen[b.Transaction]
			if !ok {
				first = time.Now()
			}
			seen[b.Transaction] = first
			blockers[i].Age = max(b.Age, time.Since(first))
		}
	}
	t.blockerSeen = seen
	return all
}

// errChanged means that a sequence was altered, renamed or dropped after it was read. The next poll tries again.
var errChanged = errors.New("the sequence was changed concurrently")

// lock locks the sequence against nextval and DDL until tx ends, and reads its position again. It returns
// errChanged if the sequence or the server has changed since the poll read it. Another feeder, a migration or a
// failover can cause that.
func (m *member) lock(ctx context.Context, tx pginspect.Tx) error {
	// LOCK does not accept sequences, so use ALTER SEQUENCE to take the lock. NO CYCLE changes nothing, because
	// seqd feed manages only sequences that do not cycle.
	if err := tx.DDL(ctx, "ALTER SEQUENCE "+m.s.SQL()+" NO CYCLE"); err != nil {
		if isUndefined(err) {
			return errChanged
		}
		return err
	}
	now, server := *m.s, ""
	err := tx.QueryRow(ctx, `
SELECT seqrelid, seqmin, seqmax, seqincrement, coalesce(obj_description(seqrelid, 'pg_class'), ''), last_value, is_called, `+identityQuery+`
FROM pg_sequence, `+m.s.SQL()+` WHERE seqrelid = `+m.s.Literal()+`::regclass`).
		Scan(&now.OID, &now.Min, &now.Max, &now.Increment, &now.Comment, &now.Last, &now.Called, &server)
	if err != nil {
		return err
	}
	if s := m.s; server != m.db.server || now.OID != s.OID || now.Min != s.Min || now.Max != s.Max ||
		now.Increment != s.Increment || now.Comment != s.Comment {
		return errChanged
	}
	m.s = &now
	return nil
}

// isUndefined reports whether err is 42P01 (undefined_table) or 3F000 (invalid_schema_name).
func isUndefined(err error) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && (pg.Code == "42P01" || pg.Code == "3F000")
}
