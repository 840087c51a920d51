package initdb

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

func TestInitializesOnce(t *testing.T) {
	t.Parallel()

	scripts := files(t, map[string]string{
		"1.sql": "\ufeffcreate table t (id serial, v text);\r\ninsert into t (v) values ('a;b');\n\\ir rows.inc\n" +
			"select 'create database \"other db\"' \\gexec\ncreate role joe login password 'j'",
		"rows.inc":    "copy t (v) from stdin;\nc\n\\.\n",
		"2.sql.gz":    "\\restrict key\n\\connect -reuse-previous=on \"dbname='other db'\"\ncreate sequence s start 7;\n\\unrestrict key\n",
		".hidden.sql": "not SQL",
		"3.SQL":       "not SQL",
	})

	file := filepath.Join(files(t, map[string]string{"password": password + "\r\n"}), "password")
	args := []string{"--data-dir", t.TempDir(), "--password-file", file, "--superuser", "App",
		"--database", "ids", "--init", scripts,
		"--set", "log_statement=all", "--set", "timezone=Asia/Tokyo"}
	const app = "user=App dbname=ids"
	created := initialize(t, "", args...).await("3.SQL")
	s := start(t, "", args...).await("ready:")
	s.expect(app, "", "select 1", "28P01")
	s.expect(app, "wrong", "select 1", "28P01")
	s.expect(app, password, "select nextval('t_id_seq')", "3")
	s.expect(app, password, "select string_agg(rolname, ',') from pg_roles where rolsuper", "App")
	s.expect(app, password, "select count(*) from pg_settings where setting like '%Sec' || 'ret%'", "0")
	s.expect("user=App dbname='other db'", password, "select nextval('s')", "7")
	s.expect("user=joe", "j", "select current_setting('timezone') || current_setting('log_statement')", "Asia/Tokyoall")

	if log := created.Tail() + s.Tail(); strings.Contains(log, "Secret") || strings.Contains(log, "SCRAM-SHA-256$") {
		t.Errorf("the output contains the password or its verifier:\n%s", log)
	}

	must.OK(t, s.Stop(syscall.SIGKILL, seqdserver.StopTimeout))
	s = start(t, "", args...).await("ready:").await("skipping initialization")
	s.expect(app, password, "select string_agg(v, ' ' order by id) from t", "a;b c")
	s.expect(app, password, "select nextval('t_id_seq') > 3", "t")
}

func TestFailureKeepsNothing(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)
	t.Parallel()

	data := t.TempDir()
	const first = "create sequence s; select nextval('s');"
	for _, c := range []struct{ name, text, message string }{
		{"2.sql", "\n-- comment\nselect 1 / 0;", "2.sql:3: ERROR: division by zero (SQLSTATE 22012)"},
		{"2.sql", "create table t (a int);\ncopy t from stdin;\nx\n\\.\n", "2.sql:2: ERROR: invalid input syntax"},
		{"2.sql", "set check_function_bodies = off; create table t (a int);\ncopy t from stdin;\n1\n2",
			"may be truncated"},
		{"2.sql", "begin; create table t ();", "ends inside a transaction block"},
		{"2.sql", `\! true`, `2.sql:1: the psql command \! is not supported`},
		{"2.sql", `\c missing`, `database "missing" does not exist`},
		{"2.sql", `\ir 2.sql`, "nested more than"},
		{"2.sh", "true", "2.sh: this type of initialization script is not supported"},
	} {
		scripts := files(t, map[string]string{"1.sql": first, c.name: c.text})
		s := start(t, "old", "init", "--data-dir", data, "--init", scripts)
		must.OK(t, s.Wait(seqdserver.StopTimeout))
		if s.ExitCode() != 1 || !s.logged(c.message) || !s.logged("run seqd init again") || s.logged("level=ERROR") {
			t.Errorf("%q: exit status %d, want 1 and %q:\n%s", c.text, s.ExitCode(), c.message, s.Tail())
		}
	}

	s := startNew(t, password, "--data-dir", data, "--init", files(t, map[string]string{"1.sql": first}))
	s.await("ready:").expect("", password, "select nextval('s')", "2")
}

