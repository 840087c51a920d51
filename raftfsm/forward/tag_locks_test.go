package forward

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/raftfsm/locktable"
)

func advisory(n uint64) engine.LockTag {
	return engine.LockTag{Class: engine.LockAdvisory, Database: 5, Number: n}
}

func (n *fakeNode) tryAdvisory(t *testing.T, owner, k uint64, lost func()) bool {
	t.Helper()
	got, err := n.backend.LockTag(t.Context(), owner, advisory(k), true, true, lost)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func TestAdvisoryLocksAreClusterWide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, &faults{delay: 5 * time.Millisecond})
		c.lead(0)
		if !c.nodes[1].tryAdvisory(t, 1, 7, nil) || c.nodes[0].tryAdvisory(t, 1, 7, nil) ||
			c.nodes[2].tryAdvisory(t, 1, 7, nil) {
			t.Error("sessions with the same number on different nodes are not told apart")
		}

		time.Sleep(time.Minute) // The node renews the lock in the background.
		if c.nodes[2].tryAdvisory(t, 1, 7, nil) {
			t.Error("another session acquired the lock after a minute, want it still held")
		}

		waiting := make(chan error, 1)
		go func() {
			_, err := c.nodes[2].backend.LockTag(t.Context(), 2, advisory(7), true, false, nil)
			waiting <- err
		}()

		time.Sleep(time.Second)
		c.nodes[1].backend.UnlockTag(1, advisory(7), true)
		if err := <-waiting; err != nil {
			t.Error(err)
		}
	})
}

// TestAdvisoryLocksAcrossLeaders checks that advisory locks survive leader changes.
func TestAdvisoryLocksAcrossLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, &faults{delay: 5 * time.Millisecond})
		c.lead(0)
		var lost atomic.Int32
		for i, n := range c.nodes {
			if !n.tryAdvisory(t, 1, uint64(i), func() { lost.Add(1) }) {
				t.Fatal("could not take a lock that should be free")
			}
		}

		for _, leader := range []int{1, 2, 0, 1} {
			c.lead(leader)
			time.Sleep(20 * time.Second)
		}

		for i := range c.nodes {
			if c.nodes[0].tryAdvisory(t, 9, uint64(i), nil) {
				t.Errorf("another session acquired the lock that node %d holds", i)
			}
		}

		if n := lost.Load(); n != 0 {
			t.Errorf("%d locks were lost", n)
		}
	})
}

// TestAdvisoryLocksLost checks that a session on a partitioned node is notified of a lost lock before another session
// can acquire it.
func TestAdvisoryLocksLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.lead(0)
		var lostAt atomic.Int64

		n := c.nodes[1]
		if !n.tryAdvisory(t, 1, 7, func() { lostAt.Store(time.Now().UnixNano()) }) {
			t.Fatal("could not take a lock that should be free")
		}

		go c.nodes[0].pause(time.Minute) // Block requests from other nodes.
		synctest.Wait()
		for !c.nodes[0].tryAdvisory(t, 1, 7, nil) {
			time.Sleep(100 * time.Millisecond)
		}

		given := time.Now().UnixNano()
		if at := lostAt.Load(); at == 0 || at >= given {
			t.Errorf("another session acquired the lock at %d, want the holder to be notified first (notified at %d)",
				given, at)
		}
	})
}

// TestAdvisoryLocksOfUnreachableNodeExpire checks that the leader releases a lock in either mode when its lease
// expires, and not earlier.
func TestAdvisoryLocksOfUnreachableNodeExpire(t *testing.T) {
	for _, exclusive := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 2, nil)
			c.lead(0)
			leader := c.nodes[0]
			holder := c.nodes[1]
			got, err := holder.backend.LockTag(t.Context(), 1, advisory(7), exclusive, true, func() {})
			if !got || err != nil {
				t.Fatalf("could not take a lock that should be free: %v", err)
			}

			holder.isolated.Store(true)
			time.Sleep(locktable.LockLease - time.Millisecond)
			if leader.tryAdvisory(t, 1, 7, nil) {
				t.Fatalf("exclusive=%t: the lock was released before its lease expired", exclusive)
			}

			time.Sleep(2 * time.Millisecond)
			if !leader.tryAdvisory(t, 1, 7, nil) {
				t.Errorf("exclusive=%t: the lock is still held after its lease has expired", exclusive)
			}
		})
	}
}
