package forward

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
)

// recordingNode is a leader that records the arguments of the last forwarded request of each kind. The mutex of the
// fakeNode guards its fields.
type recordingNode struct {
	*fakeNode
	gateway, applied uint64 // Arguments of IssueCacheLease.

	database engine.OID // Arguments of Workers.
	request  engine.WorkerRequest
}

func (n *recordingNode) IssueCacheLease(ctx context.Context, gateway, applied uint64) (uint64, time.Duration, error) {
	n.mu.Lock()
	n.gateway = gateway
	n.applied = applied
	n.mu.Unlock()
	return n.fakeNode.IssueCacheLease(ctx, gateway, applied)
}

func (n *recordingNode) Workers(
	ctx context.Context, database engine.OID, q engine.WorkerRequest,
) ([]engine.LeasedID, error) {
	n.mu.Lock()
	n.database = database
	n.request = q
	n.mu.Unlock()
	return n.fakeNode.Workers(ctx, database, q)
}

// recordingCluster returns the two nodes of a new cluster.
func recordingCluster(t *testing.T) (leader *recordingNode, follower *fakeNode) {
	c := newCluster(t, 2, nil)
	leader = &recordingNode{fakeNode: c.nodes[0]}
	leader.server = NewServer(leader)
	leader.server.SetBackend(leader.backend)
	c.lead(0)
	synctest.Wait()

	return leader, c.nodes[1]
}

// The leader acknowledges a setval once every holder of a cache lease has reported that it has applied the entry.
func TestCacheLeaseRequestDescribesItsSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := recordingCluster(t)
		follower.create(t, "applied", nil)
		synctest.Wait()

		leader.c.mu.Lock()
		follower.lags = true
		leader.c.mu.Unlock()

		leader.create(t, "missed", nil)
		if follower.backend.renewCacheLease(0) == nil {
			t.Error("the follower has a cache lease although it lags")
		}

		leader.mu.Lock()
		defer leader.mu.Unlock()

		gateway, applied := follower.backend.gateway, follower.Applied()
		if leader.gateway != gateway || leader.applied != applied {
			t.Errorf("the leader has registered node %d at entry %d, want node %d at entry %d",
				leader.gateway, leader.applied, gateway, applied)
		}
	})
}

func TestWorkerRequestKeepsItsDatabaseAndRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := recordingCluster(t)
		const database, role = engine.FirstNormalObjectID, engine.FirstNormalObjectID + 1
		q := engine.WorkerRequest{
			Do:   engine.WorkerRelease,
			Role: role,
			ID:   engine.WorkerID{Pool: "p", Number: 3, Token: 4, Millis: 5},
		}
		if _, err := follower.backend.Workers(t.Context(), database, q); err != nil {
			t.Fatal(err)
		}

		leader.mu.Lock()
		defer leader.mu.Unlock()

		if leader.database != database || leader.request != q {
			t.Errorf("the leader got %+v for database %d, want %+v for database %d",
				leader.request, leader.database, q, database)
		}
	})
}