// TestConnectionClosesDuringCopy checks that the script stops with the server's error. The COPY has no end marker,
// which would be the error if its remaining rows were read.
func TestConnectionClosesDuringCopy(t *testing.T) {
	t.Parallel()

	script := "create table t (v text);\ncopy t from stdin;\n" + strings.Repeat("row\n", 1<<20)
	start(t, "", "--ephemeral", "--max-message-size=4KiB", "--init", files(t, map[string]string{"1.sql": script})).
		exits(1, "1.sql:2: FATAL: message of", "raise --max-message-size")
}

// TestEphemeralServerRunsScripts checks that clients are rejected until the scripts have finished.
func TestEphemeralServerRunsScripts(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)
	t.Parallel()

	slow := files(t, map[string]string{"1.sql": "select pg_sleep(600)"})
	start(t, "", "--ephemeral", "--init", slow).await("1.sql").neverServed().stop()
	start(t, "", "--ephemeral", "--init", orders(t)).await("ready:").expect("", "", nextOrder, "1")
}

// TestPasswordOnExistingCluster checks that a password closes a cluster that was created without one, and that its
// owner can then set the password through the Unix socket.
func TestPasswordOnExistingCluster(t *testing.T) {
	t.Parallel()

	data := ports.SocketDir(t)
	must.OK(t, startNew(t, "", "--data-dir", data).await("ready:").Stop(syscall.SIGTERM, seqdserver.StopTimeout))
	dir := files(t, map[string]string{"1.sql": "create sequence s", "hba": "host all all all trust"})
	s := start(t, password, "--data-dir", data, "--socket-dir", data, "--init", dir).await("ready:")
	s.await("the configured password is not the superuser's password")
	s.expect("", password, "select 1", "28000") // No role has a password yet.
	s.expect("host="+data, "", "alter role postgres password 'new'; select 1", "1")
	s.expect("", "new", "select nextval('s')", "42P01")
	must.OK(t, s.Stop(syscall.SIGTERM, seqdserver.StopTimeout))

	s = start(t, "new", "--data-dir", data, "--hba-file", filepath.Join(dir, "hba")).await("ready:")
	s.expect("", "", "select 1", "28P01")
	s.expect("", "new", "select 1", "1")
	must.OK(t, s.Stop(syscall.SIGTERM, seqdserver.StopTimeout))

	s = start(t, "new", "--data-dir", data, "--allow-unauthenticated").
		await("has no effect, because a password").await("ready:")
	s.expect("", "wrong", "select 1", "28P01")
	must.OK(t, s.Stop(syscall.SIGTERM, seqdserver.StopTimeout))

	// Without the password option, the server's OS user needs none.
	start(t, "", "--data-dir", data).await("ready:").expect("", "", "select 1", "1")
}

func TestClusterInitializesOnce(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	scripts := files(t,
		map[string]string{"1.sql": "create table t (id serial); insert into t default values; select pg_sleep(1.2)"})
	peers := []string{ports.AddrForTest(t), ports.AddrForTest(t), ports.AddrForTest(t)}
	var nodes []*server
	for i, addr := range peers {
		storage := "--data-dir=" + t.TempDir()
		if i == 2 {
			storage = "--ephemeral"
		}
		nodes = append(nodes, start(t, password, storage, "--node-id", fmt.Sprint("n", i), "--cluster-listen", addr,
			"--join", strings.Join(peers, ","), "--init", scripts))
	}

	paste(t, commandAfter(t, nodes[0].remedy("first start"), "on one node only: ")).
		exits(0, "running initialization script", "do not run seqd init on them")

	for i, s := range nodes {
		s.await("ready:").expect("", password, "select nextval('t_id_seq')", fmt.Sprint(i+2))
		s.expect("", "", "select 1", "28P01")
		if s.logged("running initialization script") {
			t.Errorf("node %d ran the script again", i)
		}
	}

	for range seqdserver.Attempts() {
		if status, _ := seqdserver.Run("cluster", "status", "--node", peers[0]); strings.Count(status, " voter") == 2 {
			break
		}
	}

	must.OK(t, nodes[0].Stop(syscall.SIGKILL, seqdserver.StopTimeout))
	nodes[1].expect("", password, "insert into t default values; select count(*) = 2 and max(id) > 4 from t", "t")
}

