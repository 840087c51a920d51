package detach

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"seqd/cmd/seqd/tools/pgclient"
	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// identity identifies a database on a running server. It consists of the server's start time, the database's OID and
// the system identifier, separated by slashes. A physical copy differs from its original only in the start time, and so
// does a restarted server.
type identity string

// identitySQL is an SQL expression for the identity of the current database.
const identitySQL = `(SELECT concat_ws('/', extract(epoch FROM pg_postmaster_start_time()),
  (SELECT oid FROM pg_database WHERE datname = current_database()), system_identifier) FROM pg_control_system())`

// lineage returns the part of the identity that restarts and physical copies preserve.
func (id identity) lineage() string {
	_, rest, _ := strings.Cut(string(id), "/")
	return rest
}

// started returns the server's start time, or the Unix epoch if the identity is malformed.
func (id identity) started() time.Time {
	text, _, _ := strings.Cut(string(id), "/")
	seconds, _ := strconv.ParseFloat(text, 64)
	return time.UnixMicro(int64(seconds * 1e6))
}

// database is the database to detach.
type database struct {
	*pginspect.Database
	conn     *pgclient.Conn
	identity identity
}

// openDatabase connects to a database and reads its catalog.
func openDatabase(ctx context.Context, dsn string) (*database, error) {
	conn, err := pgclient.Connect(ctx, dsn)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()

	db := &database{conn: conn}
	if err := db.read(ctx); err != nil {
		defer conn.Close()
		return nil, fmt.Errorf("%s: %s", pgclient.Where(conn), pgclient.Reason(err))
	}

	return db, nil
}

// read fails if seqd feed is connected, because that process would assign new blocks after its next restart. It cannot
// detect a connection through a pooler.
func (db *database) read(ctx context.Context) error {
	var standby, feeding bool
	err := db.conn.QueryRow(ctx, "SELECT pg_is_in_recovery(), "+identitySQL+
		", EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'seqd feed')").
		Scan(&standby, &db.identity, &feeding)
	switch {
	case err != nil:
		return err
	case standby:
		return errors.New("the server is a read-only standby; connect to the primary")
	case feeding:
		return errors.New("seqd feed is running on this database; stop it first")
	}

	db.Database, err = pginspect.Read(ctx, db.conn)
	return err
}

// errChanged means that a sequence was altered, renamed or dropped after it was read.
var errChanged = errors.New("the sequence was changed concurrently; run the command again")

// alter locks the sequence against nextval and DDL, reads its position again, and runs the statements that sql returns.
// It waits a second for the lock. It returns errChanged if the sequence or the server has changed since it was read.
func (m *member) alter(ctx context.Context, sql func() pgsql.Text) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	return m.db.conn.Transact(ctx, time.Second, func(tx pgclient.Tx) error {
		// LOCK does not accept sequences, so use ALTER SEQUENCE to take the lock. A fed sequence must not cycle.
		err := tx.DDL(ctx, "ALTER SEQUENCE "+m.s.SQL()+" NO CYCLE")
		if pgclient.HasCode(err, "42P01", "3F000") { // undefined_table, invalid_schema_name
			return errChanged
		} else if err != nil {
			return err
		}

		now := *m.s
		var server identity
		err = tx.QueryRow(ctx, `
SELECT seqrelid, seqmin, seqmax, seqincrement, coalesce(obj_description(seqrelid, 'pg_class'), ''), last_value, is_called, `+identitySQL+`
FROM pg_sequence, `+m.s.SQL()+` WHERE seqrelid = `+m.s.Literal()+`::regclass`).
			Scan(&now.OID, &now.Min, &now.Max, &now.Increment, &now.Comment, &now.Last, &now.Called, &server)
		if err != nil {
			return err
		}
		if s := m.s; server != m.db.identity || now.OID != s.OID || now.Min != s.Min || now.Max != s.Max ||
			now.Increment != s.Increment || now.Comment != s.Comment {
			return errChanged
		}

		m.s = &now
		return tx.DDL(ctx, sql())
	})
}

// oldestBlocker returns the age of the oldest transaction that has locked the sequence, and an error that describes it.
func (m *member) oldestBlocker(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	all, err := m.db.conn.Blockers(ctx)
	if err != nil || len(all[m.s.OID]) == 0 {
		return 0, errors.New("the sequence is locked by other transactions")
	}

	oldest := all[m.s.OID][0]
	return oldest.Age, fmt.Errorf("the sequence is locked by %s", oldest)
}
