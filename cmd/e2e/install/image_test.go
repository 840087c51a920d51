package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/netlab"
	"seqd/cmd/e2e/harness/sqltest"
)

// TestImage runs the image's entry point in namespaces, and connects to it from outside.
func TestImage(t *testing.T) {
	t.Parallel()

	lab := netlab.ForTest(t, 3)
	i := unpackImage(t)
	t.Run("postgres", func(t *testing.T) { testAsPostgres(t, i.forTests, lab) })
	t.Run("logins", func(t *testing.T) { testImageLogins(t, i.forTests) })
	t.Run("initialization", func(t *testing.T) { testSlowInitialization(t, i.forTests) })
	t.Run("scripts", func(t *testing.T) { testImageScripts(t, i) })
	t.Run("init beside", func(t *testing.T) { testInitBeside(t, i) })
	t.Run("init before", func(t *testing.T) { testInitBefore(t, i) })
	t.Run("restore and move", func(t *testing.T) { testRestoreAndMove(t, i, lab) })
	t.Run("seqd", func(t *testing.T) { testAsSeqd(t, i, lab) })
	t.Run("test flags", func(t *testing.T) { testFlagsForTests(t, i, lab) })
	t.Run("compose", func(t *testing.T) { testCompose(t, i, lab) })
	t.Run("archive over TLS", func(t *testing.T) { testArchiveTLS(t, i, lab) })

	t.Run("licenses", func(t *testing.T) {
		text, err := os.ReadFile(filepath.Join(i.root, "usr/share/doc/seqd/THIRD-PARTY-LICENSES"))
		must.OK(t, err)

		for part, want := range map[string]bool{
			"The Go standard library": true, "github.com/hashicorp/raft v": true, "Mozilla Public License": true,
			"mvdan.cc/sh/v3 v": true, "CA certificates": true, "chromedp": false,
		} {
			if strings.Contains(string(text), part) != want {
				t.Errorf("THIRD-PARTY-LICENSES contains %q: got %v, want the opposite", part, !want)
			}
		}
	})
}

// expectQuery checks that the first value of a query, or its error, contains the given text.
func expectQuery(t *testing.T, url, sql, want string) {
	t.Helper()

	rows, err := sqltest.TryRun(t.Context(), url, sql)
	got := fmt.Sprint(err)
	if err == nil {
		got = "value " + rows[0][0]
	}
	if !strings.Contains(got, want) {
		t.Errorf("%s: %s: got %s, want %s", url, sql, got, want)
	}
}

func initScript(t *testing.T, sql string) mount {
	t.Helper()
	file := filepath.Join(t.TempDir(), "1.sql")
	must.OK(t, os.WriteFile(file, []byte(sql), 0o644))
	return mount{file, "/docker-entrypoint-initdb.d/1.sql"}
}

const postgresReady = "database system is ready to accept connections"

func testFlagsForTests(t *testing.T, i *image, lab *netlab.Lab) {
	env := []string{"POSTGRES_PASSWORD=secret", "SEQD_EPHEMERAL=true", "SEQD_IDS=large", "SEQD_POSTGRESQL_VERSION=17",
		"SEQD_EXISTING_CLUSTER=true"}
	c := i.create(t, lab.Prefix(0), env, initScript(t, "create sequence orders")).start("postgres")
	c.awaitLog(postgresReady, 2).await(c.healthy)
	expectQuery(t, "postgresql://postgres:secret@"+lab.Addr(0)+":5432/postgres",
		"select (nextval('orders') > 2 ^ 53) || version()", "value truePostgreSQL 17")
	c.stop()
}