func TestInvalidFlags(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)
	t.Parallel()

	dir := files(t, map[string]string{"empty": "\n", "two": "a\nb\n"})
	for _, c := range []struct{ secret, flag, message string }{
		{password, "--password-file=" + dir + "/two", "cannot be combined with the environment variable"},
		{"", "--password-file=" + dir + "/empty", "single line"},
		{"", "--password-file=" + dir + "/two", "single line"},
		{"", "--password-file=" + dir + "/missing", "no such file"},
		{"", "--set=timezone", "expected NAME=VALUE"},
		{"", "--set=timezon=UTC", "unrecognized configuration parameter"},
		{"", "--set=search_path=app,statement_timeout=5s", "contains another assignment"},
		{"", "--set=search_path=app\nwork_mem=much", "invalid value"},
		{"", "--set=work_mem=much", "invalid value"},
	} {
		s := start(t, c.secret, "--ephemeral", c.flag)
		must.OK(t, s.Wait(seqdserver.StopTimeout))
		if s.ExitCode() != 2 || !s.logged(c.message) {
			t.Errorf("%s: exit status %d, want 2 and %q:\n%s", c.flag, s.ExitCode(), c.message, s.Tail())
		}
	}
}

// TestHealthOfNodesThatCannotServe checks two nodes that answer on the cluster port but reject all clients: an unused
// node that waits for the others, and a member that has lost its data directory.
func TestHealthOfNodesThatCannotServe(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	peers := []string{ports.AddrForTest(t), ports.AddrForTest(t), ports.AddrForTest(t)}
	node := func(i int, dir string) *server {
		return start(t, "", "--data-dir", dir, "--node-id", fmt.Sprint("n", i), "--cluster-listen", peers[i],
			"--join", strings.Join(peers, ","), "--bootstrap-expect", "3")
	}

	await := func(want string, args ...string) {
		t.Helper()

		out := ""
		for range seqdserver.Attempts() {
			out, _ = seqdserver.Run(append(args, "--node", peers[0])...)
			if strings.Contains(out, want) {
				return
			}
		}

		t.Fatalf("%s: got %q, want %q", args, out, want)
	}

	unused := t.TempDir()
	startNew(t, "", "--data-dir", unused, "--node-id", "n0").await("ready:").stop()
	node(0, unused).await("not ready yet")
	await("unavailable: this node is the only member of its cluster, and is waiting", "health")

	node(1, t.TempDir())
	last := node(2, t.TempDir()).await("ready:")
	await("healthy: all 3", "health")

	// A transfer succeeds only to a voter.
	await("leadership transferred", "cluster", "transfer", peers[2])
	await("leadership transferred", "cluster", "transfer", peers[1])
	must.OK(t, last.Stop(syscall.SIGKILL, seqdserver.StopTimeout))
	emptied := t.TempDir()
	lost := start(t, "", "--data-dir", emptied, "--node-id", "n2", "--cluster-listen", peers[2],
		"--join", ports.AddrForTest(t)).await("not ready yet")
	await(`degraded: node "n2"`, "health")
	must.OK(t, lost.Stop(syscall.SIGTERM, seqdserver.StopTimeout))
	node(2, emptied).await("ready:") // With its usual flags, the node rejoins.
	await("healthy: all 3", "health")
}
