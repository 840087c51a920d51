package forward

import (
	"context"
	"slices"
	"sync"
	"time"

	"seqd/raftfsm/allocator"
)

// attachTimeout is how long the leader waits for a follower to open a kindAttach call. The follower keeps that call
// open while its sessions hold sequence locks, so that the leader can detect a failure of the follower. If the call
// does not arrive in time, the leader releases the locks. The wait is needed because a lock request can overtake
// the call.
const attachTimeout = 5 * time.Second

// gateways is the leader's record of the nodes that forward requests to it, and of the locks that their sessions
// hold.
type gateways struct {
	node Node

	mu   sync.Mutex
	own  uint64 // ID of this node's own process, as sent in requests; 0 if not set.
	byID map[uint64]*gateway
	// One channel for each session that has a lock request in progress. The channel is closed when the request
	// finishes.
	asking map[uint64]chan struct{}
	// One timer for each lock of a remote session. The timer releases the lock unless the lease is renewed.
	tags map[leasedTag]*time.Timer
}

// gateway is the leader's record of one remote server process that forwards requests to it.
type gateway struct {
	// Serial number that the leader assigned to this remote process, starting at 1. It forms the high 32 bits of a
	// session's ID on the leader, which keeps the sessions of different nodes apart. For the leader's own sessions,
	// those bits are 0.
	number   uint64
	attached int    // Number of open keep-alive calls (kindAttach) from this process.
	attaches uint64 // Total number of keep-alive calls (kindAttach) that this process has opened.
	// The sessions of this process that hold sequence locks. The map's value is the serial number of the keep-alive
	// call (kindAttach) under which the session last acquired a lock. The session loses its locks when that call
	// ends.
	owners  map[uint64]uint64
	grace   *time.Timer
	returns []allocator.Returned // The first block of each kindReturn request.
}

func (g *gateways) init(n Node) {
	g.node = n
	g.byID = map[uint64]*gateway{}
	g.asking = map[uint64]chan struct{}{}
	g.tags = map[leasedTag]*time.Timer{}
}

// get returns the record of the forwarding process with the given ID, creating it if necessary. g.mu must be held.
//
// Records are never removed, and each takes about 100 bytes. Keeping them prevents the reuse of a process's serial
// number while its sessions may still exist.
func (g *gateways) get(id uint64) *gateway {
	w := g.byID[id]
	if w == nil {
		w = &gateway{number: uint64(len(g.byID) + 1), owners: map[uint64]uint64{}}
		g.byID[id] = w
	}
	return w
}

// owner returns the cluster-wide ID that the leader uses for a session. The "id" parameter identifies the server
// process that the session is connected to.
func (g *gateways) owner(id uint64, session uint32) uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if id == g.own {
		return uint64(session)
	}
	return g.get(id).number<<32 | uint64(session)
}

// serialize waits until no other lock request of the same session is in progress on this node. The caller must call
// the returned function when its own request has finished.
//
// This ordering prevents a race in Server.lock and Server.lockTag. A canceled lock request may still be running,
// and releases its lock when it notices the cancellation. Without the ordering, it could release a lock that the
// session's next request has just acquired.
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

// releaseUnreported cleans up after a failed request for a sequence lock. The leader may have granted the lock even
// though the session sees an error. A session that holds other sequence locks will later release all of its locks
// at once, including this one. A session that holds none may never do so, so its lock is released immediately.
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

// attachTimedOut releases a follower's sequence locks if the follower has not opened a kindAttach call within
// attachTimeout. The leader needs that long-running call to detect a failure of the follower.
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

// takeOwners is called when a follower's keep-alive call (kindAttach) ends. The argument is the serial number of
// that call. The method removes and returns the follower's sessions that must lose their sequence locks. A session
// keeps its locks if it has acquired one under a newer keep-alive call.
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

// unlock releases a session's sequence locks, unless the request has been abandoned. It holds g.mu from the check to
// the release, so that the session's next lock request cannot come in between.
func (g *gateways) unlock(ctx context.Context, id, owner uint64) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if err := abandoned(ctx); err != nil {
		return err
	}

	delete(g.get(id).owners, owner)
	g.node.Unlock(owner)
	return nil
}

// firstReturn records a kindReturn request, and reports whether it is new. A process returns each block only once, so
// the first block identifies the request.
func (g *gateways) firstReturn(id uint64, first allocator.Returned) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	w := g.get(id)
	if slices.Contains(w.returns, first) {
		return false
	}

	w.returns = append(w.returns, first)
	return true
}

// attach records that another node has opened a keep-alive call (kindAttach), and returns the serial number of that
// call.
func (g *gateways) attach(id uint64) uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	w := g.get(id)
	w.attached++
	w.attaches++
	return w.attaches
}

// detach is called when a follower's keep-alive call (kindAttach) ends, which may mean that the follower has
// failed. It releases the sequence locks that the follower's sessions acquired during or before that call. This
// happens even if the follower has already opened a new call. Otherwise the old locks might never be released.
func (g *gateways) detach(id, attachment uint64) {
	g.mu.Lock()
	w := g.get(id)
	w.attached--
	owners := w.takeOwners(attachment)
	g.mu.Unlock()
	g.free(owners)
}
