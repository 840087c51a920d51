package e2e

import (
	"bytes"
	"encoding/binary"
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
// releases must write the same snapshots and agree on when memory is full.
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

// compareSnapshots checks that all nodes write the same keys to their snapshots, and charge the same memory for them.
func compareSnapshots(t *testing.T, c *seqdserver.Cluster) {
	t.Helper()
	must.OK(t, c.AwaitApplied())

	var records [][]byte
	var charged []string
	for i := range c.Nodes {
		_, err := c.Command(i, "snapshot")
		must.OK(t, err)

		records = append(records, keyNodeRecords(newestSnapshot(t, c.DataDir(i))))
		charged = append(charged, sqltest.Run(t, c.DSN(i), "SHOW seqd.key_memory_used").First())
		if len(records[i]) < 100_000 || !bytes.Equal(records[i], records[0]) || charged[i] != charged[0] {
			t.Fatalf("%s writes %d bytes of keys and charges %s; the first node writes %d and charges %s; equal: %v",
				seqdserver.NodeID(i), len(records[i]), charged[i], len(records[0]), charged[0],
				bytes.Equal(records[i], records[0]))
		}
	}
}

// keyNodeRecords returns the records of a snapshot that hold keys and request IDs, without decoding them. Other records
// depend on the log index, which can advance between two snapshots.
func keyNodeRecords(snapshot []byte) (records []byte) {
	const header, tagKeyNode, tagEnd = len("seqdsnap") + 1, 17, 0xff

	for rest := snapshot[header:]; rest[0] != tagEnd; {
		length, size := binary.Uvarint(rest[1:])
		end := 1 + size + int(length)
		if rest[0] == tagKeyNode {
			records = append(records, rest[:end]...)
		}

		rest = rest[end:]
	}

	return records
}

// newestSnapshot returns the contents of the newest snapshot in a data directory.
func newestSnapshot(t *testing.T, dataDir string) (state []byte) {
	files, err := filepath.Glob(filepath.Join(dataDir, "snapshots", "*[0-9]", "state.bin"))
	must.OK(t, err)

	var newest uint64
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

	return state
}
