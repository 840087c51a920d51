package node

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/transport"
)

// hang blocks a node's Raft loop at its next log write, until the returned function is called.
func (m *testNode) hang() (goOn func()) {
	held := make(chan struct{})
	m.disk.hold.Store(&held)
	return func() {
		m.disk.hold.Store(nil)
		close(held)
	}
}

// partFor drops all Raft requests from node m for the duration d.
func (x *testCluster) partFor(m *testNode, d time.Duration) {
	for _, other := range x.nodes {
		x.cuts.Store(m.name+">"+other.name, true)
	}
	time.Sleep(d)
	x.cuts.Clear()
}

// serves makes node m the leader and waits until it can confirm its leadership.
func (x *testCluster) serves(m *testNode) {
	x.t.Helper()
	n := m.node.Load()
	eventually(x.t, m.name+" leads and commits", func() bool {
		if !n.Serving() {
			_ = x.leader().node.Load().Admin().Transfer(x.t.Context(), m.name) // On failure, the next attempt retries.
			return false
		}
		return n.Confirm(x.t.Context()) == nil
	})
}

// TestTransferDuringRenewal checks that a renewal cannot follow the release of the leader lease. The successor would
// have to wait for the renewed lease.
func TestTransferDuringRenewal(t *testing.T) {
	var c Config
	var armed atomic.Pointer[chan struct{}]
	c.Seams.Proposing = func() {
		if renewing := armed.Swap(nil); renewing != nil {
			close(*renewing)
			time.Sleep(10 * time.Millisecond)
		}
	}

	withHealthTrial(t, 3, c, func(t *testing.T, x *healthTrial) {
		for range 10 {
			old := x.leader()
			renewing := make(chan struct{})
			must(t, old.node.Load().Confirm(t.Context())) // Only a lease that is in use is renewed.
			armed.Store(&renewing)
			<-renewing
			began := time.Now()
			must(t, old.node.Load().Admin().Transfer(t.Context(), ""))
			x.leader(old)

			if time.Since(began) > 200*time.Millisecond {
				t.Fatalf("the successor served after %v", time.Since(began))
			}
		}
	})
}

// The successor would lose its election if another voter had a later entry.
func TestTransferAppendsNothingAfterItsLastEntry(t *testing.T) {
	var c Config
	var timeoutNow atomic.Pointer[func()]
	c.Seams.WrapNetwork = func(n transport.Network) transport.Network { return beforeTimeoutNow{n, &timeoutNow} }

	inVirtualTime(t, c, func(t *testing.T, x *testCluster) {
		n := x.start(3).leader().node.Load()
		time.Sleep(time.Second)
		last := uint64(0)
		term := n.Term()

		appendEntries := func() {
			last = n.raft.LastIndex()
			n.Announce(last + 1)
			_, err := n.log(codec.Entry{Term: term, Command: &engine.Tick{}}, nil)
			time.Sleep(time.Millisecond)
			if !errors.Is(err, allocator.ErrNotServing) || n.raft.LastIndex() != last {
				t.Errorf("got %v, and %d new entries", err, n.raft.LastIndex()-last)
			}
		}

		timeoutNow.Store(&appendEntries)
		must(t, n.Admin().Transfer(t.Context(), ""))
		if last == 0 {
			t.Error("no election was requested")
		}
	})
}

type beforeTimeoutNow struct {
	transport.Network
	call *atomic.Pointer[func()]
}

func (b beforeTimeoutNow) TimeoutNow(
	id raft.ServerID, to raft.ServerAddress, a *raft.TimeoutNowRequest, r *raft.TimeoutNowResponse,
) error {
	if call := b.call.Swap(nil); call != nil {
		(*call)()
	}
	return b.Network.TimeoutNow(id, to, a, r)
}

// TestTransferToANodeThatHangs attempts two leadership transfers to a hung node, and then briefly partitions the
// leader. The original leader must be able to lead and serve again.
func TestTransferToANodeThatHangs(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		old := x.leader()

		hangs := x.nodes[0]
		if hangs == old {
			hangs = x.nodes[1]
		}

		goOn := hangs.hang()
		for range 2 {
			if err := old.node.Load().Admin().Transfer(t.Context(), hangs.name); err == nil {
				t.Error("Transfer to an unresponsive node succeeded, want an error")
			}
		}

		x.partFor(old, 2*fastTiming.Election)
		goOn()
		x.serves(old)
	})
}

// TestStuckLeaderStepsDown reproduces hashicorp/raft issue 696: raft's own leadership transfer can leave a node
// rejecting all proposals in every later term that it leads. Such a leader must step down. If the test can no
// longer reach that state, the bug has been fixed upstream.
func TestStuckLeaderStepsDown(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		old := x.leader()
		n := old.node.Load()

		hangs := x.nodes[0]
		if hangs == old {
			hangs = x.nodes[1]
		}

		for round := 1; n.leader.resigned.Load() == 0; round++ { // About half of the attempts trigger the bug.
			if round > 20 {
				t.Fatal("could not reproduce a leader that is rejected after Raft's leadership transfer")
			}

			x.interruptTransfers(old, hangs)
			eventually(t, old.name+" leads again", func() bool {
				if n.Serving() || n.leader.resigned.Load() != 0 {
					return true
				}
				if leader := x.leader().node.Load(); leader != n {
					_ = leader.Admin().Transfer(t.Context(), old.name) // On failure, the next attempt retries.
				}
				return false
			})
		}

		x.leader(old)
	})
}

// interruptTransfers starts raft's own leadership transfer to a hung node, and partitions the leader before the
// transfer ends.
func (x *testCluster) interruptTransfers(leader, hangs *testNode) {
	x.t.Helper()
	n := leader.node.Load()
	goOn := hangs.hang()
	_ = n.proposeLease(n.gate.current(), nil) // This write hangs the node. It fails if the leader has changed.

	for range 2 {
		for range 100 { // raft needs a moment to clear the previous transfer.
			err := n.raft.LeadershipTransferToServer(raft.ServerID(hangs.id()), raft.ServerAddress(hangs.addr)).Error()
			if err != raft.ErrLeadershipTransferInProgress {
				break
			}
			time.Sleep(time.Millisecond)
		}
	}

	x.partFor(leader, 3*fastTiming.Election)
	goOn()
}

// A new leader serves as soon as a quorum has answered, which need not include the target of the next transfer.
func TestTransferSoonAfterElection(t *testing.T) {
	inVirtualTime(t, Config{Timing: defaultTiming}, func(t *testing.T, x *testCluster) {
		x.start(3)
		x.serves(x.nodes[0])
		x.cuts.Store("B>C", true)
		must(t, x.leader().node.Load().Admin().Transfer(t.Context(), "B"))
		leader := x.leader().node.Load()
		time.AfterFunc(10*time.Millisecond, x.cuts.Clear)
		must(t, leader.Admin().Transfer(t.Context(), "C"))
	})
}
