package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

// wantOutcome runs sql in a new session. The rows of its last statement, or its error, must contain want.
func wantOutcome(t *testing.T, dsn, sql, want string) {
	t.Helper()

	conn := sqltest.Connect(t, dsn)
	defer seqdserver.Disconnect(conn.PgConn())

	rows, err := conn.TryRows(sql)
	got := fmt.Sprint(err)
	if err == nil {
		got = fmt.Sprint(rows)
	}
	if !strings.Contains(got, want) {
		t.Errorf("%s\n got: %s\nwant: %s", sql, got, want)
	}
}

func awaitLogged(t *testing.T, s *seqdserver.Server, text string) {
	t.Helper()
	sqltest.Eventually(t, "the server logs "+text, func() bool { return strings.Contains(s.Tail(), text) })
}

// recoverOnHold recovers a cluster from its first node, which puts it on hold. The other nodes join again.
func recoverOnHold(t *testing.T, c *seqdserver.Cluster, flags ...string) {
	t.Helper()
	must.OK(t, errors.Join(c.AwaitApplied(), c.KillAll(), c.Wipe(1), c.Wipe(2)))
	seqdserver.RunForTest(t, append([]string{"cluster", "recover", "--data-dir", c.DataDir(0), "--yes"}, flags...)...)
	must.OK(t, errors.Join(c.Restart(0), c.Rejoin(1, 0), c.Rejoin(2, 0), c.AwaitVoters()))
}

func TestHoldInCluster(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{
		DataDir: t.TempDir(),
		Args:    []string{"--admin-listen", "127.0.0.1:0"},
	})
	wantOutcome(t, c.DSN(0), `CREATE SEQUENCE s; CREATE SEQUENCE cached WITH (order = node, offline = '2s');
		CREATE ROLE app; CREATE TABLE counter AS SELECT 1 AS n; GRANT ALL ON counter TO app`, "[]")
	const count = "SET ROLE app; UPDATE counter SET n = n + 1 RETURNING n"
	const lease = "SELECT count(*) FROM seqd.lease('w', '1 hour')"
	recoverOnHold(t, c, "--skip=0")

	for i, s := range c.Nodes {
		wantOutcome(t, c.DSN(i), "SELECT nextval('s')", "is held")
		wantOutcome(t, c.DSN(i), "SELECT nextval('cached')", "is held")
		wantOutcome(t, c.DSN(i), count, "55000")
		wantOutcome(t, c.DSN(i), lease, "55000")
		wantOutcome(t, c.DSN(i), "SHOW seqd.restored", "[[on]]")
		awaitHealth(t, c.Peer(i), 1, "on hold")
		awaitAdminPage(t, s, "/readyz", http.StatusOK, "^ok: .*; on hold")
		awaitAdminPage(t, s, "/", http.StatusOK, "The cluster is on hold")
		awaitAdminPage(t, s, "/metrics", http.StatusOK, `seqd_suspensions\{cause="held",missing="position"\} 2`)
	}

	// No copy may escape the hold.
	dump := exec.CommandContext(t.Context(), pgserver.Program(t, "pg_dump"), c.DSN(1))
	dump.Env = proc.Environment()
	if out, err := dump.CombinedOutput(); err == nil || !strings.Contains(string(out), "cannot dump suspended") {
		t.Errorf("pg_dump: %v\n%s", err, out)
	}

	backup := filepath.Join(t.TempDir(), "backup")
	copied := t.TempDir()
	seqdserver.RunForTest(t, "backup", backup, "--node", c.Peer(1))
	seqdserver.RunForTest(t, "restore", backup, "--data-dir", copied)
	wantOutcome(t, seqdserver.ForTest(t, seqdserver.Options{DataDir: copied}).DSN(), "SELECT nextval('s')", "is held")

	wantOutcome(t, c.DSN(1), "SELECT seqd.set_doubts('s', 'begun')", "[[t]]")
	awaitLogged(t, c.Nodes[1], `object="notes of seqd advance on sequence public.s"`)

	// The operator sees this position, so no node may return an earlier value from its cache.
	seen := sqltest.Column[int64](sqltest.Connect(t, c.DSN(0)), "SELECT last_value FROM cached")[0]
	wantOutcome(t, c.DSN(1), "SELECT seqd.resume('s', skip => 500), seqd.resume('cached', skip => 0)", "[[t t]]")
	for i := range c.Nodes {
		wantOutcome(t, c.DSN(i), fmt.Sprint("SELECT nextval('s') > 500, nextval('cached') >= ", seen), "[[t t]]")
	}

	wantOutcome(t, c.DSN(2), "SELECT seqd.end_hold()", "[[t]]")
	awaitLogged(t, c.Nodes[1], `object="resumption of sequence public.s"`)
	awaitLogged(t, c.Nodes[2], "action=DROP object=hold")
	awaitHealth(t, c.Peer(0), 0, "healthy")
	wantOutcome(t, c.DSN(0), "SHOW seqd.restored", "[[off]]")
	wantOutcome(t, c.DSN(1), count, "[[2]]")
	wantOutcome(t, c.DSN(1), lease, "[[1]]")
}

