package feed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
)

// target is a database whose sequences receive blocks of values.
type target struct {
	dsn   string
	label string // Result of pgclient.Label, if metrics are served.
	// running is true if the connections identify themselves as those of a feeder that keeps polling.
	running bool

	mu   sync.Mutex
	idle *pgclient.Conn // A connection that nothing uses at present, or nil.
	// blockerSeen holds the time at which each blocking transaction was first seen. It is used to estimate the
	// transaction's age, which PostgreSQL hides from other roles.
	blockerSeen map[string]time.Time

	// The remaining fields belong to the polling goroutine.
	name     string        // Display name. It is "--to number N" until the first connection succeeds.
	reading  *reading      // The reading in progress, or nil.
	readTime time.Duration // How long the last successful reading took.
	latest   *database     // The result of the last reading; nil if it failed or the next one is overdue.
	fresh    bool          // Whether no poll has acted on latest yet.
	err      error         // Why latest is nil, unless the first reading is still in progress.
	// alive is canceled when the database stops responding, which ends the admission's wait for it.
	alive     context.Context
	giveUp    context.CancelFunc
	histories map[uint32]*history // By sequence OID.
	task      *task               // The running task that replaces the blocks of this database, or nil.
}

// readTimeout limits the time for reading one database.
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

// connect opens a connection. In a running feeder, it sets application_name to runningName. It skips that step behind a
// connection pooler, because the pooled server connection would keep the name after seqd feed has exited.
func (t *target) connect(ctx context.Context) (*pgclient.Conn, error) {
	conn, err := pgclient.Connect(ctx, t.dsn)
	if err != nil || !t.running {
		return conn, err
	}

	direct, err := conn.IsDirect(ctx)
	if err == nil && !direct {
		return conn, nil
	}

	conn.Close()
	if err != nil {
		return nil, err
	}

	return pgclient.ConnectAs(ctx, t.dsn, runningName)
}

// use calls f with a connection that nothing else uses meanwhile. It is safe for concurrent use.
func (t *target) use(ctx context.Context, f func(*pgclient.Conn) error) (err error) {
	t.mu.Lock()
	conn := t.idle
	t.idle = nil
	t.mu.Unlock()

	if conn == nil {
		if conn, err = t.connect(ctx); err != nil {
			return err
		}
	}

	err = f(conn)

	t.mu.Lock()
	if t.idle == nil && !conn.IsClosed() {
		t.idle = conn
		conn = nil
	}
	t.mu.Unlock()

	if conn != nil {
		conn.Close()
	}

	return err
}

// close closes the idle connection. It must not be called while the target is in use.
func (t *target) close() {
	if t.idle != nil {
		t.idle.Close()
	}
}

// read returns the current state of the database's sequences. The argument "before" is an earlier result or nil.
func (t *target) read(ctx context.Context, before *database) (*database, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	db := &database{target: t}
	return db, t.use(ctx, func(conn *pgclient.Conn) error {
		db.name = pgclient.Where(conn)
		if err := db.readSequences(ctx, conn); err != nil {
			return fmt.Errorf("%s: %s", db.name, pgclient.Reason(err))
		}
		if before != nil {
			db.layout = before.layout
		}
		if err := db.readLayout(ctx, conn); err != nil { // The sequences must get their blocks even so.
			db.unchecked = fmt.Errorf("cannot check which columns use the sequence: %s", pgclient.Reason(err))
		}

		return nil
	})
}

func (db *database) readSequences(ctx context.Context, conn *pgclient.Conn) error {
	var standby bool

	// The identity is read in every poll, because the server behind a pooler can change without a new connection.
	err := conn.QueryRow(ctx, "SELECT pg_is_in_recovery(), current_setting('max_connections')::int8, "+identityQuery+
		", EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'pg_dump')").
		Scan(&standby, &db.connections, &db.server, &db.dumping)
	if err != nil {
		return err
	}
	if standby {
		conn.Close() // The next connection may reach another host in the connection string.
		return errors.New("the server is a read-only standby; connect to the primary")
	}

	read, err := pginspect.ReadSequences(ctx, conn)
	if err != nil {
		return err
	}

	db.sequences = read.Sequences
	db.readAt = time.Now()
	db.fed = slices.ContainsFunc(db.sequences, func(s *pginspect.Sequence) bool { return s.Note != nil })
	return nil
}

