package options

import (
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/tooltest"
)

// TestOptionKeysStopsFastPaths repeats each call until the server answers it on a fast path, and then sets the option.
func TestOptionKeysStopsFastPaths(t *testing.T) {
	db := newDatabase(t, "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s CACHE 1000 WITH (order = node)")
	for node := range nodes {
		s := db.on(node)
		for _, call := range []string{"SELECT nextval('s')", "SELECT nextval('s', 'k')"} {
			for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeSimpleProtocol} {
				db.Exec("ALTER SEQUENCE s RESET (keys)")
				for range 5 {
					s.Exec(call, mode)
				}

				db.Exec("ALTER SEQUENCE s SET (keys = gapless)")
				if err := s.TryExec(call, mode); sqltest.Code(err) != "22023" {
					t.Errorf("node %d, %s in mode %s: got %v, want 22023", node, call, mode, err)
				}
			}
		}
	}
}

// TestOptionKeysStopsWaitingCalls checks the calls that were admitted before the option was committed.
// Calls with a key do not wait for ALTER SEQUENCE.
func TestOptionKeysStopsWaitingCalls(t *testing.T) {
	db := newDatabase(t, "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s")
	for node := range nodes {
		for _, call := range []string{"nextval('s')", "seqd.nextval_range('s', 2)"} {
			s := db.on(node)
			db.Exec("ALTER SEQUENCE s RESET (keys)")
			db.Exec("BEGIN; ALTER SEQUENCE s SET (keys = gapless)")

			result := make(chan error, 1)
			go func() { result <- s.TryExec("SELECT " + call) }()
			watcher := db.on(node)
			sqltest.Eventually(t, call+" waits", func() bool {
				return sqltest.Value[bool](watcher.Conn,
					"SELECT count(*) > 0 FROM pg_locks WHERE pid = $1 AND NOT granted", s.PgConn().PID())
			})

			db.Exec("COMMIT")
			if err := <-result; sqltest.Code(err) != "22023" {
				t.Errorf("node %d, %s: got %v, want 22023", node, call, err)
			}
		}
	}
}

func TestOptionKeysSurvivesCopies(t *testing.T) {
	pgserver.Require(t)
	db := newDatabase(t, `CREATE EXTENSION seqd_keys; CREATE SEQUENCE tickets; CREATE SEQUENCE invoices WITH (keys = gapless)`)
	db.script(`SELECT nextval('tickets'), nextval('tickets', 'k'), nextval('invoices', 'k', 'first')
		ALTER SEQUENCE tickets SET (keys = counters)`)

	const check = `LABELOF invoices => keys=gapless retain=forever
		LABELOF tickets => keys=counters
		SELECT nextval('tickets') => 22023
		SELECT nextval('invoices', 'k') => 22023
		SELECT nextval('invoices', 'k', 'first'), nextval('invoices', 'k', 'second'), nextval('tickets', 'k') => 1 2 2`

	dump := filepath.Join(t.TempDir(), "dump")
	_, err := pgserver.Run(t, "", "pg_dump", "-Fc", "-f", dump, db.dsn(1))
	must.OK(t, err)
	restored := newDatabase(t, "")
	_, err = pgserver.Run(t, "", "pg_restore", "--exit-on-error", "-d", restored.dsn(1), dump)
	must.OK(t, err)
	restored.script(check)

	source := newDatabase(t, "CREATE SEQUENCE tickets; CREATE SEQUENCE invoices; SELECT setval('tickets', 50), setval('invoices', 60)")
	tooltest.Seqd(t, 0, "sync", "--from", source.dsn(0), "--to", restored.dsn(0))
	restored.script(`SELECT last_value >= 60 FROM invoices => t
		LABELOF invoices => keys=gapless retain=forever`)

	bare := newDatabase(t, "CREATE EXTENSION seqd_keys; CREATE SEQUENCE invoices; CREATE SEQUENCE tickets WITH (keys = gapless)")
	sync := []string{"sync", "--from", db.dsn(0), "--to", bare.dsn(1)}
	tooltest.WantLine(t, tooltest.Seqd(t, 1, append(sync, "--check", "--only", "invoices")...), "behind", "keys = 'gapless'")
	tooltest.WantLine(t, tooltest.Seqd(t, 1, sync...), "failed", "tickets", "keys=counters")
	bare.script(`SELECT last_value FROM sequence_keys WHERE sequence = 'tickets'::regclass => 1
		ALTER SEQUENCE tickets RESET (keys, retain)
		ALTER SEQUENCE invoices RESET (keys), SET (retain = 2h)`)
	db.Exec("ALTER SEQUENCE tickets SET (retain = 1min)") // The target keeps its longer default.
	tooltest.Seqd(t, 0, sync...)
	tooltest.Seqd(t, 0, append(sync, "--check")...)
	bare.script(check)

	template := newDatabase(t, "CREATE EXTENSION seqd_keys; CREATE SEQUENCE invoices WITH (keys = gapless)")
	template.Close()
	newDatabaseFrom(t, template.name, "").script("SELECT nextval('invoices', 'k') => 22023")
}

// TestDoctorIgnoresTheOrdinaryCounter checks for a false alarm: the stored numbers come from a key.
func TestDoctorIgnoresTheOrdinaryCounter(t *testing.T) {
	db := newDatabase(t, `CREATE EXTENSION seqd_keys; CREATE TABLE t (n bigint PRIMARY KEY);
		CREATE SEQUENCE s OWNED BY t.n WITH (keys = counters)`)
	db.Exec("INSERT INTO t SELECT nextval('s', 'k') FROM generate_series(1, 5)")
	tooltest.Seqd(t, 0, "doctor", db.dsn(0))
}
