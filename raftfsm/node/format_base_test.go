package node

import (
	"errors"
	"strings"
	"testing"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/peer"
)

// oldFormat is the format of an old release, which oldRelease imitates.
const oldFormat = engine.ArchiveFormat

var oldRelease = Config{version: oldFormat, base: oldFormat}

// upgrade makes a stopped node run this release. The returned channel receives its fatal error.
func (m *testNode) upgrade() <-chan error {
	fatal := make(chan error, 1)
	m.config.version, m.config.base = 0, 0
	m.config.Fatal = func(err error) { fatal <- err }
	return fatal
}

func (x *testCluster) killAll() {
	for _, m := range x.nodes {
		m.stop(false)
	}
}

func wantTooOld(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, ErrOldMember) ||
		!strings.Contains(err.Error(), "supports only data formats up to 11, but this release needs") {
		t.Errorf("got %v, want an error about the other node's format", err)
	}
}

// A majority is enough for the switch, and the hash must start at the same entry on nodes whose snapshots differ.
func TestLeaderEntersBaseFormat(t *testing.T) {
	var log logBuffer
	c := oldRelease
	c.Logger = log.logger()

	inVirtualTime(t, c, func(t *testing.T, x *testCluster) {
		id := create(t, x.start(3).leader().node.Load(), "s", nil)
		var last int64
		for _, m := range x.nodes[1:] {
			last = next(t, x.leader().node.Load().Sequence(id))
			must(t, m.node.Load().WaitApplied(t.Context(), x.leader().node.Load().Applied()))
			must(t, m.node.Load().snapshot())
		}

		x.killAll()
		for _, m := range x.nodes {
			m.config.version, m.config.base = 0, 0
		}

		x.openAll(x.nodes[:2]...)()
		n := x.leader().node.Load()
		if n.Format() != engine.BaseFormat {
			t.Fatalf("the leader serves with format %d", n.Format())
		}
		if v := next(t, n.Sequence(id)); v <= last {
			t.Errorf("nextval returned %d after %d", v, last)
		}

		x.nodes[2].start()
		for range 4 {
			time.Sleep(time.Second)
			m := x.handOver()
			m.stop(false)
			m.start()
			next(t, x.leader().node.Load().Sequence(id))
		}

		n = x.leader().node.Load()
		if h, _ := n.fsm.History(n.Latest()); h.Hash == 0 || strings.Contains(log.String(), "replicas differ") {
			t.Errorf("history %+v:\n%s", h, &log)
		}
	})
}

func TestNodeDoesNotStartBesideOldMembers(t *testing.T) {
	inVirtualTime(t, oldRelease, func(t *testing.T, x *testCluster) {
		m := x.start(3).nodes[2]
		m.stop(true)
		m.upgrade()
		wantTooOld(t, m.open(time.Minute))

		if f := x.leader().node.Load().Format(); f != oldFormat {
			t.Errorf("the cluster has format %d", f)
		}
	})
}

// The upgraded node starts first. Whoever wins the election, it must exit before it raises the format.
func TestNodeExitsIfOldMembersStartLater(t *testing.T) {
	for _, wins := range []bool{false, true} {
		inVirtualTime(t, oldRelease, func(t *testing.T, x *testCluster) {
			m := x.start(3).nodes[0]
			x.killAll()
			fatal := m.upgrade()
			m.config.Timing.Election = time.Hour // The node then asks only when the leader changes.
			m.start()
			x.openAll(x.nodes[1:]...)()
			if wins {
				m.node.Load().campaign()
			}

			select {
			case err := <-fatal:
				wantTooOld(t, err)
			case <-time.After(time.Minute):
				t.Fatal("the node has not exited")
			}

			time.Sleep(time.Second)
			for _, n := range x.running() {
				if n.Format() >= engine.BaseFormat {
					t.Errorf("%s has format %d", n.identity.Node, n.Format())
				}
			}
		})
	}
}

// Without a snapshot, a starting node does not know its cluster's format yet. The old member must not stop it.
func TestOldMemberOfUpgradedClusterIsHarmless(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		old := x.nodes[2]
		old.stop(false)
		old.config.version = oldFormat

		x.killAll() // No node can tell the others the format, as after a power cut.
		old.start()
		x.openAll(x.nodes[:2]...)()
		x.leader()

		fourth := x.add()
		fourth.config.Join = []string{old.addr, x.nodes[0].addr}
		fourth.start()
		x.voters(4)
	})
}

func TestEmptyNodeExitsBesideOldNodes(t *testing.T) {
	t.Run("join", func(t *testing.T) {
		inVirtualTime(t, oldRelease, func(t *testing.T, x *testCluster) {
			old := x.start(1).nodes[0]
			m := x.add()
			m.upgrade()
			m.config.Join = []string{old.addr}
			began := time.Now()
			wantTooOld(t, m.open(time.Hour))

			if members := old.node.Load().servers(); len(members) != 1 || time.Since(began) > time.Minute {
				t.Errorf("the node has exited after %v, and the members are %v", time.Since(began), members)
			}
		})
	})

	t.Run("found", func(t *testing.T) {
		inVirtualTime(t, oldRelease, func(t *testing.T, x *testCluster) {
			m, old := x.add(), x.add()
			x.sameFlags()
			m.upgrade()

			waited := make(chan error)
			go func() { waited <- old.open(10 * time.Second) }()
			wantTooOld(t, m.open(time.Hour))
			<-waited
		})
	})

	t.Run("seqd cluster join", func(t *testing.T) {
		inVirtualTime(t, oldRelease, func(t *testing.T, x *testCluster) {
			old := x.start(1).nodes[0]
			m := x.add()
			m.upgrade()
			m.config.Enter = func(peer.EnterRequest) { t.Error("the node has left its own cluster") }
			m.start()

			_, err := m.node.Load().Admin().Enter(t.Context(), peer.EnterRequest{Addr: old.addr})
			wantTooOld(t, err)
		})
	})
}

func TestOldNodeCannotJoin(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		n := x.start(1).leader().node.Load()
		old := x.add()

		_, err := n.Admin().Join(t.Context(), peer.JoinRequest{ID: old.name, Addr: old.addr, Version: oldFormat})
		wantCode(t, err, sqlstate.FeatureNotSupported)
		if len(n.servers()) != 1 {
			t.Errorf("the members are %v", n.servers())
		}
		must(t, old.port.Close())
	})
}

// Release 2.0.0 supports engine.BaseFormat, but does not switch to it while a member is down. An upgraded follower
// cannot serve then, and must say so. The test then follows its hint.
func TestFollowerWaitsForBaseFormat(t *testing.T) {
	inVirtualTime(t, oldRelease, func(t *testing.T, x *testCluster) {
		x.start(5).killAll()
		for _, m := range x.nodes[:4] {
			m.config.version = 0
		}

		x.openAll(x.nodes[:3]...)()
		leader := x.leader().node.Load()
		m := x.nodes[3]
		m.config.base = 0
		m.start()
		time.Sleep(5 * time.Second)

		n := m.node.Load()
		if h := n.Health(); n.Available() || !n.Stranded() || !strings.Contains(h.Detail, "members that are down, or remove them") {
			t.Errorf("the follower reports %+v", h)
		}

		must(t, leader.Admin().Remove(t.Context(), x.nodes[4].name))
		eventually(t, "a healthy follower", func() bool { return n.Health().OK() })
	})
}
