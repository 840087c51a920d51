package feed

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/sqltest"
)

// frozenPort returns a port that accepts connections and never answers.
func frozenPort(t *testing.T) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().(*net.TCPAddr).Port
}

// TestFrozenServersDelayNothing lists a frozen database and a frozen seqd node first. The test would time out if
// seqd feed waited for the database's connect_timeout.
func TestFrozenServersDelayNothing(t *testing.T) {
	t.Parallel()

	a := emptyBase(t, servers(t)[0], "healthy")
	source := startSource(t)
	run(t, a.dsn(), ordersTable)
	once(t, feedArgs(source.DSN(), a))
	args := feedArgs(fmt.Sprintf("host=127.0.0.1,127.0.0.1 port=%d,%d user=postgres", frozenPort(t), source.Port()))
	f := startFeeder(t, append(args, "--to", fmt.Sprintf("host=127.0.0.1 port=%d connect_timeout=3600", frozenPort(t)),
		"--to", a.dsn()))
	insertOrders(t, a, 290)
	await(t, a, "SELECT seqmax > 300 FROM pg_sequence")

	// A running feeder also notices that a sequence was set back.
	run(t, a.dsn(), "ALTER SEQUENCE orders_id_seq RESTART")
	sqltest.Eventually(t, "the sequence gets a new block", func() bool {
		return strings.Contains(f.Tail(), "was set back")
	})
	expectSeparateBlocks(t, 300, a)
}

// TestNoLockIsHeldWhileSeqdWaits makes every allocation in seqd wait for a lock.
func TestNoLockIsHeldWhileSeqdWaits(t *testing.T) {
	t.Parallel()

	a, _, args := twoBases(t, "waiting", ordersTable)
	once(t, args)
	once(t, args)
	from := args[slices.Index(args, "--from")+1]
	holder := sqltest.Connect(t, from)
	holder.Exec("BEGIN; LOCK seqd_feed.blocks IN ROW EXCLUSIVE MODE")
	insertOrders(t, a, 290)
	startFeeder(t, args)
	sqltest.Eventually(t, "seqd feed waits for seqd", func() bool {
		return run(t, from, "SELECT count(*) FROM pg_locks WHERE NOT granted") != "0"
	})
	run(t, a.dsn(), "SET lock_timeout = 1; INSERT INTO orders DEFAULT VALUES")
	holder.Close()
	await(t, a, "SELECT seqmax > 300 FROM pg_sequence")
}

// TestHealthReflectsTimeLeft uses a sequence whose blocks are limited to a thousandth of its range.
func TestHealthReflectsTimeLeft(t *testing.T) {
	t.Parallel()

	a := emptyBase(t, servers(t)[0], "short_block")
	address := ports.AddrForTest(t)
	run(t, a.dsn(), "CREATE SEQUENCE s MAXVALUE 1000000")
	startFeeder(t, []string{
		"feed", "--every", "100ms", "--metrics", address, "--from", startSource(t).DSN(), "--to", a.dsn(),
	})
	await(t, a, "SELECT seqmax = 1000 FROM pg_sequence")
	awaitMetric(t, address,
		fmt.Sprintf(`seqd_feed_block_left_values{database="short_block on %s",sequence="public.s"} 1000`, a.Addr()))
	awaitMetric(t, address, "seqd_feed_healthy 1")
	run(t, a.dsn(), "SELECT setval('s', 400)")
	awaitMetric(t, address, "seqd_feed_healthy 0")
}
