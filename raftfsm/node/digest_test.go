package node

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"seqd/engine"
	"seqd/raftfsm/codec"
)

// TestReplicasAreCompared runs a cluster with a non-voter through comparisons that match, and then changes that node's
// state in a way that its history does not show, as a command that is not deterministic would.
func TestReplicasAreCompared(t *testing.T) {
	var log logBuffer
	inVirtualTime(t, Config{Logger: log.logger()}, func(t *testing.T, x *testCluster) {
		x.start(3)
		id := create(t, x.leader().node.Load(), "s", nil)

		compareAll := func(meanwhile func()) {
			t.Helper()

			began := time.Now()
			for slices.ContainsFunc(x.running(), func(n *Node) bool { return !n.Comparison().Compared.After(began) }) {
				if time.Since(began) > time.Minute {
					t.Fatal("not all nodes have compared their states")
				}
				meanwhile()
				time.Sleep(500 * time.Millisecond)
			}
		}

		compareAll(func() {
			next(t, x.leader().node.Load().Sequence(id))
			x.handOver()
		})

		d := x.add()
		d.config.Join = []string{x.nodes[0].addr}
		d.config.NonVoter = true
		d.start()
		compareAll(func() {})

		if strings.Contains(log.String(), "replicas differ") {
			t.Fatalf("false alarm:\n%s", &log)
		}

		fsm := d.node.Load().fsm
		header, store, cluster := fsm.State()
		store.Apply(header.Index, &engine.SkipAll{Steps: 1})
		var changed bytes.Buffer
		must(t, codec.WriteSnapshot(&changed, header, store, cluster))
		must(t, fsm.Restore(io.NopCloser(&changed)))
		x.nodes[1].stop(true)
		x.nodes[1].start()
		time.Sleep(15 * time.Second)

		// D replays the real log after its restart, so the states are equal again.
		for _, m := range x.nodes {
			m.stop(true)
			m.start()
		}

		compareAll(func() {})
		leader := x.leader().node.Load()
		status, err := leader.Admin().Status(t.Context())
		must(t, err)

		for _, n := range status.Nodes {
			if !strings.Contains(n.Difference, `and "D" had different data`) || !n.Health.OK() {
				t.Errorf("%s: difference %q, health %+v", n.ID, n.Difference, n.Health)
			}
		}

		next(t, leader.Sequence(id))
	})
}
