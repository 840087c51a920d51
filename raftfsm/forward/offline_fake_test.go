package forward

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/raftfsm"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/offline"
)

// fakeOffline is the part of a fakeNode that offline sequences need.
type fakeOffline struct {
	cacheLeaseDelay time.Duration // Time that the node takes to issue a cache lease.

	leases    *offline.Leader
	rechecked atomic.Uint64
	lags      bool // The node applies no log entries. Guarded by fakeCluster.mu.

	invalidated  uint64        // Guarded by fakeNode.mu.
	invalidation chan struct{} // Guarded by fakeNode.mu.
}

func (n *fakeNode) initOffline() {
	n.leases = offline.NewLeader(fmt.Sprint(n.i), n.fsm, n.Now)
	n.invalidation = make(chan struct{})
}

// partition cuts the node off from the log and the leader, or reconnects it.
func (n *fakeNode) partition(cut bool) {
	n.isolated.Store(cut)
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.lags = cut
	close(n.c.grown)
	n.c.grown = make(chan struct{})
}

// noteInvalidation does nothing in a cluster without members, so that other tests see no additional requests.
func (n *fakeNode) noteInvalidation(index uint64, c engine.Command, r engine.Result) {
	_, recheck := c.(*engine.Recheck)
	_, setval := c.(*engine.SetVal)
	if recheck {
		n.rechecked.Store(index)
	}

	if len(n.fsm.Members()) > 0 && r.Err == nil && (recheck || setval || raftfsm.ChangesCatalog(c)) {
		n.mu.Lock()
		defer n.mu.Unlock()
		close(n.invalidation)
		n.invalidated = index
		n.invalidation = make(chan struct{})
	}
}

func (n *fakeNode) LastInvalidation() (uint64, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.invalidated, n.invalidation
}

func (n *fakeNode) Rechecked() uint64                     { return n.rechecked.Load() }
func (n *fakeNode) Offline() codec.OfflineState           { return n.fsm.Offline() }
func (n *fakeNode) OfflineSequences() []engine.SequenceID { return n.fsm.OfflineSequences() }
func (n *fakeNode) Membership() (string, int)             { return fmt.Sprint(n.i), len(n.fsm.Members()) }

func (n *fakeNode) IssueOfflineLease(ctx context.Context, q offline.Request) (offline.Reply, error) {
	r := n.leases.Request(q)
	r.Index, _ = n.LastInvalidation()
	return r, n.Confirm(ctx)
}

func (n *fakeNode) OfflineLag(ctx context.Context, w codec.OfflineWait, limit time.Duration) (offline.Lag, error) {
	for end := time.Now().Add(limit); ; {
		lag, changed := n.leases.Lag(w)
		if len(lag.Nodes) == 0 || !time.Now().Before(end) {
			return lag, n.Confirm(ctx)
		}

		select {
		case <-changed:
		case <-time.After(min(lag.Left, time.Until(end))):
		case <-ctx.Done():
			return lag, allocator.Canceled(ctx)
		}
	}
}
