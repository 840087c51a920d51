package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// empty kills a node and deletes its data.
func (m *testNode) empty() {
	m.stop(false)
	must(m.cluster.t, os.RemoveAll(m.config.DataDir))
}

// yields reports whether a running node yields to another cluster within ten seconds.
func (m *testNode) yields() bool {
	select {
	case <-m.node.Load().Yielded():
		return true
	case <-time.After(10 * time.Second):
		return false
	}
}

// staysStopped checks that a node does not open, and that the error has the given text.
func (m *testNode) staysStopped(want string) {
	m.cluster.t.Helper()
	wantError(m.cluster.t, m.open(10*time.Second), want)
}

// startWithSameFlags starts three nodes as the manual does, and creates a sequence.
func (x *testCluster) startWithSameFlags() (a, b, c *testNode) {
	a, b, c = x.add(), x.add(), x.add()
	x.sameFlags()
	a.init()
	x.openAll(a, b, c)()
	x.voters(3)
	create(x.t, x.leader().node.Load(), "s", nil)
	return a, b, c
}

func TestEmptiedNodeRejoins(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.startWithSameFlags()

		for _, newID := range []string{"", "new"} {
			m := x.leader()
			m.empty()
			m.config.NodeID += newID
			x.openAll(m)()
			x.voters(3)

			n := m.node.Load()
			if n.Blank() || len(n.servers()) != 3 || m.yields() {
				t.Fatalf("%s has not rejoined: the members are %v", m.config.NodeID, n.servers())
			}

			// A late copy of the request must not remove the node again.
			_, err := x.handOverFrom(m).Admin().Join(t.Context(), peer.JoinRequest{
				ID:      m.id(),
				Addr:    m.addr,
				Version: m.config.maxFormat(),
			})
			if err == nil || !strings.Contains(err.Error(), "already a member") {
				t.Errorf("a repeated join request returned %v, want an error that the node is a member", err)
			}

			m.stop(true)
			m.start()
		}
	})
}

// handOverFrom returns a leader other than m.
func (x *testCluster) handOverFrom(m *testNode) *Node {
	if x.leader() == m {
		x.handOver()
	}
	return x.leader(m).node.Load()
}

// Two emptied nodes wait for the third, and do not form a cluster even if two nodes would be enough for one.
func TestEmptiedMajorityWaits(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		a, b, c := x.startWithSameFlags()
		a.empty()
		b.empty()
		a.staysStopped("cannot rejoin its cluster yet")
		c.stop(false)
		a.config.BootstrapExpect = 2
		wait := x.openAll(a, b)
		time.Sleep(10 * time.Second)

		if len(x.running()) > 0 {
			t.Error("the emptied nodes formed a cluster")
		}

		recoverDataDir(t, c.config.DataDir)
		c.start()
		wait()
		x.voters(3)
	})
}

func TestEmptiedFirstNodeYields(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		a, b, c := x.nodes[0], x.nodes[1], x.nodes[2]
		a.empty()
		a.staysStopped("To rejoin that cluster, restart this node with --join")

		a.empty()
		a.init()
		a.config.ListenFirst = true
		a.staysStopped("runs at the address of a member of another cluster")

		// Two emptied nodes form a cluster while the third is down. It has no quorum when it returns.
		a.empty()
		b.empty()
		c.stop(false)
		a.start()
		b.start()
		x.voters(2)
		c.start()

		if !a.yields() || !b.yields() {
			t.Fatal("the second cluster keeps serving")
		}

		a.stop(true)
		c.stop(true)
		a.staysStopped(`called by node "C"`)
		must(t, os.Remove(filepath.Join(a.config.DataDir, "other-cluster")))
		a.start()
		x.leader()
	})
}

// A cluster that has replaced another one keeps serving when a node of the old one returns.
func TestLeftoverNodeStopsNoCluster(t *testing.T) {
	quick := []string{"recovered"}
	for name, replace := range testskip.NamedCases(t, quick, map[string]func(x *testCluster, a, b *testNode){
		"recovered": func(x *testCluster, a, b *testNode) {
			recoverDataDir(x.t, a.config.DataDir)
			a.start()
			b.start()
		},
		"three voters": func(x *testCluster, a, b *testNode) {
			a.empty()
			a.start()
			b.start()
			d := x.add()
			d.config.Join = b.config.Join
			d.start()
			x.voters(3)
		},
		"a day old": func(x *testCluster, a, _ *testNode) {
			a.empty()
			a.start()
			a.stop(true)
			time.Sleep(newClusterAge)
			a.start()
		},
	}) {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
				x.start(3)
				a, b, c := x.nodes[0], x.nodes[1], x.nodes[2]
				a.stop(false)
				b.empty()
				c.stop(false)
				replace(x, a, b)
				c.start()

				// A leader that was paused sends heartbeats until it notices that it has no quorum.
				for range 5 {
					_ = c.node.Load().trans.Network.AppendEntries("A", raft.ServerAddress(a.addr),
						&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
					time.Sleep(fastTiming.Election / 5)
				}

				if a.yields() || (b.node.Load() != nil && untilClosed(b.node.Load().Yielded()).Err() != nil) {
					t.Error("a node without a quorum stopped the new cluster")
				}
			})
		})
	}
}

