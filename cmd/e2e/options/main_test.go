// Package options tests the options of sequences on real seqd processes, with the features that depend on them:
// shuffled values, seqd.advance, and suspension after a dump.
package options

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

const (
	nodes = 3
	// vectorSecret is the secret of the permutation's test vectors.
	vectorSecret = "000102030405060708090a0b0c0d0e0f"
)

// sharedCluster returns the cluster that the tests share. Each test has its own database.
var sharedCluster = seqdserver.Shared(func() (*seqdserver.Cluster, error) {
	return seqdserver.StartVoters(seqdserver.ClusterOptions{
		Nodes: nodes,
		Args:  []string{"--allow-unauthenticated"}, // PgBouncer may run as another user.
		Logs:  []io.Writer{&sharedLog, &sharedLog, &sharedLog},
	})
})

var (
	sharedLog lockedBuffer // output of all nodes
	databases atomic.Int64
)

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func TestMain(m *testing.M) { seqdserver.Main(m) }

// database is a test's database, with a superuser's session on the first node.
type database struct {
	*session
	name string
}

func newDatabase(t *testing.T, setup string) *database {
	t.Helper()
	return newDatabaseFrom(t, "template1", setup)
}

func newDatabaseFrom(t *testing.T, template, setup string) *database {
	t.Helper()
	db := &database{name: fmt.Sprint("db", databases.Add(1))}
	connect(t, dsn(sharedCluster(t).Nodes[0], "postgres")).Exec("CREATE DATABASE " + db.name + " TEMPLATE " + template)
	db.session = connect(t, dsn(sharedCluster(t).Nodes[0], db.name))
	db.Exec(setup)
	return db
}

func dsn(server *seqdserver.Server, database string) string {
	host, port := server.HostPort()
	return fmt.Sprintf("host=%s port=%s user=postgres dbname=%s sslmode=disable", host, port, database)
}

func (db *database) dsn(node int) string { return dsn(sharedCluster(db.t).Nodes[node], db.name) }

// on opens another session on the given node.
func (db *database) on(node int) *session { return connect(db.t, db.dsn(node)) }

// session is a connection that can run scripts.
type session struct {
	*sqltest.Conn
	t *testing.T
}

func connect(t *testing.T, dsn string, options ...func(*pgx.ConnConfig)) *session {
	t.Helper()
	return &session{sqltest.Connect(t, dsn, options...), t}
}

// outcome returns the output of a statement, or its SQLSTATE if it has failed.
func outcome(out string, err error) string {
	return cmp.Or(sqltest.Code(err), out)
}

// script runs one query per line. A line can end with " => " and the expected outcome; other lines must succeed. In
// a line, "LABEL s" abbreviates "SECURITY LABEL FOR seqd ON SEQUENCE s IS", and "LABELOF s" shows the label.
func (s *session) script(text string) {
	s.t.Helper()

	for line := range strings.Lines(strings.TrimSpace(text)) {
		sql, want, checked := strings.Cut(strings.TrimSpace(strings.ReplaceAll(line, "$SECRET", vectorSecret)), " => ")
		switch words := strings.SplitN(sql, " ", 3); words[0] {
		case "LABEL":
			sql = fmt.Sprintf("SECURITY LABEL FOR seqd ON SEQUENCE %s IS %s", words[1], words[2])
		case "LABELOF":
			sql = fmt.Sprintf("SELECT coalesce((SELECT label FROM pg_seclabels WHERE objoid = '%s'::regclass), 'none')",
				words[1])
		}

		out, err := s.TryOutput(sql)
		if got := outcome(out, err); (checked && got != want) || (!checked && err != nil) {
			s.t.Errorf("%s\ngot %s (%v), want %q", sql, got, err, want)
		}

		pg := (*pgconn.PgError)(nil)
		if errors.As(err, &pg) && strings.Contains(sql, "LABEL") && pg.Hint == "" && pg.Code != "42501" {
			s.t.Errorf("%s\nthe error has no hint: %v", sql, err)
		}
	}
}

// duplicates returns the number of elements that repeat an earlier one.
func duplicates(values []int64) int {
	seen := map[int64]bool{}
	for _, v := range values {
		seen[v] = true
	}
	return len(values) - len(seen)
}

// load calls nextval on the sequence s from several sessions until the returned function is called. That function
// returns all values. A session that fails connects again, to the server that address returns.
func load(t *testing.T, sessions int, address func(session int) string) (count *atomic.Int64, stop func() []int64) {
	var (
		wg      sync.WaitGroup
		stopped atomic.Bool
		results = make([][]int64, sessions)
	)

	count = new(atomic.Int64)
	for i := range sessions {
		wg.Go(func() {
			for range seqdserver.Attempts() {
				conn, err := pgx.Connect(t.Context(), address(i))
				for err == nil && !stopped.Load() {
					var v int64
					attempt, cancel := context.WithTimeout(t.Context(), seqdserver.StartTimeout/2)
					if err = conn.QueryRow(attempt, "SELECT nextval('s')").Scan(&v); err == nil {
						results[i] = append(results[i], v)
						count.Add(1)
					}
					cancel()
				}

				if conn != nil {
					_ = conn.Close(t.Context())
				}
				if stopped.Load() {
					return
				}
			}
		})
	}

	stop = func() (all []int64) {
		stopped.Store(true)
		wg.Wait()
		for _, values := range results {
			all = append(all, values...)
		}
		return all
	}
	t.Cleanup(func() { stop() })

	return count, stop
}

// awaitMore waits until a counter has grown by n.
func awaitMore(t *testing.T, count *atomic.Int64, n int64) {
	t.Helper()
	goal := count.Load() + n
	sqltest.Eventually(t, "more values are allocated", func() bool { return count.Load() >= goal })
}
