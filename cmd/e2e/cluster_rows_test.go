package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// connectAll returns a connection to each node.
func connectAll(t *testing.T, c *seqdserver.Cluster) (conns []*pgx.Conn) {
	t.Helper()

	for i := range c.Nodes {
		conn, err := pgx.Connect(t.Context(), c.DSN(i))
		must.OK(t, err)
		t.Cleanup(func() { _ = conn.Close(context.Background()) })
		conns = append(conns, conn)
	}

	return conns
}

// codeOf executes statements in one message, and returns the SQLSTATE of the error, or "" if they succeed.
func codeOf(conn *pgx.Conn, sql string) string {
	_, err := conn.Exec(context.Background(), sql, pgx.QueryExecModeSimpleProtocol)
	var answer *pgconn.PgError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &answer):
		return answer.Code
	}

	return err.Error()
}

func expect(t *testing.T, conn *pgx.Conn, sql, code string) {
	t.Helper()
	if got := codeOf(conn, sql); got != code {
		t.Errorf("%s: got SQLSTATE %q, want %q", sql, got, code)
	}
}

// answers checks that a query returns the number want.
func answers(t *testing.T, conn *pgx.Conn, sql string, want int) {
	t.Helper()
	var n int
	if err := conn.QueryRow(t.Context(), sql).Scan(&n); err != nil || n != want {
		t.Errorf("%s: got %d, want %d (error: %v)", sql, n, want, err)
	}
}

// TestClusterRows has sessions on different nodes change the same tables.
func TestClusterRows(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	on := connectAll(t, c)
	expect(t, on[0], "CREATE TABLE t (id int PRIMARY KEY, node int)", "")

	// A read that starts after a commit sees that commit, on any node.
	for n := range 30 {
		expect(t, on[n%3], fmt.Sprintf("INSERT INTO t VALUES (%d, %d)", n, n%3), "")
		answers(t, on[(n+1+n/15)%3], "SELECT count(*) FROM t", n+1)
	}

	for i := range on {
		expect(t, on[i], "INSERT INTO t VALUES (7, 0)", "23505")
	}

	expect(t, on[1], "CREATE DATABASE branch TEMPLATE postgres", "")
	expect(t, on[2], "DELETE FROM t WHERE id >= 20", "")

	for i := range on {
		config := on[i].Config().Copy()
		config.Database = "branch"
		branch, err := pgx.ConnectConfig(t.Context(), config)
		must.OK(t, err)
		answers(t, branch, "SELECT count(*) FROM t", 30)
		must.OK(t, branch.Close(t.Context()))
	}

	// Writers of one row wait for each other.
	expect(t, on[1], "BEGIN; UPDATE t SET node = 9 WHERE id = 1", "")
	expect(t, on[2], "BEGIN; SET LOCAL lock_timeout = '100ms'; DELETE FROM t", "55P03")
	expect(t, on[2], "ROLLBACK; BEGIN; DELETE FROM t WHERE id = 2", "")
	var other string
	var wait sync.WaitGroup
	wait.Go(func() { other = codeOf(on[1], "DELETE FROM t WHERE id = 2") })
	time.Sleep(200 * time.Millisecond)

	mine := codeOf(on[2], "DELETE FROM t WHERE id = 1")
	if mine == "40P01" {
		expect(t, on[2], "ROLLBACK", "")
	}

	wait.Wait()
	if mine+other != "40P01" {
		t.Errorf("deadlock: got SQLSTATEs %q and %q, want one success and one 40P01 (deadlock_detected)", mine, other)
	}

	expect(t, on[1], "COMMIT", "")
	expect(t, on[2], "COMMIT", "")

	for _, x := range []struct{ first, second, code, left string }{
		{"DROP TABLE x", "INSERT INTO x VALUES (1)", "42P01", ""},
		{"INSERT INTO x VALUES (1)", "DROP TABLE x", "", ""},
		{"TRUNCATE x", "INSERT INTO x VALUES (1)", "", "1"},
		{"INSERT INTO x VALUES (5)", "TRUNCATE x", "", "0"},
		{"CREATE UNIQUE INDEX ON x (a)", "INSERT INTO x VALUES (0)", "23505", "1"},
		{"INSERT INTO x VALUES (0)", "CREATE UNIQUE INDEX ON x (a)", "23505", "2"},
		{"ALTER TABLE x ADD CHECK (a > 0) NOT VALID", "INSERT INTO x VALUES (-1)", "23514", "1"},
		{"INSERT INTO x VALUES (-1)", "ALTER TABLE x ADD CHECK (a >= 0)", "23514", "2"},
		{"ALTER TABLE x ADD b int NOT NULL DEFAULT 3", "INSERT INTO x VALUES (1)", "", "2"},
		{"INSERT INTO x VALUES (1)", "ALTER TABLE x ADD b int NOT NULL DEFAULT 3", "", "2"},
		{"DELETE FROM x", "CREATE TABLE y (a int REFERENCES x (a)); INSERT INTO y VALUES (0)", "42830", "0"},
	} {
		expect(t, on[0], "CREATE TABLE x (a int); INSERT INTO x VALUES (0)", "")
		answers(t, on[1], "SELECT count(*) FROM x", 1) // Reading rows makes the node catch up with the new table.
		expect(t, on[1], "BEGIN; "+x.first, "")
		var code string
		wait.Go(func() { code = codeOf(on[2], x.second) })
		time.Sleep(50 * time.Millisecond)
		expect(t, on[1], "COMMIT", "")
		wait.Wait()

		if code != x.code {
			t.Errorf("%s, concurrently with %s: got SQLSTATE %q, want %q", x.first, x.second, code, x.code)
		}

		if x.left != "" {
			var n string
			must.OK(t, on[0].QueryRow(t.Context(), "SELECT count(*)::text FROM x").Scan(&n))
			if n != x.left {
				t.Errorf("%s, concurrently with %s: %s rows are left, want %s", x.first, x.second, n, x.left)
			}
		}

		expect(t, on[0], "DROP TABLE IF EXISTS x", "")
	}
}

