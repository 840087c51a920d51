package node

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/storage"
)

// These tests cover code that relies on undocumented behavior of hashicorp/raft.

// waitingRaft starts one of two voters, with timeouts that never expire. It has a snapshot of entry 10 in term 2, which
// is followed by the given entries. The channel receives its requests to the other voter, which never answers.
func waitingRaft(t *testing.T, entries []*raft.Log) (*raft.Raft, <-chan raft.RPC) {
	c := raft.DefaultConfig()
	store := raft.NewInmemStore()
	snapshots := raft.NewInmemSnapshotStore()
	c.LocalID = "A"
	c.LogOutput = io.Discard
	c.HeartbeatTimeout = never
	c.ElectionTimeout = never
	_, network := raft.NewInmemTransport("A")
	_, other := raft.NewInmemTransport("B")
	network.Connect("B", other)
	members := raft.Configuration{Servers: []raft.Server{{ID: "A", Address: "A"}, {ID: "B", Address: "B"}}}
	sink, err := snapshots.Create(raft.SnapshotVersionMax, 10, 2, members, 1, network)
	must(t, err)
	must(t, sink.Close())
	must(t, store.StoreLogs(entries))
	must(t, storage.SetTerm(store, 5))
	r, err := raft.NewRaft(c, &rafttest.Recorder{}, store, store, snapshots, network)
	must(t, err)
	t.Cleanup(func() { must(t, r.Shutdown().Error()) })

	return r, other.Consumer()
}

// TestStatsShowLastEntry checks the names of the statistics. A missing one would read as 0.
func TestStatsShowLastEntry(t *testing.T) {
	for want, entries := range map[[2]uint64][]*raft.Log{{2, 10}: nil, {3, 12}: rafttest.Noops(11, 12, 3)} {
		synctest.Test(t, func(t *testing.T) {
			r, _ := waitingRaft(t, entries)
			if term, index := lastEntry(r); [2]uint64{term, index} != want {
				t.Errorf("the last entry has term %d and index %d, want %v", term, index, want)
			}
		})
	}
}

// TestTimeoutsChangeAtOnce checks that new timeouts replace a running timer, and survive a change of the log's limits.
func TestTimeoutsChangeAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waiting, requests := waitingRaft(t, nil)
		r := &tunedRaft{Raft: waiting}
		stale := r.ReloadableConfig()

		expect := func(step string, least, most int) {
			t.Helper()
			time.Sleep(5 * time.Second)
			if len(requests) < least || len(requests) > most {
				t.Errorf("%s: %d elections in all, want %d to %d", step, len(requests), least, most)
			}
		}

		expect("without timeouts", 0, 0)
		r.setTimeouts(time.Second, time.Hour)
		must(t, r.ReloadConfig(stale))

		if r.ReloadableConfig().HeartbeatTimeout != time.Second {
			t.Errorf("a change of the log's limits has reverted the timeouts: %+v", r.ReloadableConfig())
		}

		expect("with a heartbeat timeout", 1, 1)
		r.setTimeouts(time.Second, time.Second)
		expect("with a shorter election timeout", 3, 6)
	})
}

// TestMergedChangesOfLeadership lets a node lose and regain the leadership while it cannot receive notifications.
func TestMergedChangesOfLeadership(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		n := x.start(1).leader().node.Load()
		var first *leadership
		must(t, n.onLeadershipLoop(t.Context(), func() error {
			first = n.gate.role.Load().leadership
			n.trans.ElectAtOnce(raft.ServerID(n.identity.Node), n.trans.LocalAddr())
			time.Sleep(time.Second)
			return nil
		}))

		eventually(t, "the node serves in the next term", func() bool { return n.gate.current() > first.term })
		select {
		case <-first.stop:
		default:
			t.Error("the first leadership has not ended")
		}
	})
}