func testAsPostgres(t *testing.T, i *image, lab *netlab.Lab) {
	env := []string{"POSTGRES_USER=test", "POSTGRES_PASSWORD=secret", "POSTGRES_DB=ids"}
	mounts := []mount{i.volume(t, "/var/lib/postgresql/18/docker"), initScript(t, "create sequence orders start 1000")}
	c := i.create(t, lab.Prefix(0), env, mounts...).start("postgres", "-c", "fsync=off", "-c", "max_connections=77")
	c.awaitLog(postgresReady, 2).await(c.healthy)
	url := "postgresql://test:secret@" + lab.Addr(0) + ":5432/ids"
	expectQuery(t, url, "select nextval('orders') || current_setting('max_connections')", "value 100077")
	expectQuery(t, url, "select upper('é') || current_setting('lc_ctype')", "value ÉC.UTF-8")
	expectQuery(t, strings.Replace(url, "secret", "wrong", 1), "select 1", "28P01")

	// Health checks, and the probes of Testcontainers.
	for _, script := range []string{
		"pg_isready", `pg_isready -U "${POSTGRES_USER}" -d $POSTGRES_DB || exit 1`,
		"PGPASSWORD=secret pg_isready --host localhost --username test --dbname ids",
		"PGPASSWORD='secret' psql --username test --dbname ids --host 127.0.0.1 -c 'select version();'",
		"true && (\ncat /proc/net/tcp* | awk '{print $2}' | grep -i :1538 ||\nnc -vz -w 1 localhost 5432 ||\nfalse\n)\n",
		"while true; do ( true && (grep -i ':0*1538' /proc/net/tcp* || nc -vz -w 1 localhost 5432) ) && exit 0 || sleep 0.1; done",
	} {
		c.expect(0, "", "/bin/sh", "-c", script)
	}

	c.expect(0, "CREATE DATABASE", "psql", "-v", "ON_ERROR_STOP=1", "-U", "test", "-d", "postgres",
		"-c", `CREATE DATABASE "copy" WITH TEMPLATE "ids" OWNER "test"`)
	c.expect(1, "division by zero", "psql", "ids", "-c", "select 1/0")
	c.expect(0, " a \n---\n 1\n(1 row)\n", "psql", "ids", "-c", "select 1 as a")
	c.expect(3, "<stdin>:1: ERROR", "sh", "-c", "echo 'select 1/0;' | psql ids -v ON_ERROR_STOP=1")
	c.expect(2, "28P01", "psql", "-h", "127.0.0.1", "ids", "-c", "select 1")
	c.expect(2, "psql -h /var/run/postgresql -p 5432 -U test -d ids", "psql", "-h", "127.0.0.1", "ids", "-c", "select 1")

	output, err := c.command(1234, "psql", "ids", "-c", "select 1").CombinedOutput()
	if !strings.Contains(string(output), "28P01") {
		t.Errorf("login of another OS user on the Unix socket: got %v, want 28P01\n%s", err, output)
	}

	c.stop()

	// The same container starts again after a crash, also if a shell runs the entry point.
	c.start().awaitLog(postgresReady, 2)
	must.OK(t, end(c.process, syscall.SIGKILL))
	c.start("sh", "-c", "exec docker-entrypoint.sh postgres").awaitLog(postgresReady, 2)
	c.expect(0, "/var/run/postgresql:5432 - accepting connections", "pg_isready")
	must.OK(t, end(c.process, syscall.SIGTERM))
	c.expect(2, "no response", "pg_isready")

	// A new container with the same volume continues the sequence.
	c = i.create(t, lab.Prefix(0), env, mounts...).start().awaitLog(postgresReady, 2)
	expectQuery(t, url, "select nextval('orders')", "value 1001")
	c.stop()

	// A bind mount that belongs to root.
	c = i.create(t, ownNetwork, env, mount{t.TempDir(), "/var/lib/postgresql/data"})
	c.expect(1, "user 65532 cannot write to the data directory", i.Entrypoint...)
}