// TestClusterRowLocks checks that a long transaction keeps its row locks, even across a leader change. A transaction on
// an unreachable node loses its locks, and its commit then fails if other transactions have made conflicting changes.
func TestClusterRowLocks(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	leader, err := c.Leader()
	must.OK(t, err)
	on := connectAll(t, c)
	far, next := (leader+1)%3, (leader+2)%3
	expect(t, on[leader], `CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (id int REFERENCES p); CREATE TABLE t (id int PRIMARY KEY);
		INSERT INTO p VALUES (1), (2), (3)`, "")

	// Pause a node with two open transactions. One has deleted a row that another session is about to reference, and
	// the other has inserted a primary key that the same session is about to insert.
	second, err := pgx.Connect(t.Context(), c.DSN(far))
	must.OK(t, err)
	defer second.Close(context.Background())

	expect(t, on[far], "BEGIN; DELETE FROM p WHERE id = 1", "")
	expect(t, second, "BEGIN; INSERT INTO t VALUES (1)", "")
	must.OK(t, c.Pause(far))
	expect(t, on[next], "INSERT INTO c VALUES (1)", "")
	expect(t, on[next], "INSERT INTO t VALUES (1)", "")
	must.OK(t, c.Resume(far))
	expect(t, on[far], "COMMIT", "40001")
	expect(t, second, "COMMIT", "40001")
	answers(t, on[leader], "SELECT count(*) FROM p JOIN c USING (id) JOIN t USING (id)", 1)

	// Keep a transaction open for longer than the leader keeps the locks of an unresponsive node.
	expect(t, on[far], "BEGIN; DELETE FROM p WHERE id = 2", "")
	for range 10 {
		time.Sleep(time.Second)
		answers(t, on[far], "SELECT count(*) FROM p", 2)
	}

	expect(t, on[next], "SET lock_timeout = '100ms'", "")
	expect(t, on[next], "INSERT INTO c VALUES (2)", "55P03")

	// Transfer the leadership. The new leader soon has the same locks.
	_, err = c.Command(leader, "transfer", seqdserver.NodeID(next))
	must.OK(t, err)
	time.Sleep(time.Second)
	expect(t, on[next], "INSERT INTO c VALUES (2)", "55P03")
	expect(t, on[far], "COMMIT", "")
	expect(t, on[next], "INSERT INTO c VALUES (2)", "23503")
}

// TestClusterRowFaults runs a rowGame while nodes crash, hang and transfer the leadership.
func TestClusterRowFaults(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVotersWith(t, seqdserver.ClusterOptions{Nodes: clusterNodes, DataDir: t.TempDir()})
	g := newRowGame(t, c.DSN(0), c.DSN(1), c.DSN(2))
	for life, f := range []struct {
		faults.Fault
		duration time.Duration
	}{
		{faults.Kill(faults.Leader), 0},
		{faults.Transfer, 0},
		{faults.Pause(faults.Leader), 2 * time.Second},
		{faults.Kill(faults.All), 0},
	} {
		leader, err := c.Leader()
		must.OK(t, err)
		roles := faults.NewRoles(leader, 1)

		ctx, cancel := context.WithCancel(context.Background())
		var all sync.WaitGroup
		all.Go(func() { g.play(ctx, life) })
		g.await(t, 5)

		err = f.Inject(c, roles)
		time.Sleep(f.duration)
		err = errors.Join(err, f.Heal(c, roles))

		g.await(t, 5)
		cancel()
		all.Wait()
		must.OK(t, err)
		must.OK(t, c.AwaitVoters())
	}

	g.judge(t)
}
