package node

import (
	"context"
	"sync"
	"time"

	"seqd/raftfsm/allocator"
)

// This file has the leader's part in grants (see lease.Grants).

// Grant allows a gateway, which is one run of a node's process, to use its catalog and its cached
// values without asking the leader. The gateway may do so from when it has applied index.
// It must stop a little less than d (lease.Serve) after it read
// its clock, which it did before it asked. applied is the last index that the gateway has applied.
// Only a leader that holds its lease may give a grant.
func (n *Node) Grant(ctx context.Context, gateway, applied uint64) (index uint64, d time.Duration, err error) {
	d = n.timing.Lease
	// The order matters. The grant is noted before the lease is confirmed, because a successor
	// waits for grants that were noted before this node's lease ended. It is noted before the
	// index is read, so that a change that is applied after that finds it.
	if n.gate.current() == 0 || !n.grants.Note(gateway, applied, d) {
		return 0, 0, allocator.ErrNotServing
	}
	if index, _ = n.voids.last(); index > applied {
		n.Announce(index)
	}
	if err := n.allocator.Confirm(ctx); err != nil {
		return 0, 0, err
	}
	return index, d, nil
}

// awaitApplied waits until every node has applied index or has lost its grant. It returns false if this
// node shuts down first.
func (n *Node) awaitApplied(index uint64) bool {
	if n.grants.Left() > 0 {
		n.Announce(index)
	}
	return n.grants.Wait(index, n.down)
}

// Holds tells whether this node leads, and nobody else can.
func (n *Node) Holds() bool { return n.gate.current() != 0 && n.holder.Holds() }

// Now is a clock that goes on while the machine is suspended.
func (n *Node) Now() time.Duration { return n.clock() }

// Voided returns the last log index that changed the catalog or ended an epoch. next is closed when
// there is another one.
func (n *Node) Voided() (index uint64, next <-chan struct{}) { return n.voids.last() }

// openGrants prepares the table of grants for a new leadership. serve calls it when nobody else
// can serve any more.
func (n *Node) openGrants() {
	alone := len(n.servers()) == 1
	n.grants.Bar(alone)
	if alone {
		return // no other node has a grant: the last one was removed only after its grant had ended
	}
	n.grants.Open(n.waiter.Ended() + n.timing.Lease)
}

// awaitGrants stops giving grants, and returns when all that were given are over. If ctx ends
// before, grants are given again.
func (n *Node) awaitGrants(ctx context.Context) error {
	n.grants.Bar(true)
	for left := n.grants.Left(); left > 0; left = n.grants.Left() {
		select {
		case <-time.After(left):
		case <-ctx.Done():
			n.grants.Bar(false)
			return context.Cause(ctx)
		}
	}
	return nil
}

// voids is the result of Voided, and who waits for the next one.
type voids struct {
	mu    sync.Mutex
	index uint64
	next  chan struct{}
}

func (v *voids) last() (uint64, <-chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.next == nil {
		v.next = make(chan struct{})
	}
	return v.index, v.next
}

func (v *voids) tell(index uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.index = max(v.index, index) // A large transaction can finish after later entries.
	if v.next != nil {
		close(v.next)
		v.next = nil
	}
}