// testImageLogins runs the usual health checks, as the server's user and as root.
func testImageLogins(t *testing.T, i *image) {
	const socket, tcp = "psql -c 'select 1'", "psql -h localhost -c 'select 1'"
	for _, x := range []struct {
		env    string
		user   int
		checks []string
	}{
		{"POSTGRES_PASSWORD=secret", imageUser, []string{socket, "PGPASSWORD=secret " + tcp}},
		{"POSTGRES_PASSWORD=secret SEQD_EPHEMERAL=true", 1234, []string{socket, "PGPASSWORD=secret " + tcp}},
		{"POSTGRES_HOST_AUTH_METHOD=trust", 1234, []string{socket, tcp}},
		{"", imageUser, []string{socket}},
		{"SEQD_EPHEMERAL=true", imageUser, []string{socket}},
	} {
		c := i.create(t, ownNetwork, strings.Fields(x.env)).startAs(x.user).awaitLog("ready:", 1)
		for _, user := range []int{x.user, 0} {
			for _, check := range append(x.checks, "pg_isready", "pg_isready -h localhost") {
				if out, err := c.command(user, "sh", "-c", check).CombinedOutput(); err != nil {
					t.Errorf("%s as user %d, in a container with %+v: %v\n%s", check, user, x, err, out)
				}
			}
		}

		c.stop()
	}
}

// testImageScripts checks the order of the scripts, their down files, and that they and psql obey PGOPTIONS.
func testImageScripts(t *testing.T, i *image) {
	const setting = "current_setting('seqd.skip_unsupported')"
	dir := t.TempDir()
	must.OK(t, os.Chmod(dir, 0o755))
	for name, sql := range map[string]string{
		"V10__a.sql": "\\connect postgres\ncreate table t as select " + setting + " as v",
		"V2__b.sql":  "update t set v = v || ' in scripts, '",
		"U2__b.sql":  "drop table t",
	} {
		must.OK(t, os.WriteFile(filepath.Join(dir, name), []byte(sql), 0o644))
	}

	scripts := mount{dir, "/docker-entrypoint-initdb.d"}
	env := []string{"POSTGRES_PASSWORD=secret", "PGOPTIONS=-c seqd.skip_unsupported=on"}
	for _, c := range []*container{
		i.forTests.create(t, ownNetwork, env, scripts),
		i.create(t, ownNetwork, append(env, "SEQD_EPHEMERAL=true"), scripts),
	} {
		c.start().awaitLog(postgresReady, 2)
		c.expect(0, "on in scripts, on", "psql", "-c", `\connect postgres`, "-c", "select v || "+setting+" from t")
		c.stop()
	}
}

func testSlowInitialization(t *testing.T, i *image) {
	c := i.create(t, ownNetwork, []string{"POSTGRES_PASSWORD=secret"}, initScript(t, "select pg_sleep(600)"))
	c.start().awaitLog("running initialization script", 1)
	c.expect(2, "no response", "pg_isready", "--timeout=0")

	if c.healthy() || strings.Contains(c.process.Tail(), "ready") {
		t.Errorf("the container is healthy or ready during initialization:\n%s", c.process.Tail())
	}

	must.OK(t, end(c.process, syscall.SIGTERM))
	c.start().awaitLog("running initialization script", 1) // The first attempt has left no cluster.
	must.OK(t, end(c.process, syscall.SIGTERM))
}

// nextval calls nextval over TCP, with the password "secret".
func (c *container) nextval(want string) {
	c.t.Helper()
	c.expect(0, "value "+want+"\n", "psql", "postgresql://postgres:secret@127.0.0.1:5432/postgres",
		"-Atc", "select 'value ' || nextval('orders')")
}

// testInitBeside creates the cluster of a waiting container. Its data directory is not the default, and it has no port
// at which seqd init could find it.
func testInitBeside(t *testing.T, i *image) {
	const dir = "/var/lib/postgresql/data"
	env := []string{"POSTGRES_PASSWORD=secret", "TZ=Asia/Tokyo", "SEQD_SET=work_mem=1MB", "SEQD_CLUSTER_LISTEN=off"}
	mounts := []mount{i.volume(t, dir), initScript(t, "create sequence orders")}
	must.OK(t, os.WriteFile(filepath.Join(mounts[0].from, "seqd-data-is-elsewhere"), nil, 0o644)) // From 1.1.0.

	c := i.create(t, ownNetwork, env, mounts...).start().awaitEmpty(dir).awaitLog("an earlier container", 1)
	c.expect(1, "rejecting connections", "pg_isready", "--timeout=0")
	if log := c.process.Tail(); c.healthy() || strings.Contains(log, "initialization script") {
		t.Errorf("the container is healthy, or has run its script:\n%s", log)
	}

	c.expect(2, "an earlier container", "seqd", "init")
	must.OK(t, os.Remove(filepath.Join(mounts[0].from, "seqd-data-is-elsewhere")))
	c.expect(0, " in "+dir+",", "seqd", "init")
	c.awaitLog(postgresReady, 2).nextval("1")
	c.expect(1, "already holds a cluster", "seqd", "init")
	c.stop()

	ephemeral := i.create(t, ownNetwork, append(env, "SEQD_EPHEMERAL=true"), mounts...)
	ephemeral.expect(2, dir+" holds a cluster", i.Entrypoint...)

	// A container without the volume waits again.
	i.create(t, ownNetwork, env, mounts[1]).start().awaitEmpty("/var/lib/seqd").stop()
}

