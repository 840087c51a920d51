package forward

import (
	"context"
	"sync"
	"time"

	"seqd/raftfsm/allocator"
)

// attachTimeout is how long a gateway may hold a sequence lock without an open kindAttach call, which may still be
// in transit when the lock is granted. After this time the leader releases the gateway's locks.
const attachTimeout = 5 * time.Second

// gateways is the leader's record of the nodes that forward requests to it, and of the locks that their sessions
// hold.
type gateways struct {
	node Node

	mu     sync.Mutex
	own    uint64 // Gateway ID of this node; 0 if not set.
	byID   map[uint64]*gateway
	asking map[uint64]chan struct{}  // Each owner's lock request in progress; closed when it finishes.
	keys   map[leasedKey]*time.Timer // Lease timers, each of which releases its key.
}

// gateway represents one process of another node.
type gateway struct {
	number   uint64 // High 32 bits of its owner IDs. Starts at 1; local sessions use 0.
	attached int    // Number of open kindAttach calls.
	attaches uint64 // Total number of kindAttach calls so far.
	// owners contains the sessions that hold sequence locks. Each maps to the value of attaches at the time it
	// acquired its newest lock.
	owners map[uint64]uint64
	grace  *time.Timer
}

func (g *gateways) init(n Node) {
	g.node, g.byID, g.asking = n, map[uint64]*gateway{}, map[uint64]chan struct{}{}
	g.keys = map[leasedKey]*time.Timer{}
}

// get returns the gateway with the given ID, creating it if necessary. g.mu must be held. Entries are never removed
// (each takes about 100 bytes), because a gateway's number must not be reused while its sessions may still exist.
func (g *gateways) get(id uint64) *gateway {
	w := g.byID[id]
	if w == nil {
		w = &gateway{number: uint64(len(g.byID) + 1), owners: map[uint64]uint64{}}
		g.byID[id] = w
	}
	return w
}

// owner returns the allocator's owner ID for a session of the gateway id.
func (g *gateways) owner(id uint64, session uint32) uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if id == g.own {
		return uint64(session)
	}
	return g.get(id).number<<32 | uint64(session)
}

// serialize waits until no other lock request of the same session is in progress on this node. The caller must call
// done when its own request has finished.
//
// A request that the session has canceled may still be running, and releases its lock when it notices. Without this
// ordering, it could release a lock that the session has acquired since. Server.lock and Server.lockKey rely on
// this.
func (g *gateways) serialize(ctx context.Context, owner uint64) (done func(), err error) {
	for {
		g.mu.Lock()
		if ctx.Err() != nil {
			g.mu.Unlock()
			return nil, allocator.Canceled(ctx)
		}
		other := g.asking[owner]
		if other == nil {
			break
		}
		g.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
		}
	}
	defer g.mu.Unlock()
	g.asking[owner] = make(chan struct{})
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		close(g.asking[owner])
		delete(g.asking, owner)
	}, nil
}

// releaseUnreported cleans up after a failed lock request, which may have acquired the lock without the session
// knowing. If the session holds other sequence locks, this lock is released together with them. Otherwise it is
// released now, because the session's unlock request may have been processed already.
func (g *gateways) releaseUnreported(id, owner uint64) {
	g.mu.Lock()
	others := id == g.own // Local sessions release their own locks.
	if !others {
		_, others = g.get(id).owners[owner]
	}
	g.mu.Unlock()
	if !others {
		g.node.Unlock(owner)
	}
}

// holds records that a session has acquired a sequence lock.
func (g *gateways) holds(id, owner uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if id == g.own {
		return // Local sessions release their own locks.
	}
	w := g.get(id)
	w.owners[owner] = w.attaches
	if w.attached == 0 && w.grace == nil {
		w.grace = time.AfterFunc(attachTimeout, func() { g.attachTimedOut(w) })
	}
}

// attachTimedOut releases the sequence locks of a gateway that did not attach within attachTimeout.
func (g *gateways) attachTimedOut(w *gateway) {
	g.mu.Lock()
	w.grace = nil
	var owners []uint64
	if w.attached == 0 {
		owners = w.takeOwners(w.attaches)
	}
	g.mu.Unlock()
	g.free(owners)
}

// takeOwners removes and returns the sessions that acquired their newest lock during or before the kindAttach call
// with the given number.
func (w *gateway) takeOwners(attachment uint64) (owners []uint64) {
	for owner, since := range w.owners {
		if since <= attachment {
			owners = append(owners, owner)
			delete(w.owners, owner)
		}
	}
	return owners
}

func (g *gateways) free(owners []uint64) {
	for _, owner := range owners {
		g.node.Unlock(owner)
	}
}

func (g *gateways) unlock(id, owner uint64) {
	g.mu.Lock()
	delete(g.get(id).owners, owner)
	g.mu.Unlock()
	g.node.Unlock(owner)
}

// attach records the start of a gateway's kindAttach call, and returns the serial number of that call.
func (g *gateways) attach(id uint64) uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.get(id)
	w.attached++
	w.attaches++
	return w.attaches
}

// detach is called when a kindAttach call ends. It releases the sequence locks that were acquired during or before
// that call. It does so even if the gateway has already attached again, because the leader cannot know whether the
// gateway will ever release them.
func (g *gateways) detach(id, attachment uint64) {
	g.mu.Lock()
	w := g.get(id)
	w.attached--
	owners := w.takeOwners(attachment)
	g.mu.Unlock()
	g.free(owners)
}
