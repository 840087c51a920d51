package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// askEarlierRelease checks series of values and backups in a cluster whose leader runs the earlier release.
func askEarlierRelease(t *testing.T, old string) {
	const upgraded = 2

	c := startVotersWith(t, seqdserver.ClusterOptions{Binary: old})
	c.UseBinary(upgraded, "")
	must.OK(t, errors.Join(c.Stop(upgraded), c.Restart(upgraded), c.AwaitVoters()))
	makeLeader(t, c, 0)

	conns := connectAll(t, c)
	for _, options := range []string{"CACHE 2", "CACHE 700", "CACHE 20 MAXVALUE 1010", "CACHE 7 MAXVALUE 100 CYCLE"} {
		want := seriesOutcomes(conns[0], options)
		if got := seriesOutcomes(conns[upgraded], options); got != want {
			t.Errorf("%s: the follower has\n%s\nand the leader\n%s", options, got, want)
		}
	}

	conns[0].Exec(sizingSchema)
	for range 15 { // The backup needs several parts.
		conns[0].Exec("SELECT " + newRequests + " FROM generate_series(1, 4000)")
	}

	both := []string{old, seqdserver.BinaryForTest(t)}
	for _, node := range []int{0, upgraded} {
		for _, binary := range both {
			checkBackup(t, binary, c.Peer(node), both)
		}
	}
}

// makeLeader transfers the leadership to a node.
func makeLeader(t *testing.T, c *seqdserver.Cluster, node int) {
	t.Helper()
	sqltest.Eventually(t, seqdserver.NodeID(node)+" leads", func() bool {
		_, err := c.Command(node, "transfer", seqdserver.NodeID(node))
		return err == nil
	})
}

// seriesOutcomes describes the results of several series of a new sequence, and its position after each.
func seriesOutcomes(conn *sqltest.Conn, options string) string {
	conn.Exec("CREATE SEQUENCE series " + options)
	defer conn.Exec("DROP SEQUENCE series")

	var outcomes bytes.Buffer
	for i, n := range []int{3, 21, 513, 40, 2000, 19} {
		if i == 3 {
			conn.Exec("SELECT setval('series', 50)")
		}

		values, err := sqltest.TryColumn[int64](conn, "SELECT nextval('series') FROM generate_series(1, $1::int)", n)
		var sum int64
		for _, v := range values {
			sum += v
		}

		position := conn.Output("SELECT currval('series'), last_value FROM series")
		fmt.Fprintf(&outcomes, "%d values with the sum %d, error %q, %s\n", len(values), sum, sqltest.Code(err), position)
	}

	return outcomes.String()
}

// checkBackup takes a backup with the given binary, and lets each of the readers verify it.
func checkBackup(t *testing.T, binary, node string, readers []string) {
	t.Helper()

	dir := t.TempDir()
	runScript(t, dir, `"$BIN" backup backup --node `+node, "BIN="+binary)

	info, err := os.Stat(filepath.Join(dir, "backup"))
	must.OK(t, err)
	if info.Size() < 2<<20 {
		t.Errorf("the backup has only %d bytes", info.Size())
	}

	for _, reader := range readers {
		runScript(t, dir, `"$BIN" restore backup --dry-run --data-dir data`, "BIN="+reader)
	}
}
