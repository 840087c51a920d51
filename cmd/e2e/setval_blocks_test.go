package e2e

import (
	"cmp"
	"context"
	"fmt"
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
	{"SELECT nextval('%[1]s')", 0, 0},
	{"SELECT setval('%[1]s', nextval('%[1]s') + 99)", -99, 0},
	{"SELECT setval('%[1]s', nextval('%[1]s') + 10, false)", -10, -1},
	{"SELECT take('%[1]s', 20)", -19, 0},
}

// blockSequences holds the names of a sequence with strict ordering, and of one with node caches.
var blockSequences = []string{"ordered", "pernode"}

// takenBlock is a block of IDs that a client has received.
type takenBlock struct {
	first, last int64
	sql         string
}

// setvalClient makes each of blockCalls in turn, on one node.
type setvalClient struct {
	dsn    string
	rounds atomic.Int64 // Number of times that all calls have succeeded.
	blocks map[string][]takenBlock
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
	for _, name := range blockSequences {
		for _, call := range blockCalls {
			sql := fmt.Sprintf(call.sql, name)
			values, err := sqltest.TryColumn[int64](conn, sql)
			if err != nil {
				return err
			}
			b.blocks[name] = append(b.blocks[name], takenBlock{values[0] + call.from, values[0] + call.to, sql})
		}
	}

	return nil
}

// TestBlocksBySetval checks that the blocks of setval(s, nextval(s) + k) overlap neither each other nor plain values,
// on any node, across a failover and across a crash of all nodes.
func TestBlocksBySetval(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	sqltest.Run(t, c.DSN(0), `CREATE SEQUENCE ordered; CREATE SEQUENCE pernode WITH (order = node);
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
		client := &setvalClient{dsn: c.DSN(i % clusterNodes), blocks: map[string][]takenBlock{}}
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

	for _, name := range blockSequences {
		var blocks []takenBlock
		for _, client := range clients {
			blocks = append(blocks, client.blocks[name]...)
		}

		slices.SortFunc(blocks, func(a, b takenBlock) int { return cmp.Compare(a.first, b.first) })
		for i := 1; i < len(blocks); i++ {
			if blocks[i].first <= blocks[i-1].last {
				t.Fatalf("%+v overlaps %+v", blocks[i], blocks[i-1])
			}
		}
	}
}

// TestBlockBySetvalDiscardsNodeCache checks that the next value follows the block on a node that had cached values.
func TestBlockBySetvalDiscardsNodeCache(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	conns := connectAll(t, startVoters(t))
	conns[0].Exec("CREATE SEQUENCE s WITH (order = node)")

	for i, conn := range conns {
		conn.Exec("SELECT nextval('s')")
		last := sqltest.Value[int64](conn, "SELECT setval('s', nextval('s') + 99)")
		if next := sqltest.Value[int64](conn, "SELECT nextval('s')"); next <= last {
			t.Errorf("node%d returned %d after a block that ends at %d", i+1, next, last)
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
