package node

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/peer"
)

// revertLater copies the data directories of running nodes. The result kills those nodes, and starts them
// from the copies.
func (x *testCluster) revertLater(nodes ...*testNode) (revert func()) {
	copies := map[*testNode]string{}
	for _, m := range nodes {
		m.stop(false)
		copies[m] = m.snapshotDisk()
		m.start()
		eventually(x.t, "the node is ready", func() bool { return m.node.Load().Health().OK() })
	}

	return func() {
		for _, m := range nodes {
			m.stop(false)
		}
		for _, m := range nodes {
			m.config.DataDir = copies[m]
			m.start()
		}
	}
}

// isolate drops all Raft messages to and from a node.
func (x *testCluster) isolate(m *testNode) {
	for _, other := range x.nodes {
		x.cuts.Store(m.name+">"+other.name, true)
		x.cuts.Store(other.name+">"+m.name, true)
	}
}

// The disks of two nodes are reverted, and they elect a leader, possibly in the term of the lost entries. The third was
// their leader or a follower, and may have been restarted since.
func TestNodeWithProofOfLostCommitsStops(t *testing.T) {
	cases := []struct{ leads, restarts, clean bool }{
		{leads: true}, {}, {restarts: true}, {leads: true, restarts: true, clean: true},
	}
	for _, c := range testskip.Cases(t, cases[2:], cases) {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			witness := x.start(3).nodes[0]
			if !c.leads {
				x.handOver()
			}

			revert := x.revertLater(x.nodes[1:]...)
			id := create(t, x.leader().node.Load(), "s", nil)
			var last int64
			for range 100 {
				last = next(t, x.leader().node.Load().Sequence(id))
			}

			must(t, witness.node.Load().WaitApplied(t.Context(), x.leader().node.Load().Applied()))
			x.isolate(witness)

			if c.restarts {
				time.Sleep(recordCommitsEvery)
				witness.stop(c.clean)
				witness.start()
			}

			revert()
			leader := x.leader(witness).node.Load()
			x.cuts.Clear()

			if !witness.yields() || witness.node.Load().Health().Reason != peer.ReasonCommitsLost {
				t.Fatalf("%+v: the node keeps serving, with the health %+v", c, witness.node.Load().Health())
			}

			witness.stop(true)
			reported := make(chan bool)
			go func() {
				time.Sleep(time.Second)
				s, err := leader.Admin().Status(t.Context())
				reported <- err == nil &&
					slices.ContainsFunc(s.Nodes, func(n peer.NodeStatus) bool { return n.Health.HasLostCommits() })
			}()

			witness.staysStopped("has lost commits")
			if !<-reported {
				t.Errorf("%+v: the leader's status does not show the loss", c)
			}

			x.nodes[1].stop(false)
			x.nodes[2].stop(false)
			survivor, err := recovery.OpenSurvivor(witness.config.DataDir)
			must(t, err)
			_, err = survivor.Recover(recovery.Options{Skip: new(uint64)})
			survivor.Close()
			must(t, err)
			witness.start()

			if next(t, x.leader().node.Load().Sequence(id)) <= last {
				t.Errorf("%+v: the recovered node repeats values up to %d", c, last)
			}
		})
	}
}

// A node that is restarted before it has finished joining does not wait for the leader that it has rejected.
func TestJoiningNodeWithProofOfLostCommits(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		witness := x.start(3).nodes[2]
		revert := x.revertLater(x.nodes[:2]...)
		create(t, x.leader().node.Load(), "s", nil)
		must(t, witness.node.Load().WaitApplied(t.Context(), x.leader().node.Load().Applied()))
		must(t, witness.node.Load().snapshot())
		witness.stop(false)
		must(t, os.WriteFile(filepath.Join(witness.config.DataDir, "joining"), nil, 0o600))
		revert()
		x.leader()
		witness.start()

		if !witness.yields() {
			t.Error("the node has not stopped")
		}
	})
}

// Entries that only look like lost commits do not stop a node.
func TestNoFalseProofOfLostCommits(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		deposed := x.start(3).leader()
		revert := x.revertLater(x.nodes[2])
		create(t, deposed.node.Load(), "s", nil)
		revert() // The other two still have the entry.
		time.Sleep(5 * time.Second)
		x.isolate(deposed)
		deposed.node.Load().raft.Barrier(0) // This entry is never committed, and is overwritten.
		create(t, x.leader(deposed).node.Load(), "later", nil)
		x.cuts.Clear()

		for _, m := range x.nodes {
			if m.yields() || !m.node.Load().Health().OK() {
				t.Errorf("%s has stopped: %+v", m.name, m.node.Load().Health())
			}
		}
	})
}

// The other files of the directory stay in place, so it does not look like a copy.
func TestEarlierLogDoesNotStart(t *testing.T) {
	for _, clean := range []bool{true, false} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			m := x.ranAlone(true)
			earlier := m.snapshotDisk()

			m.start()
			create(t, m.node.Load(), "later", nil)
			time.Sleep(recordCommitsEvery)
			m.stop(clean)
			current := m.snapshotDisk()

			putBack := func(from string) {
				for _, name := range []string{"raft.db", "raft.tail", "snapshots"} {
					must(t, os.RemoveAll(filepath.Join(m.config.DataDir, name)))
					must(t, os.Rename(filepath.Join(from, name), filepath.Join(m.config.DataDir, name)))
				}
			}

			putBack(earlier)
			m.staysStopped("replaced with earlier copies")
			putBack(current)
			m.start()
		})
	}
}
