package forward

import (
	"context"
	"sync"
	"time"

	"seqd/raftfsm/allocator"
)

// A gateway that holds a lock has to attach within lockGrace, since its call may still be on the
// way. After that it loses the lock.
const lockGrace = 5 * time.Second

// gateways knows the nodes whose sessions this node serves as leader, and the locks that these
// sessions hold here.
type gateways struct {
	node Node

	mu     sync.Mutex
	own    uint64 // the ID of this node's own gateway; 0: none
	byID   map[uint64]*gateway
	asking map[uint64]chan struct{}  // by owner; closed when its request for a lock has ended
	keys   map[leasedKey]*time.Timer // Each timer frees its key.
}

// gateway is one run of another node's process.
type gateway struct {
	number   uint64 // ≥ 1; sessions of this node itself stand under 0
	attached int    // calls of kindAttach that are open
	attaches uint64 // how many such calls there have been
	// owners has the sessions that hold locks. The value is what attaches was when the session got
	// its newest lock.
	owners map[uint64]uint64
	grace  *time.Timer
}

func (g *gateways) init(n Node) {
	g.node, g.byID, g.asking = n, map[uint64]*gateway{}, map[uint64]chan struct{}{}
	g.keys = map[leasedKey]*time.Timer{}
}

// get returns a gateway; mu is held. It is remembered for good, for 100 bytes: its
// number must not become another one's while sessions may be using it.
func (g *gateways) get(id uint64) *gateway {
	w := g.byID[id]
	if w == nil {
		w = &gateway{number: uint64(len(g.byID) + 1), owners: map[uint64]uint64{}}
		g.byID[id] = w
	}
	return w
}

// owner returns the number by which the allocator knows a session of a gateway.
func (g *gateways) owner(id uint64, session uint32) uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if id == g.own {
		return uint64(session)
	}
	return g.get(id).number<<32 | uint64(session)
}

// asks waits until no other request of a session for a lock or a key is under way here. A request that the
// session has given up may still be, and gives back what it got. Server.lock and Server.lockKey rely on this
// order: otherwise it could give back what the session has got since.
func (g *gateways) asks(ctx context.Context, owner uint64) (done func(), err error) {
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

// mayHold sees to a lock that a failed request may have left, and of which its session does not know. If the
// session holds others, it goes with them. If not, the session's unlock may have come already, so it goes now.
func (g *gateways) mayHold(id, owner uint64) {
	g.mu.Lock()
	others := id == g.own // sessions of this node give their locks back themselves
	if !others {
		_, others = g.get(id).owners[owner]
	}
	g.mu.Unlock()
	if !others {
		g.node.Unlock(owner)
	}
}

// holds notes that a session got a lock.
func (g *gateways) holds(id, owner uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if id == g.own {
		return // sessions of this node give their locks back themselves
	}
	w := g.get(id)
	w.owners[owner] = w.attaches
	if w.attached == 0 && w.grace == nil {
		w.grace = time.AfterFunc(lockGrace, func() { g.graceOver(w) })
	}
}

// graceOver frees the locks of a gateway that has not attached.
func (g *gateways) graceOver(w *gateway) {
	g.mu.Lock()
	w.grace = nil
	var owners []uint64
	if w.attached == 0 {
		owners = w.takeOwners(w.attaches)
	}
	g.mu.Unlock()
	g.free(owners)
}

// takeOwners removes and returns the sessions that got their newest lock no later than an
// attachment began.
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

// attach notes that a gateway has attached, and returns the number of the attachment.
func (g *gateways) attach(id uint64) uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.get(id)
	w.attached++
	w.attaches++
	return w.attaches
}

// detach frees the locks that sessions got up to an attachment, which has ended. A gateway that
// has attached anew already loses them, too: it can't be told from one that will never give them
// back.
func (g *gateways) detach(id, attachment uint64) {
	g.mu.Lock()
	w := g.get(id)
	w.attached--
	owners := w.takeOwners(attachment)
	g.mu.Unlock()
	g.free(owners)
}
