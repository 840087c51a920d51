package initdb

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/cmd/seqd/tools/proc"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

const password = "it's a Secret"

// files creates a directory with the given files, and returns its path. It compresses files whose names end in .gz.
func files(t *testing.T, contents map[string]string) string {
	t.Helper()

	dir := t.TempDir()
	for name, text := range contents {
		content := bytes.NewBufferString(text)
		if strings.HasSuffix(name, ".gz") {
			content.Reset()
			z := gzip.NewWriter(content)
			_, err := z.Write([]byte(text))
			must.OK(t, errors.Join(err, z.Close()))
		}
		must.OK(t, os.WriteFile(filepath.Join(dir, name), content.Bytes(), 0o600))
	}

	return dir
}

// server is a seqd process that may not be ready yet.
type server struct {
	*proc.Process
	t    *testing.T
	addr string
	mu   sync.Mutex
	log  strings.Builder
}

// start starts a server. If secret is not empty, it is the value of SEQD_PASSWORD.
func start(t *testing.T, secret string, args ...string) *server {
	t.Helper()

	s := &server{t: t, addr: ports.AddrForTest(t)}
	cmd := seqdserver.Cmd(context.Background(), args...)
	cmd.Env = append(cmd.Env, "SEQD_PASSWORD="+secret, "SEQD_LISTEN="+s.addr,
		"SEQD_SOCKET_DIR=off", "SEQD_CLUSTER_LISTEN=127.0.0.1:0")
	var err error

	s.Process, err = proc.Start(cmd, syscall.SIGKILL, func(line string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.log.WriteString(line + "\n")
	})

	must.OK(t, err)
	t.Cleanup(func() { _ = s.Stop(syscall.SIGKILL, seqdserver.StopTimeout) })
	return s
}

func (s *server) logged(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.log.String(), text)
}

// await waits until the server has logged text.
func (s *server) await(text string) *server {
	s.t.Helper()
	for range seqdserver.Attempts() {
		if s.logged(text) {
			return s
		}
	}

	s.t.Fatalf("the server did not log %q:\n%s", text, s.Tail())
	return nil
}

// query returns the first value that sql returns, or the SQLSTATE of the error.
func (s *server) query(options, secret, sql string) string {
	s.t.Helper()
	host, port, _ := strings.Cut(s.addr, ":")
	dsn := fmt.Sprintf("host=%s port=%s user=postgres dbname=postgres sslmode=disable %s", host, port, options)

	var rows sqltest.Rows
	conn, err := sqltest.TryConnect(s.t, dsn, func(config *pgx.ConnConfig) { config.Password = secret })
	if err == nil {
		defer conn.Close()
		rows, err = conn.TryRows(sql)
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}

	must.OK(s.t, err)
	return rows[0][0]
}

func (s *server) expect(options, secret, sql, want string) {
	s.t.Helper()
	if got := s.query(options, secret, sql); got != want {
		s.t.Errorf("%s: %s: got %q, want %q\n%s", options, sql, got, want, s.Tail())
	}
}

func TestInitializesOnce(t *testing.T) {
	t.Parallel()

	scripts := files(t, map[string]string{
		"1.sql": "\ufeffcreate table t (id serial, v text);\r\ninsert into t (v) values ('a;b');\n\\ir rows.inc\n" +
			"select 'create database \"other db\"' \\gexec\ncreate role joe login password 'j'",
		"rows.inc":    "copy t (v) from stdin;\nc\n\\.\n",
		"2.sql.gz":    "\\restrict key\n\\connect -reuse-previous=on \"dbname='other db'\"\ncreate sequence s start 7;\n\\unrestrict key\n",
		".hidden.sql": "not SQL",
	})

	file := filepath.Join(files(t, map[string]string{"password": password + "\r\n"}), "password")
	args := []string{"--data-dir", t.TempDir(), "--password-file", file, "--superuser", "App",
		"--database", "ids", "--init", scripts,
		"--set", "log_statement=all", "--set", "timezone=Asia/Tokyo"}
	const app = "user=App dbname=ids"
	s := start(t, "", args...).await("ready:").await("ignoring file")
	s.expect(app, "", "select 1", "28P01")
	s.expect(app, "wrong", "select 1", "28P01")
	s.expect(app, password, "select nextval('t_id_seq')", "3")
	s.expect(app, password, "select string_agg(rolname, ',') from pg_roles where rolsuper", "App")
	s.expect(app, password, "select count(*) from pg_settings where setting like '%Sec' || 'ret%'", "0")
	s.expect("user=App dbname='other db'", password, "select nextval('s')", "7")
	s.expect("user=joe", "j", "select current_setting('timezone') || current_setting('log_statement')", "Asia/Tokyoall")

	if s.logged("Secret") || s.logged("SCRAM-SHA-256$") {
		t.Errorf("the log contains the password or its verifier:\n%s", s.Tail())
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
		s := start(t, "old", "--data-dir", data, "--init", files(t, map[string]string{"1.sql": first, c.name: c.text}))
		must.OK(t, s.Wait(seqdserver.StopTimeout))
		if s.ExitCode() != 1 || !s.logged(c.message) || s.logged("ready:") || s.logged("level=ERROR") {
			t.Errorf("%q: exit status %d, want 1 and %q:\n%s", c.text, s.ExitCode(), c.message, s.Tail())
		}
	}

	slow := files(t, map[string]string{"1.sql": first, "2.sql": "select pg_sleep(600)"})
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		s := start(t, "old", "--data-dir", data, "--init", slow).await("2.sql")
		s.expect("", "old", "select 1", "57P03")
		must.OK(t, s.Stop(sig, seqdserver.StopTimeout))
	}

	s := start(t, password, "--data-dir", data, "--init", filepath.Join(slow, "1.sql")).await("ready:")
	s.expect("", password, "select nextval('s')", "2")
}

// TestPasswordOnExistingCluster checks that a password closes a cluster that was created without one, and that its
// owner can then set the password through the Unix socket.
func TestPasswordOnExistingCluster(t *testing.T) {
	t.Parallel()

	data := ports.SocketDir(t)
	must.OK(t, start(t, "", "--data-dir", data).await("ready:").Stop(syscall.SIGTERM, seqdserver.StopTimeout))
	dir := files(t, map[string]string{"1.sql": "create sequence s", "hba": "host all all all trust"})
	s := start(t, password, "--data-dir", data, "--socket-dir", data, "--init", dir).await("ready:")
	s.await("the configured password is not the superuser's password")
	s.expect("", password, "select 1", "28P01")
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

	start(t, "", "--data-dir", data).await("clients can log in without it")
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
			"--join", strings.Join(peers, ","), "--bootstrap-expect", "3", "--init", scripts))
	}

	for i, s := range nodes {
		s.await("ready:").expect("", password, "select nextval('t_id_seq')", fmt.Sprint(i+2))
		s.expect("", "", "select 1", "28P01")
		if ran := s.logged("running initialization script"); ran != (i == 0) {
			t.Errorf("node %d ran the script: %v; want only node 0 to run it", i, ran)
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
	must.OK(t, start(t, "", "--data-dir", unused, "--node-id", "n0").await("ready:").Stop(syscall.SIGTERM,
		seqdserver.StopTimeout))
	node(0, unused).await("not ready yet")
	await("unavailable: the node is waiting", "health")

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
