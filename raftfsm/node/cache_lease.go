package node

import (
	"context"
	"sync"
	"time"

	"seqd/raftfsm/allocator"
)

// This file implements the leader's side of cache leases. See package lease for the protocol.

// IssueCacheLease issues a cache lease, which lets a gateway use its catalog and cached values without contacting the leader.
// A gateway is one run of a node's process, and applied is the last index that it has applied. The cache lease
// takes effect once the gateway has applied the returned index. It expires slightly less than d (see lease.UsableFor)
// after the gateway sent its request, by the gateway's clock. Only a leader that holds the leader lease can issue a
// cache lease.
func (n *Node) IssueCacheLease(ctx context.Context, gateway, applied uint64) (index uint64, d time.Duration, err error) {
	d = n.timing.Lease
	// The order matters. The cache lease is recorded before the leader lease is confirmed, because the next leader
	// waits only for cache leases recorded before this leader lease ended. It is also recorded before the index is
	// read, so that any change applied later waits for this gateway.
	if n.gate.current() == 0 || !n.grants.Register(gateway, applied, d) {
		return 0, 0, allocator.ErrNotServing
	}
	if index, _ = n.invalidations.last(); index > applied {
		n.Announce(index)
	}
	if err := n.allocator.Confirm(ctx); err != nil {
		return 0, 0, err
	}
	return index, d, nil
}

// awaitApplied waits until every node has either applied index or lost its cache lease. It returns false if this
// node shuts down first.
func (n *Node) awaitApplied(index uint64) bool {
	if n.grants.Left() > 0 {
		n.Announce(index)
	}
	return n.grants.Wait(index, n.down)
}

// Holds reports whether this node is serving and holds the leader lease, so that no other node can be serving.
func (n *Node) Holds() bool { return n.gate.current() != 0 && n.holder.Holds() }

// Now returns the time of a monotonic clock that keeps running while the machine is suspended.
func (n *Node) Now() time.Duration { return n.clock() }

// LastInvalidation returns the index of the last log entry that changed the catalog or ended an epoch. next is
// closed when another such entry is applied.
func (n *Node) LastInvalidation() (index uint64, next <-chan struct{}) { return n.invalidations.last() }

// openGrants initializes the table of cache leases for a new leadership. serve calls it after the previous leader's
// lease has expired.
func (n *Node) openGrants() {
	alone := len(n.servers()) == 1
	n.grants.SetDisabled(alone)
	if alone {
		return // No other node has a cache lease: the last peer was removed only after its cache lease expired.
	}
	n.grants.Open(n.waiter.Ended() + n.timing.Lease)
}

// awaitGrants stops issuing cache leases and waits until all existing ones have expired. If ctx is canceled first,
// it resumes issuing them.
func (n *Node) awaitGrants(ctx context.Context) error {
	n.grants.SetDisabled(true)
	for left := n.grants.Left(); left > 0; left = n.grants.Left() {
		select {
		case <-time.After(left):
		case <-ctx.Done():
			n.grants.SetDisabled(false)
			return context.Cause(ctx)
		}
	}
	return nil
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
	v.index = max(v.index, index) // A large transaction can finish after later entries.
	if v.next != nil {
		close(v.next)
		v.next = nil
	}
}
