package testserver

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// command returns "seqd run" with the given arguments, in an empty directory.
func command(t *testing.T, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 3*seqdserver.StartTimeout)
	t.Cleanup(cancel)
	cmd := seqdserver.Cmd(ctx, append([]string{"run"}, args...)...)
	cmd.Dir = t.TempDir()
	return cmd
}

// unused is part of the warning after a command that has not connected.
const unused = "no client connected"

type result struct {
	stdout, stderr string
	status         int
}

func run(t *testing.T, cmd *exec.Cmd) result {
	t.Helper()

	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}

	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

func write(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	must.OK(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestStatusAndOutput(t *testing.T) {
	bad := write(t, "bad.sql", "CREATE TABLE t (id nonsense);")
	quick := []string{"success", "killed", "not found", "bad script", "a server's flag"}
	for name, c := range testskip.NamedCases(t, quick, map[string]struct {
		args []string
		want result // The standard error must contain want.stderr, and be empty if that is.
	}{
		"success": {[]string{"--", "true"}, result{"", unused, 0}},
		"failure": {[]string{"--", "sh", "-c", "echo out; exit 7"}, result{"out\n", "", 7}},
		"killed":  {[]string{"--", "sh", "-c", "kill -TERM $$"}, result{"", "", 143}},
		"verbatim arguments": {[]string{
			"--", "printf", "[%s]", "a,b", `"q"`, "", " ", "--", "--all", "--help", "postgres://u:p@127.0.0.1",
		},
			result{`[a,b]["q"][][ ][--][--all][--help][postgres://u:p@127.0.0.1]`, unused, 0}},
		"no separator": {[]string{"--database", "app", "sh", "-c", "echo $PGDATABASE", "--ids"},
			result{"app\n", unused, 0}},
		"core limit": {[]string{"--", "sh", "-c", "ulimit -Hc"},
			result{run(t, exec.Command("sh", "-c", "ulimit -Hc")).stdout, unused, 0}},
		"not found":      {[]string{"--", "no-such-program"}, result{"", "command not found", 127}},
		"path not found": {[]string{"--", "./no-such-program"}, result{"", "command not found", 127}},
		"not executable": {[]string{"--", bad}, result{"", "permission denied", 126}},
		"bad script": {[]string{"--init", bad, "--", "echo", "ran"},
			result{"", `type "nonsense" does not exist`, 125}},
		"a server's flag":    {[]string{"--data-dir", "data", "--", "true"}, result{"", "--data-dir", 2}},
		"configuration file": {[]string{"--config", bad, "--", "true"}, result{"", "reads no configuration file", 2}},
		"old version":        {[]string{"--postgresql-version", "14", "--", "true"}, result{"", "from 15 on", 2}},
	}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := run(t, command(t, c.args...))
			if got.stdout != c.want.stdout || got.status != c.want.status ||
				!strings.Contains(got.stderr, c.want.stderr) || (c.want.stderr == "" && got.stderr != "") {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestServerConfigurationIsIgnored(t *testing.T) {
	home := t.TempDir()
	cmd := command(t, "--", "sh", "-c", "echo $PGHOST:$PGPORT")
	cmd.Env = append(cmd.Env, "HOME="+home, "TMPDIR="+home, "SEQD_DATA_DIR="+home+"/data",
		"SEQD_LISTEN=127.0.0.1:1", "SEQD_JOIN=127.0.0.1:1",
		"SEQD_ARCHIVE=postgresql://127.0.0.1:1/archive", "SEQD_PASSWORD=secret", "SEQD_EXISTING_CLUSTER=true",
		"SEQD_INIT=missing.sql", "SEQD_SOCKET_DIR="+home,
		"SEQD_CONFIG="+write(t, "seqd.yaml", "database: live\nnot-a-key: 1\ndata-dir: "+home+"/other\n"))

	got := run(t, cmd)
	if got.status != 0 || strings.Count(got.stderr, "\n") != 1 || !strings.Contains(got.stderr, unused) {
		t.Fatalf("got %+v", got)
	}

	conn, err := net.Dial("tcp", strings.TrimSpace(got.stdout))
	if err == nil && conn.Close() == nil && serverIsLeft(home) {
		t.Error("the server is still running")
	}

	for _, dir := range []string{home, cmd.Dir} {
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("the command left %v in %s (error: %v)", left, dir, err)
		}
	}
}

// serverIsLeft reports whether a process has the given home directory. Another test's server may have taken the port.
func serverIsLeft(home string) bool {
	files, _ := filepath.Glob("/proc/[0-9]*/environ")
	for _, file := range files {
		if environment, _ := os.ReadFile(file); bytes.Contains(environment, []byte("HOME="+home+"\x00")) {
			return true
		}
	}

	return false
}

func TestPsqlIsTheDefault(t *testing.T) {
	psql := pgserver.Program(t, "psql")
	schema := write(t, "schema.sql", "CREATE SEQUENCE s START 7;")
	for range 8 {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			cmd := command(t, "--init", schema, "--database", "my app", "--superuser", "owner",
				"--set", "timezone=Asia/Tokyo")
			cmd.Env = append(cmd.Env, "PATH="+filepath.Dir(psql)+":/usr/bin:/bin", "PSQLRC=/dev/null",
				"PGHOSTADDR=127.0.0.2", "PGSERVICE=live", "PGSSLMODE=require")
			cmd.Stdin = strings.NewReader(`SELECT nextval('s'), current_database(), current_user, current_setting('timezone') \g (format=unaligned tuples_only)`)
			if got, want := run(t, cmd), (result{stdout: "7|my app|owner|Asia/Tokyo\n"}); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

func TestInitReadsTheCallersDescriptors(t *testing.T) {
	t.Parallel()

	third, err := os.Open(write(t, "schema.sql", "SELECT setval('s', 7);"))
	must.OK(t, err)
	defer third.Close()

	cmd := command(t, "--init", "/dev/stdin", "--init", "/dev/fd/3", "--",
		pgserver.Program(t, "psql"), "-XAtc", "SELECT nextval('s')")
	cmd.Stdin = strings.NewReader("CREATE SEQUENCE s;")
	cmd.ExtraFiles = []*os.File{third}
	if got, want := run(t, cmd), (result{stdout: "8\n"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestIDsNeedADisposableServer(t *testing.T) {
	for _, flags := range []string{"--data-dir " + t.TempDir(), "--ephemeral --join " + ports.AddrForTest(t)} {
		args := append([]string{"--ids", "large", "--listen", "127.0.0.1:0", "--cluster-listen", "127.0.0.1:0"},
			strings.Fields(flags)...)
		if _, err := seqdserver.Run(args...); err == nil || !strings.Contains(err.Error(), "--ids: ") {
			t.Errorf("%s: got %v", flags, err)
		}
	}
}

func TestServerWithIDsStaysAlone(t *testing.T) {
	alone := ports.AddrForTest(t)
	other := ports.AddrForTest(t)
	seqdserver.ForTest(t, seqdserver.Options{Args: []string{"--ids", "large", "--cluster-listen", alone}})
	seqdserver.ForTest(t, seqdserver.Options{Args: []string{"--cluster-listen", other}})

	const want = "a server with --ids cannot be part of a cluster"
	if _, err := seqdserver.Run("cluster", "join", "--node", alone, other); err == nil ||
		!strings.Contains(err.Error(), want) {
		t.Errorf("joining another cluster: got %v", err)
	}

	joiner, err := proc.Start(seqdserver.Cmd(t.Context(), "--ephemeral",
		"--listen", "127.0.0.1:0", "--socket-dir", "off",
		"--cluster-listen", ports.AddrForTest(t), "--join", alone), syscall.SIGKILL, nil)
	must.OK(t, err)
	sqltest.Eventually(t, "the new node logs why it cannot join", func() bool {
		return strings.Contains(joiner.Tail(), want)
	})
}

// TestResetFromEmptyTable checks which servers let setval move a sequence backward if its table has never had rows.
func TestResetFromEmptyTable(t *testing.T) {
	for name, c := range map[string]struct {
		dsn     string
		allowed bool
	}{
		"ephemeral": {seqdserver.ForTest(t, seqdserver.Options{}).DSN(), true},
		"durable":   {seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir()}).DSN(), false},
		"cluster":   {seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{}).DSN(0), false},
	} {
		err := sqltest.Connect(t, c.dsn).TryExec(`CREATE TABLE t (id serial); SELECT setval('t_id_seq', 500);
			SELECT setval('t_id_seq', coalesce(max(id), 1), max(id) IS NOT NULL) FROM t`)
		if c.allowed != (err == nil) || (err != nil && !strings.Contains(err.Error(), "55000")) {
			t.Errorf("%s: got %v, want allowed=%t", name, err, c.allowed)
		}
	}
}
