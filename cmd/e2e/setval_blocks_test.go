package e2e

import (
	"errors"
	"slices"
	"strconv"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestBlocksBySetval checks that no form of setval repeats a value silently, on any node and any kind of sequence,
// across a failover and across a crash of all nodes.
func TestBlocksBySetval(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	load := startSetvalLoad(t, c.DSN(0), c.DSN(1), c.DSN(2))
	load.await()

	leader, err := c.Leader()
	must.OK(t, err)
	must.OK(t, errors.Join(c.Kill9(leader), c.Restart(leader)))
	load.await()

	must.OK(t, errors.Join(c.KillAll(), c.RestartAll()))
	load.await()
	load.check()
}

// TestBlocksBySetvalWithArchive loses all disks while clients take blocks. The restored cluster must continue after
// every block, although most blocks have no log entry of their own.
func TestBlocksBySetvalWithArchive(t *testing.T) {
	s := newArchiveSite(t, clusterNodes)
	flags := []string{"--archive", s.url, "--archive-margin=1000", s.initFlag()}
	s.create(flags...)
	s.allocate()
	s.awaitAttached()

	var dsns []string
	for _, n := range s.nodes {
		dsns = append(dsns, archiveDSN(n.sql))
	}

	load := startSetvalLoad(t, dsns...)
	load.await()
	load.final.Store(true)
	s.restore(flags...)

	conn := sqltest.Connect(t, dsns[0])
	for name, highest := range load.check() {
		if next := sqltest.Value[int64](conn, "SELECT nextval($1)", name); next <= highest {
			t.Errorf("%s continues with %d after the restore, but a client had received %d", name, next, highest)
		}
	}
}

// upgradeWithBlocks takes blocks on all nodes, under a leader of each release.
func upgradeWithBlocks(t *testing.T, old string) {
	c := startVotersWith(t, seqdserver.ClusterOptions{Binary: old})
	load := startSetvalLoad(t, c.DSN(0), c.DSN(1), c.DSN(2))

	upgrade := func(node int) {
		c.UseBinary(node, "")
		must.OK(t, errors.Join(c.Stop(node), c.Restart(node), c.AwaitVoters()))
	}

	for _, node := range []int{2, 1} {
		upgrade(node)
		for _, leader := range []int{0, node} {
			makeLeader(t, c, leader)
			load.await()
		}
	}

	upgrade(0)
	must.OK(t, awaitFormat(c, formatNow))
	load.await()
	load.check()
}

// TestBlockBySetvalWithNodeCaches checks that a block follows the values of all nodes, and precedes their next ones. A
// script that skips imported IDs relies on the latter.
func TestBlockBySetvalWithNodeCaches(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	conns := connectAll(t, startVoters(t))
	conns[0].Exec("CREATE SEQUENCE s WITH (order = node)")

	// These calls leave values in each follower's node cache.
	nextOnAllNodes := func() (values []int64) {
		for _, conn := range conns {
			values = append(values, sqltest.Column[int64](conn, "SELECT nextval('s') FROM generate_series(1, 50)")...)
			values = append(values, sqltest.Value[int64](conn, "SELECT nextval('s')"))
		}
		return values
	}

	used := nextOnAllNodes()
	for i, conn := range conns {
		last := sqltest.Value[int64](conn, "SELECT setval('s', nextval('s') + 99)")
		if highest := slices.Max(used); last-99 <= highest {
			t.Errorf("the block of node%d starts at %d, but %d was already used", i+1, last-99, highest)
		}

		used = nextOnAllNodes()
		if lowest := slices.Min(used); lowest <= last {
			t.Errorf("a node returned %d after the block of node%d, which ends at %d", lowest, i+1, last)
		}
	}
}

// TestBlockBySetvalIsAudited checks that seqd.who names the session for a value in the middle of its block.
func TestBlockBySetvalIsAudited(t *testing.T) {
	t.Parallel()

	conn := sqltest.Connect(t, seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir()}).DSN())
	conn.Exec("CREATE SEQUENCE s WITH (audit = blocks)")
	conn.Exec("SELECT setval('s', nextval('s') + 99)")

	got := conn.Output("SELECT outcome, pid FROM seqd.who('s', 50)")
	if want := "given " + strconv.Itoa(sqltest.Value[int](conn, "SELECT pg_backend_pid()")); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestBlockBySetvalAfterRange checks that a block does not start at a cached value that precedes the session's own
// range, even if no other session can use the sequence.
func TestBlockBySetvalAfterRange(t *testing.T) {
	t.Parallel()

	dsn := seqdserver.ForTest(t, seqdserver.Options{}).DSN()
	for _, setup := range []string{
		"CREATE SEQUENCE s CACHE 10",
		"BEGIN; ALTER SEQUENCE s RESTART",
		"CREATE TEMPORARY SEQUENCE s CACHE 10",
	} {
		conn := sqltest.Connect(t, dsn)
		conn.Exec(setup)
		conn.Exec("SELECT nextval('s')")

		used := sqltest.Value[int64](conn, "SELECT last FROM seqd.nextval_range('s', 5)")
		if first := sqltest.Value[int64](conn, "SELECT setval('s', nextval('s') + 10)") - 10; first <= used {
			t.Errorf("after %s: the block starts at %d, but the range ends at %d", setup, first, used)
		}
		conn.Close()
	}
}
