package node

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/node/transport"
	"seqd/raftfsm/peer"
)

// TestCleanShutdownsSkipNoValues stops all nodes of a cluster, in every order and simultaneously, while clients
// allocate from the current leader. No value may be skipped.
func TestCleanShutdownsSkipNoValues(t *testing.T) {
	t.Parallel()

	orders := []string{"leader first", "at once", "leader second", "leader last"}
	for _, order := range testskip.Cases(t, orders[:2], orders) {
		t.Run(order, func(t *testing.T) {
			t.Parallel()

			x := newTestCluster(t, Config{PrelogMax: 1 << 20, Timing: stableTiming}).start(3)
			id := create(t, x.leader().node.Load(), "s", nil)
			var d allocations
			nodes := x.running()
			leader := x.leader()
			stopClients := x.allocateDuringShutdown(nodes, id, &d)
			d.awaitMore(t, 500)
			x.stopAll(order, leader)
			stopClients()

			for _, m := range x.nodes {
				m.config.Join = nil // A restart needs no join list.
				m.start()
			}

			at := state(t, x.leader().node.Load().Sequence(id)).LastValue
			if allocated := int64(len(d.list)); at != allocated {
				t.Errorf("%d values were allocated but the position is %d, want no skipped values", allocated, at)
			}
			if v := d.violation(); v != "" {
				t.Error(v)
			}
		})
	}
}

func (x *testCluster) stopAll(order string, leader *testNode) {
	var others []*testNode
	for _, m := range x.nodes {
		if m != leader {
			others = append(others, m)
		}
	}

	switch order {
	case "leader first":
		leader.stop(true)
		others[0].stop(true)
		others[1].stop(true)
	case "leader second":
		others[0].stop(true)
		leader.stop(true)
		others[1].stop(true)
	case "leader last":
		others[0].stop(true)
		others[1].stop(true)
		leader.stop(true)
	default:
		var wg sync.WaitGroup
		for _, m := range x.nodes {
			wg.Go(func() { m.stop(true) })
		}
		wg.Wait()
	}
}

// TestQuorumNodeRestarts stops a node that the quorum depends on, and restarts it soon. The cluster must serve
// again, whether or not the leader has changed.
func TestQuorumNodeRestarts(t *testing.T) {
	inVirtualTime(t, Config{PrelogMax: 5000}, func(t *testing.T, x *testCluster) {
		x.start(3)
		leader := x.leader()
		var others []*testNode
		for _, m := range x.nodes {
			if m != leader {
				others = append(others, m)
			}
		}

		others[0].stop(true)
		for _, pause := range []time.Duration{0, 4 * fastTiming.Election} {
			others[1].stop(true)
			if leader.node.Load().Serving() {
				t.Error("the leader still serves after a shutdown that lost the quorum")
			}
			time.Sleep(pause)
			others[1].start()
			x.leader()
		}
	})
}

// TestLeaderThatRejectsShutdowns checks that a node stops even if the leader rejects every admin request.
func TestLeaderThatRejectsShutdowns(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		leader := x.leader()
		leader.port.Handle(peer.StreamAdmin, func(context.Context, peer.Identity, byte, []byte) ([]byte, error) {
			return nil, allocator.ErrNotServing
		})

		for _, m := range x.nodes {
			if m != leader {
				m.stop(false) // Restart the node, because its existing connections still use the old handler.
				m.start()

				eventually(t, "it follows", func() bool {
					id, _, _ := m.node.Load().Leader()
					return id == leader.name
				})

				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				m.node.Load().requestShutdown(ctx)
				if ctx.Err() != nil {
					t.Error("the shutdown waited until the test's deadline")
				}

				cancel()
				return
			}
		}
	})
}

// The leader must not count on a node that has stopped since its last heartbeat, or is about to. A busy leader can be
// late to notice that its heartbeats fail.
func TestShutdownRightAfterAnotherSkipsNoValues(t *testing.T) {
	for name, c := range map[string]struct {
		delay    time.Duration
		first    func(*testNode)
		position int64
	}{
		"stopped":               {0, func(m *testNode) { m.stop(false) }, 1},
		"stopped, noticed late": {fastTiming.Election / 2, func(m *testNode) { m.stop(false) }, 1},
		"stopping":              {0, func(m *testNode) { m.node.Load().ReportStopping() }, 1},
		"only slow":             {fastTiming.Election / 2, func(*testNode) {}, 33},
	} {
		t.Run(name, func(t *testing.T) {
			var delay atomic.Int64
			config := Config{PrelogMax: DefaultPrelogMax}
			config.Seams.WrapNetwork = func(n transport.Network) transport.Network {
				return lateResponses{n, "B", &delay}
			}

			inVirtualTime(t, config, func(t *testing.T, x *testCluster) {
				n := x.start(3).leader().node.Load()
				id := create(t, n, "s", nil)
				next(t, n.Sequence(id))
				time.Sleep(time.Second)
				delay.Store(int64(c.delay))
				c.first(x.nodes[1])
				x.nodes[2].stop(true)

				if p, _ := n.Replicated(id); p.State.LastValue != c.position {
					t.Errorf("the replicated position is %d, want %d", p.State.LastValue, c.position)
				}
			})
		})
	}
}

// lateResponses delays the outcome of each AppendEntries request to one node.
type lateResponses struct {
	transport.Network
	from  string
	delay *atomic.Int64
}

func (l lateResponses) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse,
) error {
	err := l.Network.AppendEntries(id, to, a, r)
	if peer.NameOf(string(id)) == l.from {
		time.Sleep(time.Duration(l.delay.Load()))
	}
	return err
}
