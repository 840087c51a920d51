package e2e

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestParkedMatchesSlowPath is TestFastPath and TestFastPathReplay for a server that commits every value, so that it
// parks every fast-path statement. Package daemon has a quick test of the same name.
func TestParkedMatchesSlowPath(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)
	t.Parallel()

	options := seqdserver.Options{Args: []string{"--prelog-max", "0"}}
	parked := seqdserver.ForTest(t, options)
	slow := seqdserver.ForTest(t, options)
	own := ownSettings(t, slow)
	for seed := range uint64(3) {
		compareStreams(t, seed, own, parked.Addr(), slow.Addr())
	}

	compareReplays(t, 1, parked, slow)
}

// TestParkedAcrossLeaderChanges transfers the leadership and cancels statements while clients on all nodes are parked.
// A canceled call with a key must have had no effect, so the key has no gaps.
func TestParkedAcrossLeaderChanges(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{
		Nodes: clusterNodes,
		Args:  []string{"--prelog-max", "0"},
	})
	sqltest.Connect(t, c.Nodes[0].DSN()).Exec("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s")

	var stop atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer stop.Store(true)

	var clients []*loopingClient
	for i := range 4 * clusterNodes {
		conn := sqltest.Connect(t, c.Nodes[i%clusterNodes].DSN())
		client := &loopingClient{conn: conn.PgConn(), keyed: i%2 == 0}
		clients = append(clients, client)
		running.Go(func() { client.run(t, &stop) })
	}

	progress := func() {
		for _, client := range clients {
			for until := client.calls.Load() + 3; client.calls.Load() < until && !t.Failed(); {
				time.Sleep(time.Millisecond)
			}
			must.OK(t, client.conn.CancelRequest(t.Context()))
		}
	}

	for range 2 {
		progress()
		_, err := c.Command(0, "transfer")
		must.OK(t, err)
	}

	progress()
	stop.Store(true)
	running.Wait()

	values := map[bool][]int64{}
	for _, client := range clients {
		if !slices.IsSorted(client.values) {
			t.Errorf("values out of order: %v", client.values)
		}
		values[client.keyed] = append(values[client.keyed], client.values...)
	}

	for keyed, list := range values {
		slices.Sort(list)
		if n := len(list); len(slices.Compact(list)) != n || (keyed && list[n-1] != int64(n)) {
			t.Errorf("duplicates or gaps (with a key: %v): %v", keyed, list)
		}
	}
}

// loopingClient calls nextval in a loop, and accepts no error except for a cancellation.
type loopingClient struct {
	conn   *pgconn.PgConn
	keyed  bool
	calls  atomic.Int64
	values []int64
}

func (c *loopingClient) run(t *testing.T, stop *atomic.Bool) {
	sql := "SELECT nextval('s')"
	if c.keyed {
		sql = "SELECT nextval('s', 'k')"
	}

	for ; !stop.Load(); c.calls.Add(1) {
		results, err := c.conn.Exec(context.Background(), sql).ReadAll()
		if sqltest.Code(err) == "57014" {
			continue
		}

		var value int64
		if err == nil {
			_, err = fmt.Sscan(string(results[0].Rows[0][0]), &value)
		}
		if err != nil {
			t.Errorf("%s: %v", sql, err)
			return
		}

		c.values = append(c.values, value)
	}
}
