package node

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// beforeSwitch imitates a release whose successor raises the format. That successor has the same base format, and
// supports one more.
var beforeSwitch = Config{version: formatBefore, base: formatBefore}

const formatBefore = engine.NewestFormat - 1

// restartUpgraded restarts a node with the successor of beforeSwitch.
func (m *testNode) restartUpgraded() {
	m.stop(true)
	m.config.version = 0
	m.start()
}

func TestFormatWaitsForTheLastMember(t *testing.T) {
	inVirtualTime(t, beforeSwitch, func(t *testing.T, x *testCluster) {
		old := x.start(3).nodes[2]
		x.nodes[0].restartUpgraded()
		x.nodes[1].restartUpgraded()
		for x.leader() == old {
			x.handOver()
		}

		time.Sleep(10 * time.Second)
		n := x.leader().node.Load()
		if f := n.Format(); f != formatBefore {
			t.Fatalf("the format is %d while the old member is running", f)
		}

		old.stop(true)
		time.Sleep(10 * time.Second)
		if f := n.Format(); f != formatBefore {
			t.Fatalf("the format is %d while the old member is down", f)
		}

		old.config.version = 0
		old.start()
		n = x.leader().node.Load()
		eventually(t, "the new format", func() bool { return n.Format() == engine.NewestFormat })
	})
}

// A follower can apply the new format before the leader does, and then forward a command that needs it.
func TestEntryWaitsForLoggedFormat(t *testing.T) {
	inVirtualTime(t, beforeSwitch, func(t *testing.T, x *testCluster) {
		m := x.start(1).leader()
		n := m.node.Load()
		wantCode(t, n.checkEntryFormat(engine.NewestFormat, nil), sqlstate.FeatureNotSupported)

		m.disk.delay.Store(int64(10 * time.Millisecond))
		raised := make(chan error)
		go func() {
			_, err := n.log(codec.Entry{Term: n.raft.CurrentTerm(), Format: engine.NewestFormat}, nil)
			raised <- err
		}()

		time.Sleep(time.Millisecond)
		must(t, errors.Join(n.checkEntryFormat(engine.NewestFormat, nil), <-raised))
	})
}

// A node of the previous release joins after the leader has asked the members, but before it logs the new format.
func TestFormatWaitsForJoiningNode(t *testing.T) {
	inVirtualTime(t, beforeSwitch, func(t *testing.T, x *testCluster) {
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
		if f := n.Format(); f != formatBefore {
			t.Errorf("the format is %d, although the new member has not answered", f)
		}
	})
}

func TestPreviousReleaseCannotJoinAfterTheSwitch(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		n := x.start(1).leader().node.Load()
		_, err := n.Admin().Join(t.Context(), peer.JoinRequest{ID: "old", Addr: "old", Version: formatBefore})
		wantError(t, err, "supports only data formats up to 13, but the cluster uses format 14")
	})
}

// The node has no cluster port, so it does not manage members.
func TestStandaloneNodeSwitchesBeforeItServes(t *testing.T) {
	c := beforeSwitch
	c.DataDir = t.TempDir()
	n := open(t, c)
	create(t, n, "s", nil)
	if f := n.Format(); f != formatBefore {
		t.Fatalf("the previous release has format %d", f)
	}
	closeNode(t, n)

	if f := open(t, Config{DataDir: c.DataDir, base: formatBefore}).Format(); f != engine.NewestFormat {
		t.Errorf("the node serves with format %d", f)
	}
}
