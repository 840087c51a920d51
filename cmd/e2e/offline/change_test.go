package offline

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// startWaiting starts a statement, and returns when its NOTICE has named the node that it waits for. The channel
// receives the statement's result.
func (c client) startWaiting(sql string, node int) <-chan error {
	c.t.Helper()
	for len(c.notices) > 0 {
		<-c.notices
	}

	done := make(chan error, 1)
	go func() { done <- c.TryExec(sql) }()

	select {
	case err := <-done:
		c.t.Fatalf("%s: returned %v without a notice", sql, err)
	case n := <-c.notices:
		if n.Severity != "NOTICE" || !strings.Contains(n.Message+n.Detail, seqdserver.NodeID(node)) {
			c.t.Errorf("%s: unexpected notice %+v", sql, n)
		}
	}

	return done
}

// cancelWaiting checks that a statement waits for a node until it is canceled.
func (c client) cancelWaiting(sql string, node int) {
	c.t.Helper()
	done := c.startWaiting(sql, node)
	must.OK(c.t, c.PgConn().CancelRequest(c.t.Context()))
	if e := wantError(c.t, sql, <-done, "40003"); !strings.Contains(e.Detail, seqdserver.NodeID(node)) {
		c.t.Errorf("%s: the detail does not name the node: %s", sql, e.Detail)
	}
}

func TestChangesWaitForASilentNode(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	c := startCluster(t)
	leader, silent, follower := c.roles()
	admin := connect(t, c.DSN(leader))
	remote := connect(t, c.DSN(follower))
	stale := connect(t, c.DSN(silent))
	admin.Exec(create("long", "1h") + create("reduced", "1h") + create("dropped", "1h") + create("short", "2s"))
	admin.Exec("CREATE SEQUENCE strict")
	admin.Exec("CREATE DATABASE shop")
	shop, err := dial(t, c.DSN(leader), func(config *pgx.ConnConfig) { config.Database = "shop" })
	must.OK(t, err)
	shop.Exec(create("orders", "1h"))
	shop.Close()
	c.awaitLeases(silent)
	sqltest.Column[int64](stale.Conn, "SELECT nextval('short')")
	must.OK(t, c.Pause(silent))

	// A wait that ends with the lease. The other sequences do not prolong it.
	remote.Exec("SELECT setval('short', 1000000), setval('short', 2000000), setval('strict', 5)")

	// The short lease has expired now, so only a lease of one hour can make a statement wait.
	admin.cancelWaiting("DO $$BEGIN PERFORM setval('long', 3000000); EXCEPTION WHEN OTHERS OR query_canceled THEN END$$", silent)
	if v := sqltest.Column[int64](remote.Conn, "SELECT nextval('long')")[0]; v <= 3000000 {
		t.Errorf("nextval returned %d after the canceled setval", v)
	}

	remote.cancelWaiting(label("reduced", "2s"), silent)
	admin.cancelWaiting("SELECT seqd.advance('reduced', 1000000)", silent)
	remote.Exec("SET statement_timeout = '1500ms'")

	e := wantError(t, "DROP DATABASE", remote.TryExec("DROP DATABASE shop"), "40003")
	if !strings.Contains(e.Message, "timeout") {
		t.Errorf("the error does not mention the timeout: %s", e.Message)
	}

	// A wait that ends when the node returns. The first request that the node reads must not get an old value.
	done := admin.startWaiting("DROP SEQUENCE dropped", silent)
	n := sqltest.Column[int64](connect(t, c.DSN(leader)).Conn,
		"SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'OfflineLease'")[0]
	if n != 1 {
		t.Errorf("pg_stat_activity shows %d OfflineLease waits, want 1", n)
	}

	result := stale.PgConn().Exec(t.Context(), "SELECT nextval('short') > 2000000")
	must.OK(t, c.Resume(silent))
	rows, err := result.ReadAll()
	must.OK(t, err)

	if string(rows[0].Rows[0][0]) != "t" {
		t.Error("the node returned an old value after setval had returned")
	}

	must.OK(t, <-done)
	wantError(t, "nextval after DROP", stale.TryExec("SELECT nextval('dropped')"), "42P01")

	// A node that shuts down releases its lease, whether it is a follower or the leader.
	for _, leads := range []bool{false, true} {
		node, stopped, other := c.roles()
		if leads {
			stopped = node
		}
		c.awaitLeases(stopped)
		must.OK(t, c.Stop(stopped))
		connect(t, c.DSN(other)).Exec("SELECT setval('long', 1)")
		must.OK(t, c.Restart(stopped))
	}
}
