package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testenv"
)

// client is a program that uses a server and prints the results.
type client struct {
	name string
	// version is a command that prints the installed version of the client. It fails if the client is not installed.
	version []string
	// command is called once, and returns the command line to run against each server.
	command func(t *testing.T) []string
	// through starts a proxy in front of a server, and returns the proxy for the client to connect to.
	through func(t *testing.T, on server) server
	env     []string
	local   string // Name prefix of a PostgreSQL database from which the client accesses the server.
	keys    bool   // The client creates the extension seqd_keys.
	notes   string // Remarks for the list in docs/compatibility.md.
}

const (
	python = "/usr/bin/python3" // Debian's interpreter, which finds Debian's Python packages.
	jars   = "/usr/share/java/"
	jdbc   = jars + "postgresql.jar"
)

// These interpreters belong to the releases that make clients installs.
var (
	pinnedPython  = clientenv.Main.Path("bin/python")
	asyncpgPython = clientenv.Asyncpg.Path("bin/python")
	node          = clientenv.Main.Path("bin/node")
)

func script(line ...string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		line := append([]string(nil), line...)
		file := &line[len(line)-1]
		*file, _ = filepath.Abs(filepath.Join("testdata", "clients", *file))
		if _, err := os.ReadFile(*file); err != nil { // Reading also makes go test's cache depend on the file.
			t.Fatal(err)
		}
		return line
	}
}

// python3 returns a command that prints the name of a module's metadata directory, which contains the version. Starting
// Python to ask for the version would take a hundred times as long.
func python3(module string) []string {
	return []string{"sh", "-c", "ls -d /usr/lib/python3/dist-packages/" + module + "-*info"}
}

const makeClients = ` || { echo "(to install it, run: make clients)"; false; }`

// conda is like python3, for a package that make clients installs.
func conda(env clientenv.Env, name string) []string {
	return []string{"sh", "-c", `cd "$0" && ls ` + name + "-[0-9]*" + makeClients, env.Path("conda-meta")}
}

func npm(module string) []string {
	return []string{"sh", "-c", `grep -m1 '"version":' "$NODE_PATH/` + module + `/package.json"` + makeClients}
}

// debian returns a command that prints the version of a Debian package, for clients that cannot report their own.
func debian(name string) []string { return []string{"dpkg-query", "-W", "-f", "${Version}", name} }

const goModules = "testdata/go"

func goModule(module string) []string {
	return []string{"go", "list", "-m", "-f", "{{.Version}}", module}
}

// goPrograms builds the programs in testdata/go. That directory is a separate module, so that the dependencies of these
// clients do not become dependencies of seqd.
var goPrograms = sync.OnceValues(func() (string, error) {
	sources, err := seqdserver.ReadSources(filepath.Join(goModules, "*", "*.go"), filepath.Join(goModules, "go.mod"))
	if err != nil {
		return "", err
	}
	return seqdserver.Cached("go-clients", runtime.Version()+sources, func(dir string) error {
		return goBuild(dir, "./...")
	})
})

func goProgram(name string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		dir, err := goPrograms()
		must.OK(t, err)
		return []string{filepath.Join(dir, name)}
	}
}

// goBuild builds programs without debug information, because linking takes most of the time.
func goBuild(output string, packages ...string) error {
	cmd := testenv.Tool("go", append([]string{"build", "-ldflags=-s -w", "-o", output}, packages...)...)
	cmd.Dir = goModules
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
}

// javaProgram compiles a Java program.
func javaProgram(name, classPath string, options ...string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		source := script(name + ".java")(t)[0]
		text := seqdserver.Sources(t, source)
		compiler, err := exec.LookPath("javac")
		must.OK(t, err)
		compiler, err = filepath.EvalSymlinks(compiler) // The path names the version of the JDK.
		must.OK(t, err)
		dir, err := seqdserver.Cached(name, compiler+classPath+text, func(dir string) error {
			return compileJava(dir, classPath, source)
		})
		must.OK(t, err)

		return java(name, classPath+":"+dir, options...)
	}
}

// compileJava compiles Java sources. Like the function java, it disables the JVM's optimizing compiler and its garbage
// collector threads, which only slow down a short-lived program.
func compileJava(dir, classPath string, sources ...string) error {
	line := append([]string{
		"-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-nowarn", "-proc:none", "-cp", classPath, "-d", dir,
	}, sources...)
	if out, err := exec.Command("javac", line...).CombinedOutput(); err != nil {
		return fmt.Errorf("javac: %w\n%s", err, out)
	}
	return nil
}

func java(name, classPath string, options ...string) []string {
	line := append([]string{"java", "-Xshare:auto", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}, options...)
	return append(line, "-cp", classPath, name)
}

func hibernateJars() string {
	list := []string{jdbc}
	for name := range strings.FieldsSeq("hibernate-core dom4j slf4j-api slf4j-nop antlr commons-collections3 geronimo-jpa_2.0_spec geronimo-jta-1.2-spec hibernate-commons-annotations javassist") {
		list = append(list, jars+name+".jar")
	}
	return strings.Join(list, ":")
}