// TestRaiseIsEvidence checks that seqd.resume accepts a setval that has read the position first, even if it leaves the
// sequence where it is.
func TestRaiseIsEvidence(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	for i := range c.Nodes {
		sqltest.Run(t, c.DSN(0), fmt.Sprintf(`CREATE SEQUENCE to50_%[1]d; SELECT setval('to50_%[1]d', 100);
			CREATE SEQUENCE to200_%[1]d; SELECT setval('to200_%[1]d', 100)`, i))
	}
	recoverOnHold(t, c, "--skip=0")

	for i := range c.Nodes {
		for _, to := range []int{50, 200} {
			name := fmt.Sprintf("to%d_%d", to, i)
			raise := fmt.Sprintf("SELECT setval('%s', GREATEST((SELECT last_value FROM %[1]s), %d))", name, to)
			resume := "SELECT seqd.resume('" + name + "')"

			wantOutcome(t, c.DSN(i), resume, "has not been advanced")
			sqltest.Run(t, c.DSN(i), raise)
			wantOutcome(t, c.DSN(i), resume, "[[t]]")
			wantOutcome(t, c.DSN(i), fmt.Sprintf("SELECT nextval('%s') > %d", name, max(to, 100)), "[[t]]")
		}
	}
}

// TestEndedHoldIsNotReported restarts nodes whose snapshots contain a hold, both before and after the hold ends.
func TestEndedHoldIsNotReported(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{
		DataDir: t.TempDir(),
		Args:    []string{"--admin-listen", "127.0.0.1:0"},
	})
	wantOutcome(t, c.DSN(0), "CREATE SEQUENCE s", "[]")
	recoverOnHold(t, c)

	wantNoHold := func() {
		t.Helper()

		ready := awaitAdminPage(t, c.Nodes[0], "/readyz", http.StatusServiceUnavailable, "")
		health, _ := seqdserver.Run("health", "--node", c.Peer(0)) // The text has the result.
		if !strings.HasPrefix(health, "unavailable") || strings.Contains(ready+health, "on hold") {
			t.Errorf("/readyz: %sseqd health: %s", ready, health)
		}
	}

	// A node that is cut off cannot know whether the others have ended the hold.
	must.OK(t, errors.Join(c.Kill9(1), c.Kill9(2)))
	wantNoHold()

	must.OK(t, errors.Join(c.Kill9(0), c.RestartAll()))
	for i, s := range c.Nodes {
		awaitHealth(t, c.Peer(i), 1, "on hold")
		awaitAdminPage(t, s, "/readyz", http.StatusOK, "; on hold")
		// In the summary and the server log.
		awaitAdminPage(t, s, "/", http.StatusOK, "(?s)(The cluster is on hold.*){2}")
	}

	sqltest.EndHold(t, c.DSN(0))
	must.OK(t, errors.Join(c.AwaitApplied(), c.KillAll(), c.Restart(0)))
	wantNoHold()

	console := awaitAdminPage(t, c.Nodes[0], "/", http.StatusOK, "")
	if found := regexp.MustCompile("on hold|Suspended:").FindAllString(console, -1); found != nil {
		t.Errorf("the console or its server log says %q", found)
	}
	awaitAdminPage(t, c.Nodes[0], "/metrics", http.StatusOK, `seqd_suspensions\{cause="held",missing="position"\} 0`)
}

