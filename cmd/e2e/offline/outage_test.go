package offline

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// ledger records the values that each sequence has returned.
type ledger map[string]bool

func (l ledger) add(t *testing.T, sequence string, values ...int64) {
	t.Helper()

	for _, v := range values {
		key := fmt.Sprint(sequence, " ", v)
		if l[key] {
			t.Fatalf("duplicate value: %s", key)
		}
		l[key] = true
	}
}

// allocate calls nextval in many ways. It repeats each statement, so that the fast paths take over.
func (l ledger) allocate(c client) {
	c.t.Helper()

	for range 4 {
		for _, name := range []string{"plain", "cached", "shuffled"} {
			call := fmt.Sprintf("nextval('%s')", name)
			l.add(c.t, name, sqltest.Column[int64](c.Conn, "SELECT "+call)...)
			l.add(c.t, name, sqltest.Column[int64](c.Conn, "SELECT "+call, pgx.QueryExecModeSimpleProtocol)...)
			l.add(c.t, name, sqltest.Column[int64](c.Conn, "SELECT nextval($1)", name)...)
			l.add(c.t, name, sqltest.Column[int64](c.Conn, "SELECT "+call+" FROM generate_series(1, 3)")...)
			l.add(c.t, name, sqltest.Column[int64](c.Conn, "SELECT "+call+"::text::int8")...)
		}

		c.Exec("BEGIN")
		l.add(c.t, "plain", sqltest.Column[int64](c.Conn, "SELECT next_id()")...)
		sqltest.Column[int64](c.Conn, "SELECT currval('plain') + lastval()")
		c.Exec("COMMIT")

		batch := &pgx.Batch{}
		for range 5 {
			batch.Queue("SELECT nextval('plain')").QueryRow(func(r pgx.Row) (err error) {
				var v int64
				if err = r.Scan(&v); err == nil {
					l.add(c.t, "plain", v)
				}
				return err
			})
		}

		must.OK(c.t, c.SendBatch(c.t.Context(), batch).Close())
	}

	if len(c.notices) > 0 {
		c.t.Fatalf("unexpected notice: %+v", <-c.notices)
	}
}

func asApplication(config *pgx.ConnConfig) {
	config.User = "app"
	config.Password = "secret"
}

// checkOutage checks a node that has lost the other two, through a new connection.
func checkOutage(t *testing.T, dsn string, seen ledger) {
	t.Helper()

	probe := connect(t, dsn)
	sqltest.Eventually(t, "the node warns that it is not current", func() bool {
		probe.Exec("SELECT 'plain'::regclass")
		return len(probe.notices) > 0
	})

	app, err := dial(t, dsn, asApplication)
	must.OK(t, err)
	seen.allocate(app)
	app.Exec("DISCARD ALL")
	_, err = dial(t, dsn, asApplication)
	wantError(t, "login above the connection limit", err, "53300")
	app.Close()

	sqltest.Eventually(t, "the closed session has left", func() bool {
		return sqltest.Column[int64](probe.Conn, "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'")[0] == 0
	})

	probe.Exec("SET statement_timeout = 300")
	for _, sql := range []string{"SELECT nextval('strict')", "SELECT setval('plain', 1)"} {
		wantError(t, sql, probe.TryExec(sql), "57014")
	}

	sqltest.Eventually(t, "the short lease expires", func() bool {
		return probe.TryExec("SELECT nextval('short')") != nil
	})
	wantError(t, "nextval after the period", probe.TryExec("SELECT nextval('short')"), "57014")
}

func TestValuesWithoutAQuorum(t *testing.T) {
	t.Parallel()

	c := startCluster(t)
	seen := ledger{}
	leader, idle, other := c.roles()
	admin := connect(t, c.DSN(leader))

	admin.Exec(create("plain", "1h") + create("shuffled", "1h values=shuffled") + create("short", "2s") + `
		CREATE SEQUENCE cached CACHE 7;` + label("cached", "1h") + `
		CREATE SEQUENCE strict CACHE 100;
		CREATE FUNCTION next_id() RETURNS int8 LANGUAGE sql AS $$SELECT nextval('plain')$$;
		CREATE ROLE app LOGIN PASSWORD 'secret' CONNECTION LIMIT 1;
		GRANT ALL ON ALL SEQUENCES IN SCHEMA public TO app`)

	seen.allocate(admin)

	// All clients move to a follower that has never had a session.
	c.awaitLeases(idle)
	must.OK(t, c.Pause(leader))
	must.OK(t, c.Pause(other))
	checkOutage(t, c.DSN(idle), seen)
	must.OK(t, c.Resume(leader))
	must.OK(t, c.Resume(other))
	sqltest.Eventually(t, "the cluster has recovered", func() bool {
		return admin.TryExec("SELECT nextval('strict')") == nil
	})

	// The leader loses both followers, and keeps its sessions.
	leader, follower, other := c.roles()
	old := connect(t, c.DSN(leader))
	seen.allocate(old)
	old.Exec("SELECT nextval('strict')")
	c.awaitLeases(leader)
	must.OK(t, c.Kill9(follower))
	must.OK(t, c.Kill9(other))
	seen.allocate(old)
	checkOutage(t, c.DSN(leader), seen)
	seen.allocate(old)
	old.Exec("SET statement_timeout = 300")
	wantError(t, "cached value of a strict sequence", old.TryExec("SELECT nextval('strict')"), "57014")
}

// TestSingleNode checks that on a single node, the option offline skips no values and delays no change. A single node
// needs no offline cache.
func TestSingleNode(t *testing.T) {
	t.Parallel()

	s := seqdserver.ForTest(t, seqdserver.Options{})
	c := connect(t, s.DSN())
	c.Exec(create("ids", "1h"))
	got := sqltest.Column[int64](c.Conn, "SELECT nextval('ids') UNION ALL SELECT last_value FROM ids")
	got = append(got, sqltest.Column[int64](c.Conn, "SELECT setval('ids', 50) UNION ALL SELECT nextval('ids')")...)
	c.Exec("DROP SEQUENCE ids")

	if fmt.Sprint(got) != "[1 1 50 51]" || len(c.notices) > 0 {
		t.Errorf("got %v and %d notices, want [1 1 50 51] and none", got, len(c.notices))
	}
}
