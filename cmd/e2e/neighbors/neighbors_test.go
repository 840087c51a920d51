package neighbors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

const (
	measureFor = 5 * time.Second // A load always finishes its step.
	callPause  = 5 * time.Millisecond
)

// calls are those of the role "billing". Each has a connection of its own.
var calls = []struct{ name, sql string }{
	{"Plain", "SELECT nextval('orders')"},
	{"Keyed", "SELECT nextval('tickets', 'acme')"},
	{"Gapless", "SELECT nextval('invoices', 'acme', gen_random_uuid()::text)"},
	{"Lease", "SELECT seqd.release('billing', number, token) FROM seqd.lease('billing', '1 minute')"},
}

// BenchmarkNeighbors prints the latency of one role's calls beside each load of another. It fails if any call does.
func BenchmarkNeighbors(b *testing.B) {
	syscall.Sync() // Otherwise the first server's syncs wait for the files that the build has written.
	table := "| The neighbor |"
	for _, call := range calls {
		table += " " + call.name + " |"
	}

	table += " Longest keyed | Errors |\n|---|" + strings.Repeat("--:|", len(calls)+2) + "\n"
	for _, l := range loads {
		b.Run(l.name, func(b *testing.B) {
			var one, three []result
			b.Run("nodes=1", func(b *testing.B) { one = measure(b, l, 1) })
			b.Run("nodes=3", func(b *testing.B) { three = measure(b, l, 3) })
			if one != nil && three != nil {
				table += row(l.name, one, three)
			}
		})
	}

	fmt.Printf("\np99 in ms, on one node / on a follower of three:\n\n%s\n", table)
}

// result describes the calls of one kind.
type result struct {
	p99, longest time.Duration
	errors       int
}

func row(name string, one, three []result) string {
	cell := func(x, y time.Duration) string {
		return fmt.Sprintf(" %.1f / %.1f |", x.Seconds()*1000, y.Seconds()*1000)
	}

	text, failed := "| "+name+" |", 0
	for i := range calls {
		text, failed = text+cell(one[i].p99, three[i].p99), failed+one[i].errors+three[i].errors
	}

	return text + cell(max(one[1].longest, one[2].longest), max(three[1].longest, three[2].longest)) + fmt.Sprintf(" %d |\n", failed)
}

// measure runs a load and the calls on the last node of a new cluster. That node is a follower unless it is the only one.
func measure(b *testing.B, l load, nodes int) []result {
	dsn := seqdserver.ClusterForTest(b, seqdserver.ClusterOptions{Nodes: nodes, DataDir: b.TempDir(), Args: l.flags}).DSN(nodes - 1)
	must.OK(b, exec(connect(b, dsn), `CREATE EXTENSION seqd_keys; CREATE ROLE billing LOGIN; CREATE ROLE careless LOGIN;
		CREATE SCHEMA AUTHORIZATION careless CREATE SEQUENCE c WITH (retain = 'forever');
		CREATE SCHEMA AUTHORIZATION billing CREATE SEQUENCE orders CREATE SEQUENCE tickets CREATE SEQUENCE invoices WITH (retain = 'forever')`))

	var conns []*pgconn.PgConn
	for range calls {
		conns = append(conns, connect(b, dsn+"&user=billing"))
	}

	// A series with a history is no small consumer of key memory.
	must.OK(b, exec(conns[0], "INSERT INTO sequence_requests SELECT 'invoices', 'acme', gen_random_uuid(), i FROM generate_series(1, 50000) i"))

	ctx, stop := context.WithCancel(b.Context())
	n := &neighbor{b: b, ctx: ctx, dsn: dsn + "&user=careless", conn: connect(b, dsn+"&user=careless")}
	defer n.background.Wait()
	defer stop()

	if l.prepare != nil {
		l.prepare(n)
	}

	results, reported := make([]result, len(calls)), new(atomic.Bool)
	for i, call := range calls {
		n.background.Go(func() { results[i] = repeat(ctx, b, conns[i], call.sql, reported) })
	}

	for end := time.Now().Add(measureFor); time.Now().Before(end) && pause(ctx); {
		if l.step != nil {
			l.step(n)
		}
	}

	return results
}

// repeat runs a call until ctx is canceled.
func repeat(ctx context.Context, b *testing.B, conn *pgconn.PgConn, sql string, reported *atomic.Bool) (r result) {
	var latencies []time.Duration
	for more := true; more; more = pause(ctx) {
		began := time.Now()
		if err := exec(conn, sql); err != nil {
			r.errors++
			if !reported.Swap(true) {
				b.Errorf("%s: %v", sql, err)
			}
		}

		// A long call also delays the calls that were due in the meantime.
		for d := time.Since(began); d > 0; d -= callPause {
			latencies = append(latencies, d)
		}
	}

	slices.Sort(latencies)
	r.p99, r.longest = latencies[len(latencies)*99/100], latencies[len(latencies)-1]
	return r
}

// neighbor is the role "careless".
type neighbor struct {
	b            *testing.B
	ctx          context.Context // It is canceled at the end of the measurement.
	background   sync.WaitGroup
	dsn          string
	conn, second *pgconn.PgConn
	count        int // The number of steps so far, if the load needs it.
}

func (n *neighbor) must(sql string) { must.OK(n.b, exec(n.conn, sql)) }

func (n *neighbor) expect(err error, code string) {
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != code {
		n.b.Fatalf("got %v, want the SQLSTATE %s", err, code)
	}
}

func pause(ctx context.Context) bool {
	time.Sleep(callPause)
	return ctx.Err() == nil
}

func connect(b *testing.B, dsn string) *pgconn.PgConn {
	conn, err := pgconn.Connect(b.Context(), dsn)
	must.OK(b, err)
	b.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func exec(conn *pgconn.PgConn, sql string) error { return conn.Exec(context.Background(), sql).Close() }
