package node

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/storage"
)

// These tests cover code that relies on undocumented behavior of hashicorp/raft.

// waitingRaft starts the only voter of a cluster, with timeouts that never expire. It has a snapshot of entry 10 in term 2,
// which is followed by the given entries.
func waitingRaft(t *testing.T, entries []*raft.Log) *raft.Raft {
	c, store, snapshots := raft.DefaultConfig(), raft.NewInmemStore(), raft.NewInmemSnapshotStore()
	c.LocalID, c.LogOutput, c.HeartbeatTimeout, c.ElectionTimeout = "A", io.Discard, never, never
	_, network := raft.NewInmemTransport("A")
	sink, err := snapshots.Create(raft.SnapshotVersionMax, 10, 2, raft.Configuration{Servers: []raft.Server{{ID: "A", Address: "A"}}}, 1, network)
	must(t, err)
	must(t, sink.Close())
	must(t, store.StoreLogs(entries))
	must(t, storage.SetTerm(store, 5))
	r, err := raft.NewRaft(c, &rafttest.Recorder{}, store, store, snapshots, network)
	must(t, err)
	t.Cleanup(func() { must(t, r.Shutdown().Error()) })
	return r
}

// TestStatsShowLastEntry checks the names of the statistics. A missing one would read as 0.
func TestStatsShowLastEntry(t *testing.T) {
	for want, entries := range map[[2]uint64][]*raft.Log{{2, 10}: nil, {3, 12}: rafttest.Noops(11, 12, 3)} {
		synctest.Test(t, func(t *testing.T) {
			if term, index := lastEntry(waitingRaft(t, entries)); [2]uint64{term, index} != want {
				t.Errorf("the last entry has term %d and index %d, want %v", term, index, want)
			}
		})
	}
}

// TestTimeoutsChangeAtOnce checks that new timeouts replace a running timer, and survive a change of the log's limits.
func TestTimeoutsChangeAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &raftTimeouts{Raft: waitingRaft(t, nil)}
		stale := r.ReloadableConfig()
		if time.Sleep(365 * 24 * time.Hour); r.State() != raft.Follower {
			t.Fatalf("a node that must not campaign is a %v", r.State())
		}
		r.set(time.Second, time.Second)
		must(t, r.ReloadConfig(stale))
		if time.Sleep(3 * time.Second); r.State() != raft.Leader || r.ReloadableConfig().ElectionTimeout != time.Second {
			t.Errorf("the node is a %v with the settings %+v", r.State(), r.ReloadableConfig())
		}
	})
}

func TestCommitIsAnnouncedAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		x := newVirtualCluster(t, 3, 0)
		leader := x.nodes[0]
		for range 3 { // A renewal of the lease could announce one commit by chance.
			time.Sleep(time.Millisecond)
			must(t, leader.proposeLease(leader.Term(), nil))
			index := leader.Applied()
			leader.Announce(index)
			synctest.Wait()
			for _, n := range x.nodes {
				if n.Applied() < index {
					t.Errorf("%s has applied entry %d, but entry %d was announced", n.identity.Node, n.Applied(), index)
				}
			}
		}
	})
}
