package node

import (
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/archive/memstore"
)

// These tests give a cluster the ordinary life of its PostgreSQL servers.

// roll changes the URL as the manual says: it restarts one node at a time, and waits until that node is ready.
func (x archivedCluster) roll(nodes []*testNode, store func() archive.Store) {
	for _, m := range nodes {
		m.stop(true)
		m.config.Archive.Store = store()
		m.start()

		n := m.node.Load()
		for end := time.Now().Add(time.Minute); !n.Health().OK(); time.Sleep(100 * time.Millisecond) {
			if time.Now().After(end) {
				x.t.Fatalf("%s is not ready: %+v, %+v", m.name, n.Health(), n.ArchiveStatus())
			}
		}
	}
}

func (x archivedCluster) wantNoProblem() {
	x.t.Helper()
	for _, n := range x.running() {
		if a := n.ArchiveStatus(); a.Problem != "" {
			x.t.Errorf("%s: %+v", n.identity.Node, a)
		}
	}
}

// The cluster has moved to a drill's server, which is then lost. The operator follows the hint, and begins
// with each node.
func TestHintLeadsBackFromOutdatedArchive(t *testing.T) {
	for _, coldStart := range testskip.Cases(t, []bool{true}, []bool{false, true}) {
		for _, first := range testskip.Cases(t, []int{0}, []int{0, 1, 2}) {
			withArchive(t, func(t *testing.T, x archivedCluster) {
				time.Sleep(3 * time.Second)
				primary, drill := &memstore.Faulty{Store: x.store},
					&memstore.Faulty{Store: x.store.Copy("drill").Promote()}
				x.roll(x.nodes, func() archive.Store { return memstore.Group{primary, drill} })

				primary.Down.Store(true)
				create(t, x.leader().node.Load(), "on the drill", nil)
				time.Sleep(3 * time.Second)
				drill.Down.Store(true)
				time.Sleep(2 * archive.Timeout)
				primary.Down.Store(false)

				if coldStart {
					for _, m := range x.nodes {
						m.stop(false)
					}
					for _, m := range x.nodes {
						m.start()
					}
				}

				time.Sleep(2 * archive.Timeout)
				a := x.raftLeader().ArchiveStatus()
				if !strings.Contains(a.Remedy, "remove it from --archive, and restart one node at a time") {
					t.Fatalf("%+v", a)
				}

				order := []*testNode{x.nodes[first], x.nodes[(first+1)%3], x.nodes[(first+2)%3]}
				x.roll(order, func() archive.Store { return primary })
				time.Sleep(archive.Timeout)
				create(t, x.leader().node.Load(), "back", nil)
				x.wantNoProblem()
			})
		}
	}
}

// The standby's pg_hba.conf admits all nodes but one follower.
func TestFollowerReportsRejectingStandby(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		x.roll(x.nodes, func() archive.Store {
			return memstore.Group{{Store: x.store}, {Store: x.store.Copy("standby").Demote()}}
		})

		m := x.follower()
		n := m.node.Load()
		standby := m.config.Archive.Store.(memstore.Group)[1]

		standby.Rejects.Store(true)
		time.Sleep(time.Minute)
		if a := n.ArchiveStatus(); !n.Health().OK() || a.CutOff || !strings.Contains(a.Problem, "after a failover") {
			t.Errorf("%+v, %+v", n.Health(), a)
		}

		standby.Rejects.Store(false)
		time.Sleep(archive.Timeout)
		x.wantNoProblem()
	})
}

func TestSuccessorCanUseTheArchive(t *testing.T) {
	for name, giveUp := range map[string]func(*testNode){
		"shutdown": func(m *testNode) { m.stop(true) },
		"transfer": func(m *testNode) { must(m.cluster.t, m.node.Load().Admin().Transfer(m.cluster.t.Context(), "")) },
	} {
		for _, cutOff := range testskip.Cases(t, [][]int{{0}}, [][]int{{0}, {1}, {0, 1}}) {
			withArchive(t, func(t *testing.T, x archivedCluster) {
				leader := x.nodes[2]
				if x.leader() != leader {
					must(t, x.leader().node.Load().Admin().Transfer(t.Context(), leader.name))
				}

				for _, i := range cutOff {
					x.setDown(true, x.nodes[i])
				}

				time.Sleep(time.Minute)

				giveUp(leader)
				successor := x.leader(leader)
				if len(cutOff) == 1 && successor == x.nodes[cutOff[0]] {
					t.Errorf("after a %s, %s leads, although it cannot reach the archive", name, successor.name)
				}
			})
		}
	}
}

func TestSuccessorInOutageHasTheLongestLog(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		lagging := x.nodes[0]
		current := x.nodes[1]
		leader := x.nodes[2]
		if x.leader() != leader {
			must(t, x.leader().node.Load().Admin().Transfer(t.Context(), leader.name))
		}

		x.setDown(true, x.nodes...)
		time.Sleep(time.Minute)

		n := leader.node.Load()
		x.cuts.Store("entries "+leader.name+">"+lagging.name, true)
		time.Sleep(2 * time.Second)
		n.findCutOffVoters()

		if s, err := n.transfers.Target(n.Term(), ""); err != nil || string(s.ID) != current.node.Load().identity.Node {
			t.Errorf("the successor is %s (%v)", s.ID, err)
		}
	})
}
