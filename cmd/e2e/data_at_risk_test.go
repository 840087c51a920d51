package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestDataAtRisk deletes the data directory of a running server, and saves its data as the runbook says.
func TestDataAtRisk(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{
		Nodes:   1,
		DataDir: t.TempDir(),
		Args:    []string{"--admin-listen", "127.0.0.1:0"},
	})
	s, dir := c.Nodes[0], c.DataDir(0)
	conn := sqltest.Connect(t, s.DSN())
	conn.Exec("CREATE SEQUENCE orders")

	must.OK(t, os.RemoveAll(dir))
	awaitAdminPage(t, s, "/metrics", http.StatusOK, "\nseqd_data_at_risk 1")
	awaitHealth(t, c.Peer(0), 1, "has data at risk, because the data directory "+dir+" has been deleted")
	awaitAdminPage(t, s, "/readyz", http.StatusOK, "ok")
	awaitAdminPage(t, s, "/healthz", http.StatusOK, "")

	last := sqltest.Value[int64](conn, "SELECT max(nextval('orders')) FROM generate_series(1, 100000)")

	// Restoring before the server has stopped is a mistake, but must not damage the restored data.
	backup := filepath.Join(t.TempDir(), "backup")
	for _, args := range [][]string{{"backup", backup, "--node", c.Peer(0)}, {
		"restore", backup, "--data-dir", dir, "--node-id", seqdserver.NodeID(0),
	}} {
		if out, err := seqdserver.Cmd(t.Context(), args...).CombinedOutput(); err != nil {
			t.Fatalf("seqd %s: %v: %s", args[0], err, out)
		}
	}

	if err := conn.TryExec("CHECKPOINT"); err == nil {
		t.Error("the server wrote a snapshot into the restored directory")
	}

	must.OK(t, c.Stop(0))
	if !strings.Contains(s.Tail(), "shutting down although data is at risk") {
		t.Errorf("the server log does not end with the risk:\n%s", s.Tail())
	}

	must.OK(t, c.Restart(0))
	awaitHealth(t, c.Peer(0), 1, "on hold")
	resumed := sqltest.Value[int64](sqltest.Connect(t, c.Nodes[0].DSN()), "SELECT last_value FROM orders")

	if resumed < last {
		t.Errorf("the sequence is at %d, after it returned %d", resumed, last)
	}
}
