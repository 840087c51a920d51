// Package tooltest runs seqd's commands for databases, such as seqd sync and seqd advance, on real servers. The
// TestMain of a package that uses it must call seqdserver.Main.
package tooltest

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/seqd/tools/proc"
)

// The tests share these servers. Each test has its own databases.
var (
	SharedPostgres = pgserver.Shared(pgserver.Options{Settings: map[string]string{
		"wal_level":                 "logical",
		"wal_writer_delay":          "10ms",
		"max_prepared_transactions": "4",
	}})
	SharedSeqd = seqdserver.Shared(func() (*seqdserver.Server, error) {
		return seqdserver.Start(seqdserver.Options{})
	})
	databases atomic.Int64
)

// Database is a test's database, with a superuser's connection to it.
type Database struct {
	*sqltest.Conn
	T    testing.TB
	Port int
	Name string
}

// NewDatabase creates a database on the server at port, and runs setup in it.
func NewDatabase(t testing.TB, port int, setup string) *Database {
	t.Helper()

	db := &Database{T: t, Port: port, Name: "postgres"}
	db.Conn = sqltest.Connect(t, db.DSN())
	db.Name = fmt.Sprint("db", databases.Add(1))
	db.Exec("CREATE DATABASE " + db.Name)
	db.Close()
	db.Conn = sqltest.Connect(t, db.DSN())
	db.Exec(setup)

	return db
}

// InPostgres creates a database in the shared PostgreSQL server.
func InPostgres(t testing.TB, setup string) *Database {
	t.Helper()
	return NewDatabase(t, SharedPostgres(t).Port, setup)
}

// InSeqd creates a database in the shared seqd server.
func InSeqd(t testing.TB, setup string) *Database {
	t.Helper()
	return NewDatabase(t, SharedSeqd(t).Port(), setup)
}

// DSN returns the connection string of a superuser.
func (db *Database) DSN() string {
	return fmt.Sprintf("host=127.0.0.1 port=%d dbname=%s user=postgres", db.Port, db.Name)
}

// Number returns the one value of a query.
func (db *Database) Number(sql string, args ...any) int64 {
	db.T.Helper()
	return sqltest.Value[int64](db.Conn, sql, args...)
}

// WantNext calls nextval on each sequence and checks the result.
func (db *Database) WantNext(want map[string]int64) {
	db.T.Helper()
	for name, value := range want {
		if got := db.Number("SELECT nextval($1::text::regclass)", name); got != value {
			db.T.Errorf("%q returned %d, want %d", name, got, value)
		}
	}
}

// Seqd runs the binary, checks its exit status, and returns what it printed.
func Seqd(t testing.TB, wantExit int, args ...string) string {
	t.Helper()

	cmd := seqdserver.Cmd(context.Background(), args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != wantExit {
		t.Fatalf("seqd %q: %v, want exit status %d:\n%s", args, err, wantExit, out)
	}

	return string(out)
}

// Sync runs seqd sync, checks its exit status, and returns what it printed.
func Sync(from, to *Database, wantExit int, flags ...string) string {
	from.T.Helper()
	return Seqd(from.T, wantExit, append([]string{"sync", "--from", from.DSN(), "--to", to.DSN()}, flags...)...)
}

// WantLine checks that one line of out contains all of the parts.
func WantLine(t testing.TB, out string, parts ...string) {
	t.Helper()

	for line := range strings.Lines(out) {
		found := true
		for _, part := range parts {
			found = found && strings.Contains(line, part)
		}
		if found {
			return
		}
	}

	t.Errorf("no line contains %q:\n%s", parts, out)
}

// Write runs sql in a loop in a session of its own, until stop is called. Any error fails the test.
func (db *Database) Write(sql string) (stop func()) {
	conn := sqltest.Connect(db.T, db.DSN()).Conn // The end of the test must not interrupt a statement.
	var stopped atomic.Bool
	var done sync.WaitGroup

	done.Go(func() {
		for first := true; first || !stopped.Load(); first = false {
			if _, err := conn.Exec(context.Background(), sql); err != nil {
				db.T.Errorf("%s: %v", sql, err)
				return
			}
		}
	})

	stop = func() {
		stopped.Store(true)
		done.Wait()
	}

	db.T.Cleanup(stop)
	return stop
}

// Store runs a query in seqd, and inserts its results into a table of the application.
func Store(ids, shop *Database, table, query string) {
	ids.T.Helper()
	values, err := sqltest.TryColumn[int64](ids.Conn, query)
	if err == nil {
		err = shop.TryExec("INSERT INTO "+table+" SELECT unnest($1::bigint[])", values)
	}
	if err != nil || len(values) == 0 {
		ids.T.Errorf("%s: %d IDs: %v", table, len(values), err)
	}
}

// On returns the database of the given name on a seqd server.
func On(t *testing.T, s *seqdserver.Server, name string) *Database {
	db := &Database{T: t, Port: s.Port(), Name: name}
	db.Conn = sqltest.Connect(t, db.DSN())
	return db
}

// Shell runs commands of the manual in dir, and returns their output. All of them must succeed.
func Shell(t *testing.T, dir string, commands []string) string {
	t.Helper()

	bin, err := filepath.Abs(seqdserver.BinaryForTest(t))
	must.OK(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), seqdserver.StartTimeout)
	defer cancel()

	script := `seqd() { "$BIN" "$@"; }; psql() { "$PSQL" -X "$@"; }` + "\n" + strings.Join(commands, "\n")
	cmd := exec.CommandContext(ctx, "bash", "-ec", script)
	cmd.Dir, cmd.Env = dir, append(proc.Environment(), "BIN="+bin, "PSQL="+pgserver.Program(t, "psql"))

	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s\n%v\n%s", script, err, out)
	}

	return string(out)
}
