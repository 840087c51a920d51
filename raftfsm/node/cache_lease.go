package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"seqd/raftfsm/allocator"
	"seqd/raftfsm/lease"
)

// This file implements the leader's side of cache leases. See package lease for the protocol.

// IssueCacheLease issues a cache lease to another node. The lease lets that node use its catalog and cached values
// without contacting the leader. This node must hold the leader lease.
//
// The parameter "gateway" is the ID of the requesting node's process. The parameter "applied" is the last log index
// that the requesting node has applied.
//
// The cache lease takes effect once the requesting node has applied the log up to the returned index. The lease is
// counted from when the request was sent, and lasts slightly less than the returned duration (see lease.UsableFor).
func (n *Node) IssueCacheLease(
	ctx context.Context, gateway, applied uint64,
) (index uint64, d time.Duration, err error) {
	d = n.timing.Lease

	// Register the cache lease before doing anything else. The order matters for two later steps:
	//   - Reading the index of the last change that invalidated caches. A change made after that read must find the
	//     requesting node registered, so that the leader waits for that node to apply the change.
	//   - Checking that this node holds the leader lease. The next leader waits out only those cache leases that
	//     were registered before the leader lease ended.
	term := n.gate.current()
	if term == 0 || !n.caches.leases.Register(gateway, applied, d) {
		return 0, 0, allocator.ErrNotServing
	}

	index, _ = n.caches.invalidations.last()
	if index > applied {
		n.Announce(index)
	}
	if err := n.confirmTerm(ctx, term); err != nil {
		return 0, 0, err
	}

	return index, d, nil
}

// awaitApplied waits until every node has either applied the log up to index or lost its cache lease. It returns
// false if this node shuts down first.
func (n *Node) awaitApplied(index uint64) bool {
	if n.caches.leases.Left() > 0 {
		n.Announce(index)
	}
	return n.caches.leases.Wait(index, n.life.down())
}

// Holds reports whether this node is serving and holds the leader lease, so that no other node can be serving.
func (n *Node) Holds() bool { return n.Serving() && n.lease.holder.Holds() }

// Now returns the time of a monotonic clock that keeps running while the machine is suspended.
func (n *Node) Now() time.Duration { return n.lease.clock() }

// LastInvalidation returns the index of the last log entry that made cached state stale. Examples are a catalog
// change and a setval call. The returned channel is closed when the next such entry is applied.
func (n *Node) LastInvalidation() (index uint64, next <-chan struct{}) {
	return n.caches.invalidations.last()
}

// openGrants initializes the table of cache leases when this node becomes the leader. becomeServing calls it after the
// previous leader's lease has expired.
func (n *Node) openGrants() {
	alone := len(n.servers()) == 1
	n.caches.leases.SetDisabled(alone)

	if alone {
		// This node is the only member, so there is no cache lease to wait for. Former members have none either,
		// because the leader lets all cache leases expire before it shrinks a cluster to one node.
		return
	}

	n.caches.leases.Open(n.lease.waiter.Ended() + n.timing.Lease)
}

// awaitGrants stops issuing cache leases and waits until all existing ones have expired. If ctx is canceled first,
// the node resumes issuing cache leases.
func (n *Node) awaitGrants(ctx context.Context) error {
	n.caches.leases.SetDisabled(true)
	for left := n.caches.leases.Left(); left > 0; left = n.caches.leases.Left() {
		select {
		case <-time.After(left):
		case <-ctx.Done():
			n.caches.leases.SetDisabled(false)
			return context.Cause(ctx)
		}
	}

	return nil
}

// nodeCaches is what a node knows about the state that the nodes cache.
type nodeCaches struct {
	leases        *lease.CacheLeases // The leases that this node has issued as the leader.
	invalidations invalidations
	rechecked     atomic.Uint64 // See Node.Rechecked.
	announced     atomic.Uint64 // Highest commit index that Node.Announce has pushed to the followers.
}

// invalidations tracks the last log entry that invalidated cached state, and wakes the goroutines that wait for the
// next one.
type invalidations struct {
	mu    sync.Mutex
	index uint64
	next  chan struct{}
}

func (v *invalidations) last() (uint64, <-chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.next == nil {
		v.next = make(chan struct{})
	}
	return v.index, v.next
}

func (v *invalidations) notify(index uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()

	// Keep the highest index. A large transaction is applied in the background, so it can be reported after later
	// log entries.
	v.index = max(v.index, index)
	if v.next != nil {
		close(v.next)
		v.next = nil
	}
}
