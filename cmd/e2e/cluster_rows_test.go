package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// connectAll returns a connection to each node.
func connectAll(t *testing.T, c *seqdserver.Cluster) (conns []*sqltest.Conn) {
	t.Helper()

	for i := range c.Nodes {
		conns = append(conns, sqltest.Connect(t, c.DSN(i)))
	}

	return conns
}

// wantNumber checks that a query returns the number want.
func wantNumber(t *testing.T, conn *sqltest.Conn, sql string, want int) {
	t.Helper()
	if got := sqltest.Value[int](conn, sql); got != want {
		t.Errorf("%s: got %d, want %d", sql, got, want)
	}
}

// TestClusterRows has sessions on different nodes change the same tables.
func TestClusterRows(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	on := connectAll(t, c)
	on[0].Exec("CREATE TABLE t (id int PRIMARY KEY, node int)")

	// A read that starts after a commit sees that commit, on any node.
	for n := range 30 {
		on[n%3].Exec(fmt.Sprintf("INSERT INTO t VALUES (%d, %d)", n, n%3))
		wantNumber(t, on[(n+1+n/15)%3], "SELECT count(*) FROM t", n+1)
	}

	for i := range on {
		on[i].WantCode("INSERT INTO t VALUES (7, 0)", "23505")
	}

	on[1].Exec("CREATE DATABASE branch TEMPLATE postgres")
	on[2].Exec("DELETE FROM t WHERE id >= 20")

	for i := range on {
		wantNumber(t, connectTo(t, c.Nodes[i], "branch"), "SELECT count(*) FROM t", 30)
	}

	// Writers of one row wait for each other.
	on[1].Exec("BEGIN; UPDATE t SET node = 9 WHERE id = 1")
	on[2].WantCode("BEGIN; SET LOCAL lock_timeout = '100ms'; DELETE FROM t", "55P03")
	on[2].Exec("ROLLBACK; BEGIN; DELETE FROM t WHERE id = 2")
	var other string
	var wait sync.WaitGroup
	wait.Go(func() { other = sqltest.Code(on[1].TryExec("DELETE FROM t WHERE id = 2")) })
	time.Sleep(200 * time.Millisecond)

	mine := sqltest.Code(on[2].TryExec("DELETE FROM t WHERE id = 1"))
	if mine == "40P01" {
		on[2].Exec("ROLLBACK")
	}

	wait.Wait()
	if mine+other != "40P01" {
		t.Errorf("deadlock: got SQLSTATEs %q and %q, want one success and one 40P01 (deadlock_detected)", mine, other)
	}

	on[1].Exec("COMMIT")
	on[2].Exec("COMMIT")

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
		on[0].Exec("CREATE TABLE x (a int); INSERT INTO x VALUES (0)")
		wantNumber(t, on[1], "SELECT count(*) FROM x", 1) // Reading rows makes the node catch up with the new table.
		on[1].Exec("BEGIN; " + x.first)
		var code string
		wait.Go(func() { code = sqltest.Code(on[2].TryExec(x.second)) })
		time.Sleep(50 * time.Millisecond)
		on[1].Exec("COMMIT")
		wait.Wait()

		if code != x.code {
			t.Errorf("%s, concurrently with %s: got SQLSTATE %q, want %q", x.first, x.second, code, x.code)
		}

		if x.left != "" {
			n := sqltest.Value[string](on[0], "SELECT count(*)::text FROM x")
			if n != x.left {
				t.Errorf("%s, concurrently with %s: %s rows are left, want %s", x.first, x.second, n, x.left)
			}
		}

		on[0].Exec("DROP TABLE IF EXISTS x")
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
	far := (leader + 1) % 3
	next := (leader + 2) % 3
	on[leader].Exec(`CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (id int REFERENCES p); CREATE TABLE t (id int PRIMARY KEY);
		INSERT INTO p VALUES (1), (2), (3)`)

	// Pause a node with two open transactions. One has deleted a row that another session is about to reference, and
	// the other has inserted a primary key that the same session is about to insert.
	second := sqltest.Connect(t, c.DSN(far))
	on[far].Exec("BEGIN; DELETE FROM p WHERE id = 1")
	second.Exec("BEGIN; INSERT INTO t VALUES (1)")
	must.OK(t, c.Pause(far))
	on[next].Exec("INSERT INTO c VALUES (1)")
	on[next].Exec("INSERT INTO t VALUES (1)")
	must.OK(t, c.Resume(far))
	on[far].WantCode("COMMIT", "40001")
	second.WantCode("COMMIT", "40001")
	wantNumber(t, on[leader], "SELECT count(*) FROM p JOIN c USING (id) JOIN t USING (id)", 1)

	// Keep a transaction open for longer than the leader keeps the locks of an unresponsive node.
	on[far].Exec("BEGIN; DELETE FROM p WHERE id = 2")
	for range 10 {
		time.Sleep(time.Second)
		wantNumber(t, on[far], "SELECT count(*) FROM p", 2)
	}

	on[next].Exec("SET lock_timeout = '100ms'")
	on[next].WantCode("INSERT INTO c VALUES (2)", "55P03")

	// Transfer the leadership. The new leader soon has the same locks.
	_, err = c.Command(leader, "transfer", seqdserver.NodeID(next))
	must.OK(t, err)
	time.Sleep(time.Second)
	on[next].WantCode("INSERT INTO c VALUES (2)", "55P03")
	on[far].Exec("COMMIT")
	on[next].WantCode("INSERT INTO c VALUES (2)", "23503")
}

// TestClusterRowFaults runs a rowWorkload while nodes crash, hang and transfer the leadership.
func TestClusterRowFaults(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVotersWith(t, seqdserver.ClusterOptions{Nodes: clusterNodes, DataDir: t.TempDir()})
	w := newRowWorkload(t, c.DSN(0), c.DSN(1), c.DSN(2))
	for roundNumber, f := range []struct {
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
		all.Go(func() { w.run(ctx, roundNumber) })
		w.await(t, 5)

		err = f.Inject(c, roles)
		time.Sleep(f.duration)
		err = errors.Join(err, f.Heal(c, roles))

		w.await(t, 5)
		cancel()
		all.Wait()
		must.OK(t, err)
		must.OK(t, c.AwaitVoters())
	}

	w.check(t)
}
