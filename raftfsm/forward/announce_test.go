package forward

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/internal/seams"
)

// Whatever a follower waits for, the leader must hear of it, and only once.
func TestWaitingFollowerRequestsAnnouncement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.lead(0)
		leader := c.nodes[0]
		follower := c.nodes[1]
		b := follower.backend
		leader.create(t, "first", nil)
		time.Sleep(time.Second)
		synctest.Wait()

		before := b.calls.Load()
		b.await(t.Context(), follower.Applied(), lagMax)
		synctest.Wait()

		if b.calls.Load() != before {
			t.Error("a follower that did not have to wait has sent a request")
		}

		follower.fsm.Simulate(seams.Node{Applying: func(*raft.Log) { time.Sleep(lagMax / 2) }})
		if _, err := leader.Execute(t.Context(), codec.Request{}, allocator.Locks{}, &engine.Allocate{}); err != nil {
			t.Fatal(err)
		}

		index := leader.Applied()

		var sessions sync.WaitGroup
		defer sessions.Wait()

		for range 10 {
			sessions.Go(func() { b.await(t.Context(), index, lagMax) })
		}

		synctest.Wait()

		if got := leader.announced.Load(); got != index {
			t.Errorf("the leader has announced entry %d, but the follower waits for entry %d", got, index)
		}
		if got := b.calls.Load() - before; got != 1 {
			t.Errorf("ten sessions that wait for one entry have sent %d requests, want 1", got)
		}
	})
}
