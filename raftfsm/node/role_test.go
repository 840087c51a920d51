package node

import (
	"strings"
	"testing"
	"time"

	"seqd/raftfsm/archive"
	"seqd/raftfsm/peer"
)

// supersede detaches the cluster during an outage, and lets its leader find out that another cluster has replaced it.
func (x archivedCluster) supersede() *Node {
	t, n := x.t, x.leader().node.Load()
	x.setDown(true, x.nodes...)
	_, err := n.Admin().Detach(t.Context())
	must(t, err)
	other := open(t, Config{Ephemeral: true, Seams: x.config.Seams, Archive: archive.Options{Store: x.store, Restore: n.ClusterID()}})
	must(t, other.Close(t.Context()))
	x.setDown(false, x.nodes...)
	time.Sleep(10 * time.Second)
	return n
}

// TestStoppedLeaderServesAgain lets the archive stop a serving leader, and then removes the objection.
func TestStoppedLeaderServesAgain(t *testing.T) {
	withArchive(t, func(t *testing.T, x archivedCluster) {
		id := create(t, x.leader().node.Load(), "other", nil)
		last := next(t, x.leader().node.Load().Sequence(id))
		n := x.supersede()
		term := n.Term()
		if h := n.Health(); n.Serving() || h.Reason != peer.ReasonArchive || !strings.Contains(h.Detail, "may return duplicates") {
			t.Fatalf("serving: %t, %+v", n.Serving(), h)
		}
		x.store.SetRows(nil) // DROP TABLE seqd_archive
		time.Sleep(10 * time.Second)
		if !n.Serving() || !n.Health().OK() || n.Term() != term {
			t.Fatalf("role %+v, health %+v", *n.role.Load(), n.Health())
		}
		if v := next(t, n.Sequence(id)); v <= last {
			t.Errorf("%d follows %d", v, last)
		}
	})
}

// TestHealthNamesTheStepOfAWaitingLeader makes a new leader wait for a lease that is longer than the limit of Health.
func TestHealthNamesTheStepOfAWaitingLeader(t *testing.T) {
	timing := fastTiming
	timing.Lease, timing.Renew = time.Minute, time.Second
	inVirtualTime(t, Config{Timing: timing, version: 1}, func(t *testing.T, x *testCluster) {
		old := x.start(3).leader()
		time.Sleep(time.Second)
		old.stop(false)
		time.Sleep(10 * time.Second)
		for _, n := range x.running() {
			if h := n.Health(); n.Serving() || !strings.Contains(h.Detail, string(forPreviousLease)) {
				t.Errorf("%s: role %+v, health %+v", n.identity.Node, *n.role.Load(), h)
			}
		}
		time.Sleep(time.Minute)
		x.leader(old)
	})
}

// TestOnlyAWaitingLeaderBeginsToServe checks that no transition bypasses Node.prepare.
func TestOnlyAWaitingLeaderBeginsToServe(t *testing.T) {
	for _, from := range []phase{following, serving, paused} {
		n := newNode(Config{})
		n.role.Store(&role{phase: from})
		func() {
			defer func() { _ = recover() }()
			n.become(role{phase: serving, term: 1})
		}()
		if n.role.Load().term != 0 {
			t.Errorf("a node began to serve in phase %d", from)
		}
	}
}
