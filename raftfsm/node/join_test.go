package node

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"seqd/raftfsm/peer"
)

// sameFlags gives every node the addresses of all nodes, as the manual does.
func (x *testCluster) sameFlags() {
	var addresses []string
	for _, m := range x.nodes {
		addresses = append(addresses, m.addr)
	}

	for _, m := range x.nodes {
		m.config.Join = addresses
		m.config.BootstrapExpect = len(addresses)
	}
}

// openAll opens nodes concurrently. The returned function waits until all of them are open.
func (x *testCluster) openAll(nodes ...*testNode) (wait func()) {
	var wg sync.WaitGroup
	for _, m := range nodes {
		wg.Go(func() {
			if err := m.open(time.Minute); err != nil {
				x.t.Errorf("%s: %v", m.name, err)
			}
		})
	}

	return wg.Wait
}

// An operator may stop the first node as soon as all three are ready.
func TestReadyNodesSurviveLossOfLeader(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		first := x.add()
		first.start()
		first.disk.delay.Store(int64(20 * time.Millisecond)) // Catching up is faster than the promotion.
		second := x.add()
		third := x.add()
		second.config.Join = []string{first.addr}
		third.config.Join = []string{first.addr}
		x.openAll(second, third)()

		for _, m := range []*testNode{second, third} {
			if n := m.node.Load(); n == nil || !n.IsVoter() {
				t.Fatalf("%s is ready, but is not a voter", m.name)
			}
		}

		first.stop(false)
		x.leader()
	})
}

// interruptJoin returns a node that the cluster has added, but that stopped before it received any log entry.
func (x *testCluster) interruptJoin() *testNode {
	m := x.add()
	m.config.Join = []string{x.nodes[1].addr} // A follower.
	x.cuts.Store("A>"+m.name, true)
	defer x.cuts.Clear()

	if err := m.open(time.Second); err == nil || x.nodes[0].node.Load().addressOf(m.id()) == "" {
		x.t.Fatalf("the join was not interrupted halfway: %v", err)
	}

	return m
}

func TestInterruptedJoinContinuesAtNewAddress(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.start(3).interruptJoin()
		m.addr = ""
		must(t, m.open(time.Minute))
		x.voters(4)
	})
}

func TestInterruptedJoinEndsAfterRemoval(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.start(3).interruptJoin()
		fatal := make(chan error, 1)
		must(t, x.nodes[0].node.Load().Admin().Remove(t.Context(), m.name))
		m.config.Fatal = func(err error) { fatal <- err }
		if err := m.open(time.Minute); err == nil || len(fatal) == 0 || !errors.Is(<-fatal, ErrRemoved) {
			t.Errorf("the node did not report its removal; Open returned %v", err)
		}
	})
}

// oldStatus answers like a node of release 0.4.0 that is starting, and therefore omits its cluster ID.
type oldStatus struct{ admin }

func (a oldStatus) Status(ctx context.Context) (peer.Status, error) {
	s, err := a.admin.Status(ctx)
	s.ClusterID = ""
	return s, err
}

// A node with data answers on its cluster port before Raft has started. The empty nodes that wait for it must not
// take it for a third empty node, and form a cluster of their own.
func TestStartingNodeIsNotNew(t *testing.T) {
	for _, old := range []bool{false, true} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			empty := []*testNode{x.add(), x.add()} // These nodes have the lowest IDs.
			full := x.ranAlone(true)
			x.sameFlags()
			full.listen()
			starting := newNode(full.config)
			must(t, starting.openStorage())
			must(t, starting.findCluster(t.Context()))

			if s, _ := starting.Admin().Status(t.Context()); s.ClusterID != starting.identity.Cluster || !s.Starting() {
				t.Errorf("a starting node reports %+v, want its cluster ID", s)
			}
			if old {
				full.port.Handle(peer.StreamAdmin, peer.AdminHandler(oldStatus{admin{n: starting}}))
			}

			wait := x.openAll(empty...)
			time.Sleep(10 * time.Second)
			if len(x.running()) > 0 {
				t.Error("the empty nodes formed a cluster while a node with data was starting")
			}

			must(t, errors.Join(starting.store.Close(), full.port.Close()))
			full.port = nil
			x.openAll(full)()
			wait()

			if !t.Failed() {
				x.voters(3)
			}
		})
	}
}