// TestHoldWithAndWithoutTheFlag also runs the commands of release 1.1.0, which needed --hold.
func TestHoldWithAndWithoutTheFlag(t *testing.T) {
	t.Parallel()

	node := ports.AddrForTest(t)
	backup := filepath.Join(t.TempDir(), "backup")
	s := seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir(), Args: []string{"--cluster-listen", node}})
	wantOutcome(t, s.DSN(), "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s", "[]")
	wantOutcome(t, s.DSN(), "SELECT nextval('s', 'k')", "[[1]]")
	seqdserver.RunForTest(t, "backup", backup, "--node", node)

	for _, flag := range []string{"--hold", "--skip=1000"} {
		data := filepath.Join(t.TempDir(), "data")
		for _, command := range [][]string{{"restore", backup}, {"cluster", "recover", "--yes"}} {
			seqdserver.RunForTest(t, append(command, "--data-dir", data, flag)...)
			s := seqdserver.ForTest(t, seqdserver.Options{DataDir: data})

			wantOutcome(t, s.DSN(), "SELECT nextval('s')", "is held")
			wantOutcome(t, s.DSN(), "SELECT nextval('s', 'k')", "55000")
			wantOutcome(t, s.DSN(), "SELECT suspended FROM seqd.stat_keys()", "[[t]]")
			wantOutcome(t, s.DSN(), "SELECT seqd.resume('s')", "none has been loaded since the restore")

			sqltest.EndHold(t, s.DSN())
			wantOutcome(t, s.DSN(), "SELECT suspended, nextval('s', 'k') > 1 FROM seqd.stat_keys()", "[[f t]]")
			must.OK(t, s.Stop())
		}
	}
}

func TestRecordsOfBackupAndRestore(t *testing.T) {
	t.Parallel()

	const metric = "\nseqd_last_backup_timestamp_seconds "
	node := ports.AddrForTest(t)
	backup := filepath.Join(t.TempDir(), "backup")
	data := filepath.Join(t.TempDir(), "data")
	s := seqdserver.ForTest(t, seqdserver.Options{
		DataDir: t.TempDir(),
		Args:    []string{"--cluster-listen", node, "--admin-listen", ports.AddrForTest(t)},
	})
	wantOutcome(t, s.DSN(), "CREATE SEQUENCE s; CREATE TABLE t AS SELECT generate_series(1, 3)", "[]")
	unwritable, err := os.Open(os.DevNull)
	must.OK(t, err)
	defer unwritable.Close()

	failing := seqdserver.Cmd(t.Context(), "backup", "-", "--node", node)
	failing.Stdout = unwritable
	if failing.Run() == nil {
		t.Error("a backup that could not be written has succeeded")
	}

	awaitAdminPage(t, s, "/metrics", http.StatusOK, metric+"0\n")
	seqdserver.RunForTest(t, "backup", backup, "--node", node)
	awaitLogged(t, s, "backup completed")
	must.OK(t, errors.Join(s.Kill9(), s.Restart()))
	awaitAdminPage(t, s, "/metrics", http.StatusOK, metric+`[1-9]\.\d+e\+09`)

	out := seqdserver.RunForTest(t, "restore", backup, "--data-dir", data, "--dry-run")
	_, err = os.Stat(data)
	if err == nil || !strings.Contains(out, "database postgres: 1 sequence, 0 keys, 0 request IDs, 1 table, 3 rows") {
		t.Errorf("the dry run has created the directory (%v), or prints:\n%s", err, out)
	}

	seqdserver.RunForTest(t, "restore", backup, "--data-dir", data, "--skip=10")
	must.OK(t, errors.Join(os.Remove(filepath.Join(data, "checklist.tsv")), os.Truncate(backup, 200)))
	if out, err := seqdserver.Run("restore", backup, "--dry-run"); err == nil {
		t.Errorf("the dry run accepts a truncated backup:\n%s", out)
	}

	s = seqdserver.ForTest(t, seqdserver.Options{DataDir: data})
	awaitLogged(t, s, "on hold")
	must.OK(t, errors.Join(s.Stop(), s.Restart()))
	wantOutcome(t, s.DSN(), "SHOW seqd.restored", "[[on]]")

	sqltest.EndHold(t, s.DSN())
	wantOutcome(t, s.DSN(), "SELECT nextval('s'), current_setting('seqd.restored')", "[[11 off]]")
}
