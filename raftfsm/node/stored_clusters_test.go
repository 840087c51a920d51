package node

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"seqd/engine"
)

// The directory testdata/clusters has the data directories A, B and C of clusters that old releases have run at
// 127.0.0.1:7501 to 7503. Clients used all nodes until C was killed. Then B took a snapshot, the clients continued with
// DDL, setval and more values, and A and B were killed too. So A has only a log, B has both, and C is far behind.

// storedCluster is what the clients of such a cluster have received.
type storedCluster struct {
	Last map[string]int64 // The highest value of each sequence that still exists.
	Rows int              // Number of rows that they have inserted.
}

// TestOldClusters upgrades killed clusters. Any two nodes must be enough to serve, and the third must catch up.
func TestOldClusters(t *testing.T) {
	for _, release := range []string{"0.1.0", "0.6.0"} {
		for late := range 3 {
			t.Run(fmt.Sprintf("%s, with %c late", release, 'A'+late), func(t *testing.T) {
				var log logBuffer
				inVirtualTime(t, Config{Logger: log.logger(), Build: "this"}, func(t *testing.T, x *testCluster) {
					want := x.unpack(release)
					x.openAll(slices.Delete(slices.Clone(x.nodes), late, late+1)...)()
					want.check(t, x.leader().node.Load())

					x.nodes[late].start()
					for _, m := range x.nodes {
						eventually(t, "the next leader", func() bool {
							return x.leader() == m || x.leader().node.Load().Admin().Transfer(t.Context(), m.name) == nil
						})
						want.check(t, x.leader().node.Load())
						must(t, m.node.Load().snapshot())
					}

					x.killAll()
					x.openAll(x.nodes...)()
					want.check(t, x.leader().node.Load())

					eventually(t, "a comparison", func() bool { return strings.Contains(log.String(), "replicas match") })
					if strings.Contains(log.String(), "replicas differ") {
						t.Error(&log)
					}
				})
			})
		}
	}
}

// unpack adds the stopped nodes of a stored cluster.
func (x *testCluster) unpack(release string) (want storedCluster) {
	time.Sleep(time.Until(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))) // Virtual time begins before the data's dates.

	path, dir := filepath.Join("testdata", "clusters", release), x.t.TempDir()
	if out, err := exec.Command("tar", "-xzf", path+".tar.gz", "-C", dir).CombinedOutput(); err != nil {
		x.t.Fatalf("tar: %v\n%s", err, out)
	}

	for i := range 3 {
		m := x.add()
		must(x.t, m.port.Close())
		m.port = nil
		m.addr = fmt.Sprintf("127.0.0.1:%d", 7501+i)
		m.config.DataDir = filepath.Join(dir, m.name)
	}

	text, err := os.ReadFile(path + ".json")
	must(x.t, err)
	must(x.t, json.Unmarshal(text, &want))
	return want
}

// check compares a leader's data with c, and records the next value of each sequence.
func (c storedCluster) check(t *testing.T, n *Node) {
	t.Helper()

	db, _ := n.Catalog().DatabaseByOID(engine.PostgresDatabase)
	rows := 0
	for table := range db.Tables {
		rows += n.Contents().Rows(db.OID, table.OID).Len()
	}
	if n.Format() < engine.BaseFormat || db.SequenceCount() != len(c.Last) || rows != c.Rows {
		t.Fatalf("got format %d, %d sequences and %d rows, want %+v", n.Format(), db.SequenceCount(), rows, c)
	}

	for seq := range db.Sequences {
		v := next(t, n.Sequence(engine.SequenceID{Database: db.OID, Sequence: seq.OID}))
		if last, ok := c.Last[seq.Name]; !ok || v <= last {
			t.Errorf("%s returned %d after %d", seq.Name, v, last)
		}
		c.Last[seq.Name] = v
	}
}
