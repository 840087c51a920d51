package node

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine/sequence"
)

// A member that missed more entries than the leader retains catches up from a snapshot, and must be able to
// restart. Without package raftlog, raft would keep its last TrailingLogs old entries, and leave a gap after them.
func TestRestartAfterSnapshot(t *testing.T) {
	inVirtualTime(t, Config{
		TrailingLogs:      10,
		SnapshotThreshold: 20,
		SnapshotInterval:  20 * time.Millisecond,
	}, func(t *testing.T, x *testCluster) {
		x.start(3)
		n := x.leader().node.Load()
		id := create(t, n, "s", nil)

		late := x.nodes[2]
		if late.node.Load() == n {
			late = x.nodes[1]
		}

		late.stop(true)
		for i := range int64(100) {
			_, err := setVal(t.Context(), n, id, sequence.State{LastValue: 1000 + i, IsCalled: true})
			if err != nil {
				t.Fatal(err)
			}
		}

		eventually(t, "a short log", func() bool {
			from, err := n.raftLog.FirstIndex()
			return err == nil && from > 50
		})

		late.config.Join = nil
		late.start()
		eventually(t, "the same state", func() bool { return late.node.Load().Applied() == n.Applied() })

		_, err := setVal(t.Context(), n, id, sequence.State{LastValue: 2000, IsCalled: true})
		if err != nil {
			t.Fatal(err)
		}

		eventually(t, "the same state", func() bool { return late.node.Load().Applied() == n.Applied() })
		late.stop(true)
		late.start()
		eventually(t, "the same state", func() bool { return late.node.Load().Applied() == n.Applied() })
	})
}

// A node that joins a cluster with a compacted log receives a snapshot that predates its own membership.
func TestRestartAfterJoiningBySnapshot(t *testing.T) {
	inVirtualTime(t, Config{TrailingLogs: 1, SnapshotThreshold: 1 << 30}, func(t *testing.T, x *testCluster) {
		x.start(1)
		n := x.nodes[0].node.Load()
		create(t, n, "s", nil)

		if err := n.snapshot(); err != nil {
			t.Fatal(err)
		}

		m := x.add()
		m.config.Join = []string{x.nodes[0].addr}
		m.start()
		x.voters(2)
		eventually(t, "the same state", func() bool { return m.node.Load().Applied() == n.Applied() })

		for _, clean := range []bool{true, false} {
			list, err := m.node.Load().store.Snapshots.List()
			m.stop(clean)
			_, _, unreadable := read(t, m.config.DataDir)
			must(t, errors.Join(err, unreadable))

			if len(list) == 0 || slices.ContainsFunc(list[0].Configuration.Servers,
				func(s raft.Server) bool { return string(s.ID) == m.name }) {
				t.Fatalf("the snapshot %+v is not from before the node was a member", list)
			}

			m.start()
			eventually(t, "the same state", func() bool { return m.node.Load().Applied() == n.Applied() })
		}
	})
}

// TestPartitionedLeaderRejoins runs the scenario of raftlog.TestUncommittedLog in a real cluster.
func TestPartitionedLeaderRejoins(t *testing.T) {
	inVirtualTime(t, Config{TrailingLogs: 1, SnapshotThreshold: 1 << 30}, func(t *testing.T, x *testCluster) {
		x.start(3)
		id := create(t, x.leader().node.Load(), "s", nil)
		x.cutOff(id, 60, func(old *testNode) {
			next := x.leader(old).node.Load()
			for i := range int64(10) {
				_, err := setVal(t.Context(), next, id, sequence.State{LastValue: i + 1, IsCalled: true})
				must(t, err)
			}

			must(t, next.Checkpoint(t.Context()))
			if alone, agreed := old.node.Load().raft.LastIndex(), next.raft.LastIndex(); alone <= agreed {
				t.Fatalf("the partitioned leader's log ends at entry %d, want it longer than the majority's %d",
					alone, agreed)
			}
		})

		next := x.leader().node.Load()
		_, err := setVal(t.Context(), next, id, sequence.State{LastValue: 77, IsCalled: true})
		must(t, err)

		for _, m := range x.nodes {
			eventually(t, "the same state", func() bool {
				_, pos, _ := m.node.Load().fsm.Sequence(id)
				return pos.State.LastValue == 77
			})
		}
	})
}