// A recovered node yields if the old cluster turns out to be serving.
func TestRecoveredNodeYieldsToQuorum(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		a := x.start(3).nodes[0]
		for _, m := range x.nodes {
			m.stop(false)
		}

		recoverDataDir(t, a.config.DataDir)
		a.start()
		x.openAll(x.nodes[1:]...)()

		if !a.yields() {
			t.Error("two clusters serve the same sequences")
		}
	})
}

// An established server keeps serving at an address that an unrelated cluster has not removed.
func TestEstablishedNodeIgnoresOtherCluster(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		a := x.start(3).nodes[0]
		for _, m := range x.nodes {
			m.stop(false)
		}

		must(t, os.RemoveAll(a.config.DataDir))
		a.start()
		a.stop(true)
		time.Sleep(newClusterAge)
		a.start()
		x.openAll(x.nodes[1:]...)()

		if a.yields() {
			t.Fatal("an unrelated cluster stopped the node")
		}

		n := a.node.Load()
		warned := false

		n.config.Claim.mu.Lock()
		defer n.config.Claim.mu.Unlock()

		for _, c := range n.callers.seen {
			warned = warned || c.warned
		}

		if !warned {
			t.Error("the node did not warn about the other cluster")
		}
	})
}

// markRestored makes a stopped node's data directory look like the result of a restore.
func (m *testNode) markRestored() {
	must(m.cluster.t, os.WriteFile(filepath.Join(m.config.DataDir, storage.ChecklistFile), nil, 0o600))
}

func TestRestoredNodeListensFirst(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		a := x.start(3).nodes[0]
		a.stop(false)
		recoverDataDir(t, a.config.DataDir)
		x.leader()
		a.staysStopped("runs at the address of a member of another cluster")
	})
}

// A restored node waits for a node that is down, but not for a leftover node that cannot have a quorum.
func TestRestoredNodeWaitsOnlyForUnknownNodes(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		a, b, c := x.startWithSameFlags()
		a.empty()
		b.empty()
		c.stop(false)
		a.config.Join = nil
		a.start()
		create(t, a.node.Load(), "s", nil)
		a.stop(true)
		a.markRestored()
		time.Sleep(newClusterAge) // A restored cluster does not count as new.
		x.sameFlags()
		wait := x.openAll(b)
		reasons := make(chan string, 10)
		a.config.Waiting = func(why string) { reasons <- why }
		a.staysStopped("the old cluster may still be running")

		if why := <-reasons; !strings.Contains(why, "the old cluster may still be running at "+c.addr+". Start") {
			t.Errorf("the node reports %q, want the address of the node that is down", why)
		}

		c.start()
		a.start()
		wait()

		if a.yields() || b.node.Load().Blank() {
			t.Error("the leftover node stopped the restored cluster")
		}
	})
}

// Once a cluster has removed an address, a node can serve there at once.
func TestRemovedAddressIsNotCalled(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		a := x.start(3).nodes[0]
		a.empty()
		time.Sleep(30 * time.Second) // Let the leader's retry interval reach its maximum.
		must(t, x.leader().node.Load().Admin().Remove(t.Context(), a.name))
		time.Sleep(fastTiming.Election)
		a.start()

		if a.yields() {
			t.Error("the cluster called an address that it has removed")
		}
	})
}

// A waiting node records a call, so that seqd init refuses even after the node and its caller have stopped.
func TestCalledDirectoryRejectsInit(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		a := x.start(3).nodes[0]
		a.empty()
		a.staysStopped("it was called by")
		x.killAll()

		record := filepath.Join(a.config.DataDir, "other-cluster")
		wantError(t, a.tryInit(), "delete the file "+record)
		must(t, os.Remove(record))
		a.start()
	})
}

// Two nodes that both believe that they lead must not ask each other for their status without end.
func TestBriefStatusAsksNoOtherNode(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		a, b := x.start(3).nodes[0], x.nodes[1]
		b.stop(true)
		synctest.Wait() // Let A notice that its connection has closed. A request on it would be lost.
		b.listen()
		defer b.port.Close()

		asked := make(chan bool, 100)
		b.port.Handle(peer.StreamAdmin, func(_ context.Context, _ peer.Identity, kind byte, body []byte) ([]byte, error) {
			if peer.IsStatusBrief(kind, body) {
				asked <- true
			}
			return nil, errors.New("no status")
		})

		_, err := b.port.Admin(a.addr).StatusBrief(t.Context())
		if err != nil || len(asked) != 0 {
			t.Errorf("StatusBrief: error %v and %d further requests, want none", err, len(asked))
		}

		_, err = b.port.Admin(a.addr).StatusHere(t.Context())
		if err != nil || len(asked) != 1 {
			t.Errorf("StatusHere: error %v and %d brief requests, want one", err, len(asked))
		}
	})
}
