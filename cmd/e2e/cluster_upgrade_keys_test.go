package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// changeKeys stores and deletes keys and request IDs, most of which end in a UUID. Its log entries are large enough to
// be compressed.
const changeKeys = `
	SELECT count(nextvals('s', keys)), count(nextvals('s', array_fill('acme'::text, ARRAY[4000]), keys))
	FROM (SELECT array_agg(CASE WHEN g % 1000 = 0 THEN upper(id) ELSE id END) AS keys
		FROM generate_series(1, 4000) g, concat('order:', md5((g + ROUND * 3000)::text)::uuid) id) batch;
	DELETE FROM sequence_requests WHERE value % 7 = ROUND;
	DELETE FROM sequence_keys WHERE key LIKE '%ROUND'`

// upgradeWithKeys changes keys and request IDs after each step of an upgrade, with an old and with a new leader. The
// releases hold UUIDs differently in memory, but must write the same snapshots and agree on when memory is full.
func upgradeWithKeys(t *testing.T, old string) {
	c := startVotersWith(t, seqdserver.ClusterOptions{Binary: old})
	sqltest.Run(t, c.DSN(0), sizingSchema)

	round := 0
	change := func(leader int) {
		sqltest.Eventually(t, "the node leads and changes keys", func() bool {
			_, err := c.Command(leader, "transfer", seqdserver.NodeID(leader))
			if err == nil {
				sql := strings.ReplaceAll(changeKeys, "ROUND", strconv.Itoa(round))
				_, err = sqltest.TryRun(t.Context(), c.DSN(leader), sql)
			}
			if err != nil {
				t.Log(err)
			}
			return err == nil
		})

		round++
		compareSnapshots(t, c)
	}

	change(0)
	for _, node := range []int{2, 1} { // The first node stays old.
		c.UseBinary(node, "")
		must.OK(t, errors.Join(c.Stop(node), c.Restart(node), c.AwaitVoters()))
		change(0)
		change(node)

		_, err := c.Command(node, "skip", "5")
		must.OK(t, err)
	}

	change(0)
}

// compareSnapshots checks that all nodes write the same snapshot at the same log index, and charge the same key memory.
func compareSnapshots(t *testing.T, c *seqdserver.Cluster) {
	t.Helper()

	states := make([][]byte, len(c.Nodes))
	sqltest.Eventually(t, "all nodes have a snapshot at the same index", func() bool {
		must.OK(t, c.AwaitApplied())
		indexes := map[uint64]bool{}
		for i := range c.Nodes {
			_, err := c.Command(i, "snapshot")
			must.OK(t, err)

			var index uint64
			index, states[i] = newestSnapshot(t, c.DataDir(i))
			indexes[index] = true
		}

		return len(indexes) == 1
	})

	charged := func(node int) string { return sqltest.Run(t, c.DSN(node), "SHOW seqd.key_memory_used").First() }
	for i := 1; i < len(c.Nodes); i++ {
		if !bytes.Equal(states[i], states[0]) {
			t.Fatalf("the snapshot of %s (%d bytes) differs from the first (%d bytes)",
				seqdserver.NodeID(i), len(states[i]), len(states[0]))
		}
		if got, want := charged(i), charged(0); got != want {
			t.Fatalf("%s charges %s bytes of key memory, want %s", seqdserver.NodeID(i), got, want)
		}
	}
}

// newestSnapshot returns the log index and the contents of the newest snapshot in a data directory.
func newestSnapshot(t *testing.T, dataDir string) (newest uint64, state []byte) {
	files, err := filepath.Glob(filepath.Join(dataDir, "snapshots", "*[0-9]", "state.bin"))
	must.OK(t, err)

	for _, file := range files {
		var term, index uint64
		_, err := fmt.Sscanf(filepath.Base(filepath.Dir(file)), "%d-%d-", &term, &index)
		must.OK(t, err)

		if index > newest {
			newest = index
			state, err = os.ReadFile(file)
			must.OK(t, err)
		}
	}

	return newest, state
}
