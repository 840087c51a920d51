// Package seqsync tests seqd sync, seqd advance and the restore procedure on real PostgreSQL and seqd servers.
package seqsync

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

// The tests share these servers. Each test has its own databases.
var (
	sharedPostgres = pgserver.Shared(pgserver.Options{Settings: map[string]string{"wal_level": "logical", "wal_writer_delay": "10ms"}})
	sharedSeqd     = seqdserver.Shared(func() (*seqdserver.Server, error) { return seqdserver.Start(seqdserver.Options{}) })
	databases      atomic.Int64
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// database is a test's database, with a superuser's connection to it.
type database struct {
	t    testing.TB
	port int
	name string
	conn *pgx.Conn
}

// newDatabase creates a database on the server at port, and runs setup in it.
func newDatabase(t testing.TB, port int, setup string) *database {
	t.Helper()
	db := &database{t: t, port: port, name: "postgres"}
	db.conn = pgserver.Connect(t, db.dsn())
	db.name = fmt.Sprint("db", databases.Add(1))
	db.exec("CREATE DATABASE " + db.name)
	_ = db.conn.Close(t.Context())
	db.conn = pgserver.Connect(t, db.dsn())
	db.exec(setup)
	return db
}

func inPostgres(t testing.TB, setup string) *database {
	t.Helper()
	return newDatabase(t, sharedPostgres(t).Port, setup)
}

func inSeqd(t testing.TB, setup string) *database {
	t.Helper()
	return newDatabase(t, sharedSeqd(t).Port(), setup)
}

func (db *database) dsn() string {
	return fmt.Sprintf("host=127.0.0.1 port=%d dbname=%s user=postgres", db.port, db.name)
}

func (db *database) exec(sql string) {
	db.t.Helper()
	if _, err := db.conn.Exec(context.Background(), sql); err != nil {
		db.t.Fatalf("%s: %v", sql, err)
	}
}

func (db *database) number(sql string, args ...any) (n int64) {
	db.t.Helper()
	if err := db.conn.QueryRow(context.Background(), sql, args...).Scan(&n); err != nil {
		db.t.Fatalf("%s %v: %v", sql, args, err)
	}
	return n
}

// wantNext calls nextval on each sequence and checks the result.
func (db *database) wantNext(want map[string]int64) {
	db.t.Helper()
	for name, value := range want {
		if got := db.number("SELECT nextval($1::text::regclass)", name); got != value {
			db.t.Errorf("%q returned %d, want %d", name, got, value)
		}
	}
}

// seqd runs the binary, checks its exit status, and returns what it printed.
func seqd(t testing.TB, wantExit int, args ...string) string {
	t.Helper()
	cmd := seqdserver.Cmd(context.Background(), args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != wantExit {
		t.Fatalf("seqd %q: %v, want exit status %d:\n%s", args, err, wantExit, out)
	}
	return string(out)
}

// runSync runs seqd sync, checks its exit status, and returns what it printed.
func runSync(from, to *database, wantExit int, flags ...string) string {
	from.t.Helper()
	return seqd(from.t, wantExit, append([]string{"sync", "--from", from.dsn(), "--to", to.dsn()}, flags...)...)
}

// trySync runs seqd sync, and returns what it printed and its exit status.
func trySync(from, to *database, flags ...string) (out string, exit int) {
	cmd := seqdserver.Cmd(context.Background(), append([]string{"sync", "--from", from.dsn(), "--to", to.dsn()}, flags...)...)
	text, _ := cmd.CombinedOutput()
	return string(text), cmd.ProcessState.ExitCode()
}

// wantLine checks that one line of out contains all of the parts.
func wantLine(t testing.TB, out string, parts ...string) {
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

// write runs sql in a loop in a session of its own, until stop is called. Any error fails the test.
func (db *database) write(sql string) (stop func()) {
	conn := pgserver.Connect(db.t, db.dsn())
	var stopped atomic.Bool
	var done sync.WaitGroup
	done.Go(func() {
		for first := true; first || !stopped.Load(); first = false {
			if _, err := conn.Exec(context.Background(), sql); err != nil {
				db.t.Errorf("%s: %v", sql, err)
				return
			}
		}
	})
	stop = func() { stopped.Store(true); done.Wait() }
	db.t.Cleanup(stop)
	return stop
}
