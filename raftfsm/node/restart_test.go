package node

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine/sequence"
)

// A member that missed more entries than the leader retains catches up from a snapshot. raft keeps its last
// TrailingLogs old entries, so its log has a gap after them.
func TestRestartAfterSnapshot(t *testing.T) {
	inVirtualTime(t, Config{TrailingLogs: 10, SnapshotThreshold: 20, SnapshotInterval: 20 * time.Millisecond}, func(t *testing.T, x *testCluster) {
		x.start(3)
		n := x.leader().node.Load()
		id := create(t, n, "s", nil)
		late := x.nodes[2]
		if late.node.Load() == n {
			late = x.nodes[1]
		}
		late.stop(true)
		for i := range int64(100) {
			if _, err := n.Sequence(id).SetVal(t.Context(), me, sequence.State{LastValue: 1000 + i, IsCalled: true}); err != nil {
				t.Fatal(err)
			}
		}
		eventually(t, "a short log", func() bool { from, err := n.store.FirstIndex(); return err == nil && from > 50 })
		late.config.Join = nil
		late.start()
		eventually(t, "the same state", func() bool { return late.node.Load().Applied() == n.Applied() })
		if _, err := n.Sequence(id).SetVal(t.Context(), me, sequence.State{LastValue: 2000, IsCalled: true}); err != nil {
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
			m.stop(clean)
			found := survey(t, m.config.DataDir)
			if found.snapshot == nil || slices.ContainsFunc(found.snapshot.Configuration.Servers, func(s raft.Server) bool { return string(s.ID) == m.name }) {
				t.Fatalf("the snapshot %+v is not from before the node was a member", found.snapshot)
			}
			m.start()
			eventually(t, "the same state", func() bool { return m.node.Load().Applied() == n.Applied() })
		}
	})
}

// survey checks that a data directory is accepted both at startup and by a recovery, and returns its contents.
func survey(t testing.TB, dir string) *contents {
	t.Helper()
	d, err := openDataDir(dir, "")
	if err != nil {
		t.Fatal(err)
	}
	found, err := verify(d)
	d.close()
	if err != nil {
		t.Fatal(err)
	}
	s, err := OpenSurvivor(dir)
	if err != nil {
		t.Fatal("reading the data directory for a recovery:", err)
	}
	s.Close()
	return found
}
