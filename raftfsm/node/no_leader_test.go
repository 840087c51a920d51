package node

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/forward"
	"seqd/raftfsm/peer"
)

// TestFullDisksAreNamed fills disks completely, which stops Raft on their nodes. While a quorum has space, the clients
// of the other nodes must still get the error after which they try another node.
func TestFullDisksAreNamed(t *testing.T) {
	const serves, nodeIsFull, clusterIsFull = "", sqlstate.CannotConnectNow, sqlstate.DiskFull

	cases := []struct {
		name, full string
		want       [3]sqlstate.Code
	}{
		{"a follower", "C", [3]sqlstate.Code{serves, serves, nodeIsFull}},
		{"both followers", "BC", [3]sqlstate.Code{clusterIsFull, clusterIsFull, clusterIsFull}},
		{"the leader and a follower", "AC", [3]sqlstate.Code{clusterIsFull, clusterIsFull, clusterIsFull}},
		{"all", "ABC", [3]sqlstate.Code{clusterIsFull, clusterIsFull, clusterIsFull}},
	}

	for _, c := range testskip.Cases(t, cases[:2], cases) {
		t.Run(c.name, func(t *testing.T) {
			withHealthTrial(t, 3, Config{}, func(t *testing.T, x *healthTrial) {
				for _, m := range x.nodes {
					if strings.Contains(c.full, m.name) {
						m.disk.failure.Store(new(error(syscall.ENOSPC)))
					}
				}

				// Every node must apply this entry.
				_, _ = x.nodes[0].node.Load().Propose(t.Context(), &engine.Recheck{})
				time.Sleep(2 * failedWithin)

				for i, m := range x.nodes {
					err := x.nextval(m)
					if (err == nil) != (c.want[i] == serves) {
						t.Errorf("%s: got %v, want %q", m.name, err, c.want[i])
					} else if e := sqlstate.From(err); err != nil &&
						(e.Code != c.want[i] || strings.Contains(e.Message, "could not reach")) {
						t.Errorf("%s: got %v (%s), want %s", m.name, err, e.Detail, c.want[i])
					}
				}

				if m := x.nodes[2]; c.want[2] == clusterIsFull { // A first login keeps the code that pg_isready knows.
					first := forward.New(forward.Config{
						Node: m.node.Load(),
						Dial: func(addr string) forward.Client { return m.port.Client(addr, peer.StreamRPC) },
					})
					wantCode(t, first.AwaitInitialSync(t.Context()), sqlstate.CannotConnectNow)
					first.Close()
				}

				for _, m := range x.nodes {
					m.disk.failure.Store(nil)
				}

				x.awaitRecovery()
			})
		})
	}
}

// Starting the node that is down would end this outage, so the disks must not get all the blame.
func TestOneFullDiskDoesNotExplainAnOutage(t *testing.T) {
	var almostFull atomic.Bool
	c := Config{FreeSpace: func() (free, total uint64, err error) {
		if almostFull.Load() {
			return 0, 1 << 40, nil
		}
		return 1 << 39, 1 << 40, nil
	}}

	withHealthTrial(t, 3, c, func(t *testing.T, x *healthTrial) {
		n := x.nodes[0].node.Load()
		x.nodes[1].disk.failure.Store(new(error(syscall.ENOSPC)))
		_, _ = n.Propose(t.Context(), &engine.Recheck{})

		almostFull.Store(true) // Such a disk does not keep its node from voting.
		time.Sleep(time.Second)
		if found := n.explainNoLeader(t.Context()); found.outOfSpace {
			t.Errorf("with almost full disks: %+v", found)
		}

		almostFull.Store(false)

		x.nodes[2].stop(false)
		time.Sleep(2 * failedWithin)

		e := sqlstate.From(x.nextval(x.nodes[0]))
		if e.Code != sqlstate.CannotConnectNow || !strings.Contains(e.Detail, "1 of 3 voters unreachable") ||
			!strings.Contains(e.Detail, "1 of 3 voters have a full disk") {
			t.Errorf("got %v (%s)", e, e.Detail)
		}

		x.nodes[1].disk.failure.Store(nil)
	})
}

// TestSwappedAddressesAreNamed restarts two followers at each other's address, and then follows the remedy.
func TestSwappedAddressesAreNamed(t *testing.T) {
	var log logBuffer
	inVirtualTime(t, Config{Logger: log.logger()}, func(t *testing.T, x *testCluster) {
		b := x.start(3).nodes[1]
		c := x.nodes[2]
		swap := func() {
			b.stop(true)
			c.stop(true)
			b.addr, c.addr = c.addr, b.addr
			b.start()
			c.start()
			time.Sleep(10 * time.Second)
		}

		swap()
		left := 0
		for _, m := range []*testNode{b, c} {
			if h := m.node.Load().Health(); !h.OK() {
				left++
				if !strings.Contains(h.Detail, "this node runs at "+m.addr+
					", which the cluster has on record for node") {
					t.Errorf("%s: %+v", m.name, h)
				}
			}
		}

		if left == 0 || !strings.Contains(log.String(), "if the two have swapped their addresses") {
			t.Errorf("%d nodes are left out, and the server log is:\n%s", left, log.String())
		}

		a := x.nodes[0]
		status, err := a.node.Load().Admin().Status(t.Context())
		must(t, err)
		a.port.PollNodes(t.Context(), &status)

		if got := status.Nodes[1].AnsweredBy; got != c.id() {
			t.Errorf("the address of B is answered by %q", got)
		}

		swap()
		for _, m := range x.nodes {
			if h := m.node.Load().Health(); !h.OK() {
				t.Errorf("after the remedy, %s: %+v", m.name, h)
			}
		}
	})
}
