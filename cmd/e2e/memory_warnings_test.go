package e2e

import (
	"net/http"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// healthWarnings returns the standard error of "seqd health", which must find the cluster healthy.
func healthWarnings(t *testing.T, addr string) string {
	t.Helper()

	var warnings strings.Builder
	sqltest.Eventually(t, "a healthy cluster", func() bool {
		warnings.Reset()
		cmd := seqdserver.Cmd(t.Context(), "health", "--node", addr)
		cmd.Stderr = &warnings

		out, err := cmd.Output()
		if strings.Contains(string(out), "memory") {
			t.Fatalf("standard output has changed: %s", out)
		}
		return err == nil
	})

	return warnings.String()
}

// TestMemoryWarnings nearly fills each limit through one node, and then makes room as the warning says.
func TestMemoryWarnings(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Args: []string{
		"--key-memory=1MiB", "--table-memory=1MiB", "--catalog-memory=1MiB", "--admin-listen=127.0.0.1:0",
	}})
	conn := sqltest.Connect(t, c.Nodes[0].DSN())

	conn.Exec("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s WITH (retain = 'forever'); CREATE TABLE t (filler text)")
	conn.Exec("SELECT nextvals('s', array_agg('k'::text), array_agg(lpad(g::text, 250))) FROM generate_series(1, 3200) g")
	conn.Exec("INSERT INTO t VALUES (repeat('x', 900000))")
	conn.Exec("CREATE SCHEMA unused; COMMENT ON SCHEMA unused IS '" + strings.Repeat("x", 900_000) + "'")

	for _, kind := range []string{"key", "table", "catalog"} {
		want := kind + " memory is nearly full"
		for _, s := range c.Nodes {
			sqltest.Eventually(t, want, func() bool { return strings.Contains(s.Tail(), want) })
		}
	}

	sqltest.Eventually(t, "three warnings, each from three nodes", func() bool {
		warnings := healthWarnings(t, c.Peer(1))
		return strings.Count(warnings, "\n") == 3 && strings.Count(warnings, `"node`) == 9
	})
	awaitAdminPage(t, c.Nodes[1], "/readyz", http.StatusOK, "ok")

	if out, err := c.Command(1, "status", "--json"); err != nil || !strings.Contains(out, `"warnings"`) {
		t.Errorf("the status has no warnings: %v\n%s", err, out)
	}

	conn.Exec("DELETE FROM sequence_requests; DELETE FROM t; DROP SCHEMA unused")
	sqltest.Eventually(t, "no warnings", func() bool { return healthWarnings(t, c.Peer(1)) == "" })
}
