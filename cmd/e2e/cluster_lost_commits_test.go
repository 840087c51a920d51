package e2e

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestCommitsLost reverts the disks of two nodes while the third is paused, and follows the runbook. Each side has
// returned values that the other has not reached.
func TestCommitsLost(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{
		DataDir: t.TempDir(),
		Args:    []string{"--admin-listen", "127.0.0.1:0"},
	})
	query := func(dsn, sql string) []int64 { return sqltest.Column[int64](sqltest.Connect(t, dsn), sql) }
	sqltest.Run(t, c.DSN(0), "CREATE EXTENSION seqd_keys; CREATE SEQUENCE before; CREATE SEQUENCE after")
	must.OK(t, c.AwaitApplied())

	for i := 1; i <= 2; i++ {
		must.OK(t, errors.Join(c.Stop(i), seqdserver.SnapshotDisk(c.DataDir(i), c.DataDir(i)+".copy"),
			c.Restart(i), c.AwaitVoters()))
	}

	const jump = 1_000_000_000_000 // No estimate skips that far.
	query(c.DSN(0), "SELECT setval('before', 1000000000000) + nextval('before', 'k')")
	must.OK(t, errors.Join(c.AwaitApplied(), c.Pause(0), c.Kill9(1), c.Kill9(2)))

	for i := 1; i <= 2; i++ {
		c.SetDataDir(i, c.DataDir(i)+".copy")
		must.OK(t, c.Restart(i))
	}

	leader, err := c.Leader()
	must.OK(t, err)
	query(c.DSN(leader), "SELECT setval('after', 1000000000000) + nextval('after', 'k')")
	must.OK(t, c.Resume(0))

	awaitStopped := func() {
		awaitHealth(t, c.Peer(leader), 1, `"node1" at `+c.Peer(0)+" cannot serve: the cluster has lost commits")
		awaitHealth(t, c.Peer(0), 2, "docs/backup-and-recovery.md#restore-procedure")

		sqltest.Eventually(t, "the node logs why it has stopped", func() bool {
			log := c.Nodes[0].Tail()
			return strings.Contains(log[max(0, strings.LastIndex(log, "--- restart ---")):],
				"not serving: the cluster has lost commits")
		})

		awaitAdminPage(t, c.Nodes[0], "/readyz", http.StatusServiceUnavailable, "has lost commits")
		awaitAdminPage(t, c.Nodes[0], "/metrics", http.StatusOK, `seqd_unavailable{reason="commits_lost"} 1`)
		_, err := pgx.Connect(t.Context(), c.DSN(0))
		if err == nil || !strings.Contains(err.Error(), "has lost commits") {
			t.Errorf("a login on the stopped node returned %v", err)
		}
	}

	awaitStopped()
	must.OK(t, errors.Join(c.Stop(0), c.Nodes[0].Launch()))
	awaitStopped()

	must.OK(t, c.Stop(0))
	if out, err := seqdserver.Run("cluster", "recover", "--data-dir", c.DataDir(0), "--yes"); err == nil ||
		!strings.Contains(out+err.Error(), "Nothing was changed. Keep every data directory") {
		t.Errorf("a recovery beside the running nodes returned %v: %s", err, out)
	}

	must.OK(t, errors.Join(c.Stop(1), c.Stop(2)))
	mergeReplicas(t, c)

	for _, name := range []string{"'before'", "'after'"} {
		got := query(c.DSN(1), "SELECT unnest(ARRAY[nextval("+name+"), nextval("+name+", 'k')])")
		if got[0] <= jump || got[1] <= 1 {
			t.Errorf("%s and its key continue with %v", name, got)
		}
	}
}
