package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/counters"
)

const blockSetup = "CREATE EXTENSION seqd_keys; CREATE SEQUENCE s"

// TestKeyBlocks checks that nextvals returns consecutive values for a repeated key, while the sessions of the leader
// and of the followers compete for that key.
func TestKeyBlocks(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)
	t.Parallel()

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: clusterNodes})
	sqltest.Connect(t, c.DSN(0)).Exec(blockSetup)

	nodes := []string{c.DSN(0), c.DSN(1), c.DSN(2)}
	t.Run("all nodes", func(t *testing.T) {
		competeForKey(t, nodes, engine.MaxAllocate, nil)
	})

	t.Run("failover", func(t *testing.T) {
		leader, err := c.Leader()
		must.OK(t, err)

		followers := slices.Delete(slices.Clone(nodes), leader, leader+1)
		competeForKey(t, followers, engine.MaxAllocate, func() error { return c.Kill9(leader) })
	})
}

// TestKeyBlocksInPostgres is like TestKeyBlocks for the extension in examples/seqd_keys. Its blocks are smaller,
// because PostgreSQL updates the key's row for each value.
func TestKeyBlocksInPostgres(t *testing.T) {
	t.Parallel()

	dsn := postgresWithKeys(t).DSN("postgres")
	sqltest.Connect(t, dsn).Exec(blockSetup)

	competeForKey(t, []string{dsn}, 100, nil)
}

// competeForKey allocates blocks and single values concurrently from a new key of the maximum length. Each block must
// be consecutive, and all values together must have no gap or duplicate. Unless fault is nil, one of the clients calls
// it halfway through its work.
func competeForKey(t *testing.T, dsns []string, largest int, fault func() error) {
	const rounds = 4

	key := t.Name() + strings.Repeat("k", counters.MaxKey-len(t.Name()))
	var clients []*blockClient
	for _, dsn := range dsns {
		for _, size := range []int{largest, 7} {
			for _, withIDs := range []bool{false, true} {
				conn := sqltest.Connect(t, dsn)
				clients = append(clients, &blockClient{conn: conn, key: key, size: size, withIDs: withIDs})
			}
		}
	}

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()

	var wg sync.WaitGroup
	for i, client := range clients {
		wg.Go(func() {
			for round := range rounds {
				err := client.allocate(ctx, fmt.Sprintf("%d/%d/", i, round))
				if err == nil && fault != nil && i == 0 && round+1 == rounds/2 {
					err = fault()
				}
				if err != nil {
					t.Errorf("client %d, round %d: %v", i, round, err)
					return
				}
			}
		})
	}
	wg.Wait()

	if t.Failed() {
		return
	}

	all := []int64{0} // The first value must be 1.
	for _, client := range clients {
		all = append(all, client.values...)
	}

	slices.Sort(all)
	if err := checkConsecutive(all); err != nil {
		t.Errorf("the values of all clients have a gap or a duplicate: %v", err)
	}
}

// blockClient is a session that allocates from one key.
type blockClient struct {
	conn    *sqltest.Conn
	key     string
	size    int     // Number of values in a block.
	withIDs bool    // Whether the blocks have request IDs, which are of the maximum length.
	values  []int64 // All values that the session has received.
}

// allocate sends a pipeline with a block between two single calls, and checks the block. Its request IDs start with
// the prefix.
func (c *blockClient) allocate(ctx context.Context, prefix string) error {
	sql := "SELECT nextvals('s', array_fill($1::text, ARRAY[$2::int]))"
	args := []any{c.key, c.size}
	if c.withIDs {
		sql = `SELECT nextvals('s', array_agg($1::text), array_agg(rpad($3::text || n, $4)))
			FROM generate_series(1, $2::int) n`
		args = append(args, prefix, counters.MaxRequest)
	}

	const single = "SELECT nextval('s', $1)"
	var before, after int64
	var block []int64
	var batch pgx.Batch
	batch.Queue(single, c.key).QueryRow(func(row pgx.Row) error { return row.Scan(&before) })
	batch.Queue(sql, args...).QueryRow(func(row pgx.Row) error { return row.Scan(&block) })
	batch.Queue(single, c.key).QueryRow(func(row pgx.Row) error { return row.Scan(&after) })

	if err := c.conn.SendBatch(ctx, &batch).Close(); err != nil {
		return err
	}
	if len(block) != c.size {
		return fmt.Errorf("the block has %d values, want %d", len(block), c.size)
	}

	c.values = append(c.values, before, after)
	c.values = append(c.values, block...)
	return checkConsecutive(block)
}

func checkConsecutive(values []int64) error {
	for i := 1; i < len(values); i++ {
		if values[i] != values[i-1]+1 {
			return fmt.Errorf("%d follows %d at index %d of %d values", values[i], values[i-1], i, len(values))
		}
	}

	return nil
}
