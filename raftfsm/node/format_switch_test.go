package node

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// previousRelease imitates release 1.1.0.
var previousRelease = Config{version: engine.KeptKeysFormat}

// restartUpgraded restarts a node with this release.
func (m *testNode) restartUpgraded() {
	m.stop(true)
	m.config.version = 0
	m.start()
}

// forwardTo returns a command that needs engine.ComparisonFormat.
func forwardTo(id engine.SequenceID, value int64) *engine.SetVal {
	return &engine.SetVal{
		ID:      id,
		State:   sequence.State{LastValue: value, IsCalled: true},
		Compare: &engine.Comparison{Forward: true},
	}
}

// storedVersions takes a snapshot. It returns its version, and the highest version of an entry in the Raft log.
func storedVersions(t *testing.T, n *Node) (entry, snapshot byte) {
	t.Helper()

	for index := range n.raft.LastIndex() + 1 {
		var l raft.Log
		if n.raftLog.Stored(index, &l) == nil && l.Type == raft.LogCommand {
			entry = max(entry, l.Data[0])
		}
	}

	must(t, n.snapshot())
	list, err := n.store.Snapshots.List()
	must(t, err)
	_, in, err := n.store.Snapshots.Open(list[0].ID)
	must(t, err)
	defer in.Close()

	b, err := io.ReadAll(in)
	must(t, err)
	return entry, b[len("seqdsnap")]
}

// TestFormatWaitsForTheLastMember checks that the previous release can read all that a cluster stores until its last
// member has been upgraded, even if a bug proposes a newer command.
func TestFormatWaitsForTheLastMember(t *testing.T) {
	inVirtualTime(t, previousRelease, func(t *testing.T, x *testCluster) {
		id := create(t, x.start(3).leader().node.Load(), "s", nil)
		old := x.nodes[2]
		x.nodes[0].restartUpgraded()
		x.nodes[1].restartUpgraded()
		for x.leader() == old {
			x.handOver()
		}

		wantVersions := func(entry, snapshot byte) {
			t.Helper()
			next(t, x.leader().node.Load().Sequence(id))
			time.Sleep(time.Second)
			for _, n := range x.running() {
				if e, s := storedVersions(t, n); e != entry || s != snapshot {
					t.Fatalf("%s has entries up to version %d and snapshot version %d, want %d and %d",
						n.identity.Node, e, s, entry, snapshot)
				}
			}
		}

		time.Sleep(10 * time.Second)
		n := x.leader().node.Load()
		_, err := n.Propose(t.Context(), forwardTo(id, 1000))
		wantCode(t, err, sqlstate.FeatureNotSupported)
		_, err = setVal(t.Context(), n, id, sequence.State{LastValue: 5})
		must(t, err)
		wantVersions(13, 14)

		old.stop(true)
		time.Sleep(10 * time.Second)
		if f := n.Format(); f != engine.KeptKeysFormat {
			t.Fatalf("the format is %d while the old member is down", f)
		}

		old.config.version = 0
		old.start()
		n = x.leader().node.Load()
		eventually(t, "the new format", func() bool { return n.Format() == engine.NewestFormat })

		r, err := n.Propose(t.Context(), forwardTo(id, 1000))
		if err != nil || r.Err != nil {
			t.Fatalf("%+v, %v", r, err)
		}
		wantVersions(14, 15)
	})
}

// A follower can apply the new format before the leader does, and then forward a command that needs it.
func TestEntryWaitsForLoggedFormat(t *testing.T) {
	inVirtualTime(t, previousRelease, func(t *testing.T, x *testCluster) {
		m := x.start(1).leader()
		n := m.node.Load()
		id := create(t, n, "s", nil)

		m.disk.delay.Store(int64(10 * time.Millisecond))
		raised := make(chan error)
		go func() {
			_, err := n.log(codec.Entry{Term: n.raft.CurrentTerm(), Format: engine.ComparisonFormat}, nil)
			raised <- err
		}()

		time.Sleep(time.Millisecond)
		_, err := n.Propose(t.Context(), forwardTo(id, 1000))
		must(t, errors.Join(err, <-raised))
	})
}

// A node of the previous release joins after the leader has asked the members, but before it logs the new format.
func TestFormatWaitsForJoiningNode(t *testing.T) {
	inVirtualTime(t, previousRelease, func(t *testing.T, x *testCluster) {
		x.start(3)
		x.nodes[0].restartUpgraded()
		x.nodes[1].restartUpgraded()
		for x.leader() == x.nodes[2] {
			x.handOver()
		}

		n := x.leader().node.Load()
		n.membership.lock(nil) // The test takes the steps of a join. That also stops manageMembership.
		x.nodes[2].restartUpgraded()
		go func() { _ = n.raiseFormat(n.raft.CurrentTerm(), nil) }()

		time.Sleep(10 * time.Second)
		must(t, n.raft.AddNonvoter("old", raft.ServerAddress(x.newAddress()), anyPrevIndex, 0).Error())
		n.membership.unlock()

		time.Sleep(10 * time.Second)
		if f := n.Format(); f != engine.KeptKeysFormat {
			t.Errorf("the format is %d, although the new member has not answered", f)
		}
	})
}

func TestPreviousReleaseCannotJoinAfterTheSwitch(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		n := x.start(1).leader().node.Load()
		_, err := n.Admin().Join(t.Context(), peer.JoinRequest{ID: "old", Addr: "old", Version: engine.KeptKeysFormat})
		wantError(t, err, "supports only data formats up to 13, but the cluster uses format 14")
	})
}

// The node has no cluster port, so it does not manage members.
func TestStandaloneNodeSwitchesBeforeItServes(t *testing.T) {
	c := previousRelease
	c.DataDir = t.TempDir()
	n := open(t, c)
	create(t, n, "s", nil)
	if f := n.Format(); f != engine.KeptKeysFormat {
		t.Fatalf("the previous release has format %d", f)
	}
	closeNode(t, n)

	if f := open(t, Config{DataDir: c.DataDir}).Format(); f != engine.NewestFormat {
		t.Errorf("the node serves with format %d", f)
	}
}
