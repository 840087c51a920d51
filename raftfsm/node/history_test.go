package node

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/raftfsm/node/transport"
)

// slowSnapshots is a network that calls meanwhile before it delivers a snapshot.
type slowSnapshots struct {
	transport.Network
	meanwhile func()
}

func (s slowSnapshots) InstallSnapshot(id raft.ServerID, to raft.ServerAddress,
	a *raft.InstallSnapshotRequest, r *raft.InstallSnapshotResponse, data io.Reader) error {
	s.meanwhile()
	return s.Network.InstallSnapshot(id, to, a, r, data)
}

// TestFollowerOfLargeStateCatchesUp counts the snapshots that a follower needs. During each transfer, the leader writes
// several times the minimum budget of its log, and compacts the log.
func TestFollowerOfLargeStateCatchesUp(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	const budget, entry, state = 128 << 10, 64 << 10, 3 << 20
	inVirtualTime(t, Config{logBudget: budget}, func(t *testing.T, x *testCluster) {
		write := func(size int) {
			n := x.nodes[0].node.Load()
			rewriteComment(t, n, size/entry, entry)
			must(t, n.snapshot())
		}

		var sent atomic.Int64
		x.config.Seams.WrapNetwork = func(network transport.Network) transport.Network {
			return slowSnapshots{network, func() {
				if sent.Add(1) < 4 { // An endless series must fail the test, and not hang it.
					write(4 * budget)
				}
			}}
		}

		leader := x.start(1).leader().node.Load()
		tx := engine.Begin(leader.Catalog(), engine.PostgresDatabase, nil)
		must(t, tx.Put(&engine.Schema{OID: 20000, Name: "large"}))
		must(t, tx.SetComment(&engine.Comment{Class: engine.ClassSchema, OID: 20000, Text: strings.Repeat("x", state)}))
		_, err := leader.Commit(t.Context(), me, tx.Commit())
		must(t, err)
		must(t, leader.snapshot())
		leader.raftLog.AdaptToSnapshot()

		follower := x.add()
		follower.config.Join = []string{x.nodes[0].addr}
		follower.config.NonVoter = true
		catchUp := func(step string, want int64) {
			follower.start()
			n := follower.node.Load()
			eventually(t, "the follower catches up", n.CaughtUp)
			eventually(t, "the same state", func() bool { return bytes.Equal(content(t, n), content(t, leader)) })
			if got := sent.Swap(0); got != want {
				t.Errorf("%s: the leader sent %d snapshots, want %d", step, got, want)
			}
			follower.stop(false)
		}

		write(state / 2)
		if first, err := leader.raftLog.FirstIndex(); err != nil || first != 2 { // Index 1 is the first snapshot.
			t.Fatalf("the log begins at entry %d, want the whole history: %v", first, err)
		}
		catchUp("a new node", 1)

		write(state / 2)
		catchUp("a short outage", 0)

		write(2 * state)
		awaitLogBytes(t, leader, state+4*entry)
		catchUp("a long outage", 1)
	})
}
