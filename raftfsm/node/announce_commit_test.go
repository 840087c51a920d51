package node

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"seqd/raftfsm/internal/bubble"
)

func TestCommitIsAnnouncedAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		x := newVirtualCluster(t, 3)
		leader := x.nodes[0]
		toB := func(index uint64) { leader.AnnounceTo("B", index) }

		// A renewal of the lease could announce one commit by chance.
		for _, announce := range []func(uint64){leader.Announce, toB, leader.Announce, toB} {
			time.Sleep(time.Millisecond)
			must(t, leader.proposeLease(leader.Term(), nil))
			index := leader.Applied()
			announce(index)
			synctest.Wait()

			for _, n := range x.nodes {
				if n.Applied() < index {
					t.Errorf("%s has applied entry %d, but entry %d was announced", n.identity.Node, n.Applied(), index)
				}
			}
		}
	})
}

// In a busy cluster, an empty entry for each follower that waits would delay the commands.
func TestCommitOnItsWayIsNotAnnounced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		x := newVirtualCluster(t, 3)
		leader := x.nodes[0]

		// Another message can tell the follower of a commit by chance.
		var index uint64
		for try := 0; try < 10 && x.nodes[1].Applied() >= index; try++ {
			time.Sleep(time.Millisecond)
			must(t, leader.proposeLease(leader.Term(), nil))
			synctest.Wait()
			index = leader.Applied()
		}

		x.delay.Store(int64(time.Millisecond))
		var next sync.WaitGroup
		defer next.Wait()

		next.Go(func() { _ = leader.proposeLease(leader.Term(), nil) })
		synctest.Wait()

		last := leader.raft.LastIndex()
		if last <= index || x.nodes[1].Applied() >= index {
			t.Fatal("no entry is on its way to a follower that has not learned of the commit")
		}

		leader.AnnounceTo("B", index)
		leader.Announce(index)
		synctest.Wait()

		if got := leader.raft.LastIndex(); got != last {
			t.Errorf("the leader has appended %d entries, want none", got-last)
		}

		time.Sleep(time.Millisecond)
		synctest.Wait()
		if got := x.nodes[1].Applied(); got < index {
			t.Errorf("the follower has applied entry %d, want %d", got, index)
		}
	})
}