// testInitBefore creates the cluster in a container of its own.
func testInitBefore(t *testing.T, i *image) {
	env := []string{"POSTGRES_PASSWORD=secret", "PGDATA=/var/lib/postgresql/17/docker"}
	mounts := []mount{i.volume(t, "/var/lib/postgresql"), initScript(t, "create sequence orders")}
	i.create(t, ownNetwork, env, mounts...).expect(0, " in /var/lib/postgresql/17/docker,", i.Entrypoint[0], "init")

	c := i.create(t, ownNetwork, env, mounts...).start().awaitLog(postgresReady, 2)
	c.nextval("1")
	c.stop()
}

// testRestoreAndMove runs the manual's commands that restore a backup in a container, and that confirm a move.
func testRestoreAndMove(t *testing.T, i *image, lab *netlab.Lab) {
	const dir = "/var/lib/seqd"
	move := manual.Blocks(manual.Section(t, containersPage, "Moving a volume"))
	_, confirm, _ := strings.Cut(move[0].Commands[0], "localhost/seqd ")

	env := []string{"POSTGRES_PASSWORD=secret"}
	c := i.forTests.create(t, lab.Prefix(0), env).start().awaitLog(postgresReady, 2)
	app, sh := openShop(t, lab, "postgresql://postgres:secret@"+lab.Addr(0)+":5432/postgres", "5432")
	sh.expect(c, 0, "docker exec -i seqd seqd backup - >seqd.backup")
	app.use()
	c.stop()

	volume := i.volume(t, dir)
	c = i.create(t, lab.Prefix(0), env, volume).start().awaitEmpty(dir)
	for _, line := range restoreCommands(t)[0].Commands {
		sh.expect(c, 0, line)
	}

	app.use()
	c.stop()

	moved := mount{filepath.Join(t.TempDir(), "moved"), dir}
	must.OK(t, exec.Command("cp", "-a", volume.from, moved.from).Run())
	c = i.create(t, ownNetwork, env, moved)
	c.start().awaitLog("is a copy", 1)
	c.expect(0, "", "sh", "-c", confirm)
	c.start().awaitLog(postgresReady, 2).stop()
}

func testAsSeqd(t *testing.T, i *image, lab *netlab.Lab) {
	c := i.create(t, lab.Prefix(0), nil, i.volume(t, "/var/lib/seqd"))
	c.expect(0, "server.pem", i.Entrypoint[0], "cert")
	c.expect(0, "created cluster", i.Entrypoint[0], "init")
	c.start().awaitLog("ready:", 1).awaitLog("no client outside this container can connect", 1).stop()
	c.start("--listen", "0.0.0.0:5433", "--allow-unauthenticated").
		awaitLog("socket in /var/lib/seqd, data in /var/lib/seqd", 1).await(c.healthy)
	expectQuery(t, "postgresql://postgres@"+lab.Addr(0)+":5433", "select 1", "value 1")
	c.expect(0, "accepting connections", "pg_isready")
	c.expect(0, "healthy: node", i.Healthcheck.Test[1:]...)
	c.stop()
	// The cluster port moves to 6100.
	c.start("--listen", "127.0.0.1:6000").awaitLog("ready:", 1).await(c.healthy).stop()
	c.expect(1, "no response", i.Healthcheck.Test[1:]...)
}