// hibernateOpens is the JVM option that Hibernate needs to generate classes.
const hibernateOpens = "--add-opens=java.base/java.lang=ALL-UNNAMED"

const otherTypes = "seqd cannot compute with geometric and range types."

var clients = []client{
	{name: "pgx", version: goModule("github.com/jackc/pgx/v5"), command: goProgram("pgx")},
	{name: "lib/pq", version: goModule("github.com/lib/pq"), command: goProgram("pq")},
	{name: "GORM", version: goModule("gorm.io/gorm"), command: goProgram("gorm")},
	{name: "bun", version: goModule("github.com/uptrace/bun"), command: goProgram("bun")},
	{name: "goose, golang-migrate", version: goModule("github.com/pressly/goose/v3"),
		command: goProgram("migrate"), notes: "The version shown is that of goose."},
	{name: "psycopg2", version: conda(clientenv.Main, "psycopg2"), command: script(pinnedPython, "psycopg2_client.py")},
	{name: "psycopg 3", version: conda(clientenv.Main, "psycopg"), command: script(pinnedPython, "psycopg3_client.py")},
	{name: "asyncpg", version: conda(clientenv.Asyncpg, "asyncpg"),
		command: script(asyncpgPython, "asyncpg_client.py"), notes: otherTypes},
	{name: "pg8000", version: python3("pg8000"), command: script(python, "pg8000_client.py")},
	{name: "SQLAlchemy", version: conda(clientenv.Main, "sqlalchemy"),
		command: script(pinnedPython, "sqlalchemy_client.py")},
	{name: "Alembic", version: conda(clientenv.Main, "alembic"),
		command: script(pinnedPython, "alembic_client.py"), keys: true},
	{name: "Django", version: conda(clientenv.Main, "django"), command: script(pinnedPython, "django_client.py")},
	{name: "JDBC", version: debian("libpostgresql-jdbc-java"), command: javaProgram("Jdbc", jdbc)},
	{name: "Hibernate", version: debian("libhibernate3-java"),
		command: javaProgram("Hibernate", hibernateJars(), hibernateOpens)},
	{name: "node-postgres", version: npm("pg"), command: script(node, "pg_client.js"), notes: otherTypes},
	{name: "postgres.js", version: npm("postgres"), command: script(node, "postgresjs_client.js")},
	{name: "knex", version: npm("knex"), command: script(node, "knex_client.js")},
	{name: "node-pg-migrate", version: npm("node-pg-migrate"), command: script(node, "pg_migrate.js")},
	{name: "Drizzle", version: npm("drizzle-orm"), command: script(node, "drizzle_client.js"), keys: true},
	{name: "Sequelize", version: npm("sequelize"), command: script(node, "sequelize_client.js")},
	{name: "TypeORM", version: npm("typeorm"), command: script(node, "typeorm_client.js")},
	{name: "DBD::Pg", version: []string{"perl", "-MDBD::Pg", "-e", "print $DBD::Pg::VERSION"},
		command: script("perl", "dbd_pg.pl")},
	{name: "ruby-pg", version: debian("ruby-pg"), command: script("ruby", "ruby_pg.rb")},
	{name: "ActiveRecord", version: debian("ruby-activerecord"), command: script("ruby", "activerecord.rb")},
	{name: "ActiveRecord migrations", version: debian("ruby-activerecord"),
		command: script("ruby", "activerecord_migrate.rb")},
	{name: "Sequel", version: debian("ruby-sequel"), command: script("ruby", "sequel.rb")},
	{name: "PHP PDO and pgsql", version: []string{"php", "-r", "echo phpversion('pdo_pgsql');"},
		command: script("php", "pdo.php")},
	{name: "pgcli", version: python3("pgcli"), command: script(python, "pgcli_client.py")},
	{name: "PgBouncer, pool_mode=session", version: []string{"pgbouncer", "--version"}, command: goProgram("proxy"),
		through: pgbouncer("session"), env: []string{"PROXY=session"}},
	{name: "PgBouncer, pool_mode=transaction", version: []string{"pgbouncer", "--version"}, command: goProgram("proxy"),
		through: pgbouncer("transaction"), env: []string{"PROXY=transaction"}},
	{name: "HAProxy, option pgsql-check", version: []string{"haproxy", "-v"}, command: goProgram("proxy"),
		through: haproxy, env: []string{"PROXY=tcp"}},
	{name: "pg_isready", version: []string{"pg_isready", "--version"},
		command: func(*testing.T) []string { return []string{"sh", "-c", "echo '# ready'; pg_isready; echo $?"} }},
	{name: "postgres_exporter", version: debian("prometheus-postgres-exporter"),
		command: script("sh", "exporter.sh"), notes: "This is the Prometheus exporter."},
	{name: "check_postgres", version: debian("check-postgres"), command: script("sh", "check_postgres.sh")},
	{name: "postgres_fdw and dblink", version: []string{"psql", "--version"}, command: foreign,
		local: "foreign_", notes: "The extensions run in PostgreSQL 15 and connect to seqd."},
}