// layout says which columns take their values from each sequence of a database.
type layout struct {
	version  string              // The result of layoutVersion before the rest was read.
	columns  map[uint32][]string // Quoted, qualified column names, by sequence OID.
	identity map[uint32]bool     // OIDs of the sequences of identity columns.
}

// layoutVersion is a query whose result changes with every DDL statement that can change a layout. It ignores
// temporary tables, and the changes that seqd feed makes. Roles are included because they decide which columns count.
const layoutVersion = `
WITH relations AS (SELECT oid, relname, relnamespace, relowner, relacl, relispartition FROM pg_class
  WHERE relkind IN ('S', 'r', 'p', 'f') AND relpersistence <> 't' AND oid >= 16384)
SELECT concat_ws(' ', ` + identityQuery + `, count(*), sum(hashtext(item))) FROM (
  SELECT concat_ws(' ', oid, relname, relnamespace, relowner, relacl, relispartition) FROM relations
  UNION ALL SELECT xmin::text FROM pg_attribute WHERE attnum > 0 AND attrelid IN (SELECT oid FROM relations)
  UNION ALL SELECT xmin::text FROM pg_attrdef WHERE adrelid IN (SELECT oid FROM relations)
  UNION ALL SELECT xmin::text FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid IN (SELECT oid FROM relations)
  UNION ALL SELECT xmin::text FROM pg_namespace WHERE nspname !~ '^pg_'
  UNION ALL SELECT xmin::text FROM pg_proc WHERE oid >= 16384
  UNION ALL SELECT xmin::text FROM pg_type WHERE typtype = 'd'
  UNION ALL SELECT xmin::text FROM pg_auth_members) AS catalog (item)`

// readLayout updates db.layout. It reads the full catalog, which is expensive, only after a change.
func (db *database) readLayout(ctx context.Context, conn *pgclient.Conn) error {
	l := layout{columns: map[uint32][]string{}, identity: map[uint32]bool{}}
	if err := conn.QueryRow(ctx, layoutVersion).Scan(&l.version); err != nil || l.version == db.version {
		return err
	}

	full, err := pginspect.Read(ctx, conn)
	if err != nil {
		return err
	}

	for _, s := range full.Sequences {
		for _, c := range s.Columns {
			l.identity[s.OID] = l.identity[s.OID] || c.Identity
			if !c.Untrusted && (c.UsesSequence() || c.HoldsValues()) {
				l.columns[s.OID] = append(l.columns[s.OID], c.String())
			}
		}
	}

	db.layout = l
	return nil
}

// remember updates the histories of the sequences from a reading.
func (t *target) remember(db *database) {
	histories := make(map[uint32]*history, len(db.sequences))
	for _, s := range db.sequences {
		h := t.histories[s.OID]
		if h == nil {
			h = &history{}
		}
		if s.Read {
			h.observe(db.readAt, s)
		}
		histories[s.OID] = h
	}

	t.histories = histories
}

// readBlockers returns, by sequence OID, the transactions that would block ALTER SEQUENCE. The Age of each one is
// at least the time since this feeder first saw it. After an error, the result is empty. The caller's lock timeout
// still limits the wait in that case.
func (db *database) readBlockers(ctx context.Context) (all map[uint32][]pgclient.Blocker) {
	ctx, cancel := db.whileAlive(ctx, readTimeout)
	defer cancel()

	t := db.target
	_ = t.use(ctx, func(conn *pgclient.Conn) (err error) {
		all, err = conn.Blockers(ctx)
		return err
	})

	t.mu.Lock()
	defer t.mu.Unlock()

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
func (m *member) lock(ctx context.Context, tx pgclient.Tx) error {
	// LOCK does not accept sequences, so use ALTER SEQUENCE to take the lock. NO CYCLE changes nothing, because
	// seqd feed manages only sequences that do not cycle.
	if err := tx.DDL(ctx, "ALTER SEQUENCE "+m.s.SQL()+" NO CYCLE"); err != nil {
		if isUndefined(err) {
			return errChanged
		}
		return err
	}

	now := *m.s
	server := ""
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
func isUndefined(err error) bool { return pgclient.HasCode(err, "42P01", "3F000") }
