package e2e

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// blockCalls lists ways to take IDs. Each query returns a value, and owns the IDs from value+from to value+to.
var blockCalls = []struct {
	sql      string
	from, to int64
}{
	{"SELECT nextval('s')", 0, 0},
	{"SELECT setval('s', nextval('s') + 99)", -99, 0},
	{"SELECT setval('s', nextval('s') + 10, false)", -10, -1},
	{"SELECT take('s', 20)", -19, 0},
}

// takenBlock is a block of IDs that a client has received.
type takenBlock struct {
	first, last int64
	sql         string
}

// setvalClient makes each of blockCalls in turn, on one node.
type setvalClient struct {
	dsn    string
	rounds atomic.Int64 // Number of times that all calls have succeeded.
	blocks []takenBlock
}

func (b *setvalClient) run(ctx context.Context, t *testing.T) {
	for ctx.Err() == nil {
		conn, err := sqltest.TryConnect(t, b.dsn)
		if err != nil {
			time.Sleep(10 * time.Millisecond)
			continue
		}

		for ctx.Err() == nil && b.round(conn) == nil {
			b.rounds.Add(1)
		}
		conn.Close()
	}
}

func (b *setvalClient) round(conn *sqltest.Conn) error {
	for _, call := range blockCalls {
		values, err := sqltest.TryColumn[int64](conn, call.sql)
		if err != nil {
			return err
		}
		b.blocks = append(b.blocks, takenBlock{values[0] + call.from, values[0] + call.to, call.sql})
	}

	return nil
}

// TestBlocksBySetval checks that the blocks of setval(s, nextval(s) + k) overlap neither each other nor plain values,
// on any node, across a failover and across a crash of all nodes.
func TestBlocksBySetval(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	sqltest.Run(t, c.DSN(0), `CREATE SEQUENCE s;
		CREATE FUNCTION take(s regclass, n int) RETURNS bigint LANGUAGE plpgsql
		AS 'BEGIN RETURN setval(s, nextval(s) + n - 1); END'`)

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	stop := func() {
		cancel()
		running.Wait()
	}
	defer stop()

	var clients []*setvalClient
	for i := range 2 * clusterNodes {
		client := &setvalClient{dsn: c.DSN(i % clusterNodes)}
		clients = append(clients, client)
		running.Go(func() { client.run(ctx, t) })
	}

	work := func() {
		for _, client := range clients {
			want := client.rounds.Load() + 30
			sqltest.Eventually(t, "every client has received blocks", func() bool { return client.rounds.Load() >= want })
		}
	}

	work()
	leader, err := c.Leader()
	must.OK(t, err)
	must.OK(t, c.Kill9(leader))
	must.OK(t, c.Restart(leader))

	work()
	must.OK(t, c.KillAll())
	must.OK(t, c.RestartAll())

	work()
	stop()

	var blocks []takenBlock
	for _, client := range clients {
		blocks = append(blocks, client.blocks...)
	}

	slices.SortFunc(blocks, func(a, b takenBlock) int { return cmp.Compare(a.first, b.first) })
	for i := 1; i < len(blocks); i++ {
		if blocks[i].first <= blocks[i-1].last {
			t.Fatalf("%+v overlaps %+v", blocks[i], blocks[i-1])
		}
	}
}

// TestBlockBySetvalWithNodeCaches checks that a block follows the values of all nodes, and precedes their next ones. A
// script that skips imported IDs relies on the latter.
func TestBlockBySetvalWithNodeCaches(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	conns := connectAll(t, startVoters(t))
	conns[0].Exec("CREATE SEQUENCE s WITH (order = node)")

	// These calls leave values in each follower's node cache.
	nextOnAllNodes := func() (values []int64) {
		for _, conn := range conns {
			values = append(values, sqltest.Column[int64](conn, "SELECT nextval('s') FROM generate_series(1, 50)")...)
			values = append(values, sqltest.Value[int64](conn, "SELECT nextval('s')"))
		}
		return values
	}

	used := nextOnAllNodes()
	for i, conn := range conns {
		last := sqltest.Value[int64](conn, "SELECT setval('s', nextval('s') + 99)")
		if highest := slices.Max(used); last-99 <= highest {
			t.Errorf("the block of node%d starts at %d, but %d was already used", i+1, last-99, highest)
		}

		used = nextOnAllNodes()
		if lowest := slices.Min(used); lowest <= last {
			t.Errorf("a node returned %d after the block of node%d, which ends at %d", lowest, i+1, last)
		}
	}
}

// TestBlockBySetvalIsAudited checks that seqd.who names the session for a value in the middle of its block.
func TestBlockBySetvalIsAudited(t *testing.T) {
	t.Parallel()

	conn := sqltest.Connect(t, seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir()}).DSN())
	conn.Exec("CREATE SEQUENCE s WITH (audit = blocks)")
	conn.Exec("SELECT setval('s', nextval('s') + 99)")

	got := conn.Output("SELECT outcome, pid FROM seqd.who('s', 50)")
	if want := "given " + strconv.Itoa(sqltest.Value[int](conn, "SELECT pg_backend_pid()")); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
