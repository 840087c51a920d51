package node

import (
	"sync"
	"sync/atomic"
)

// gate holds the node's role, and is thus the only record of whether the node serves. It allows proposals only while
// the node does, and counts those in flight. It admits and counts a proposal in one atomic step. Once the node has
// stopped serving, the count therefore includes every unfinished proposal.
type gate struct {
	role atomic.Pointer[role] // Written with mu held.

	mu       sync.Mutex
	inFlight int
	idle     chan struct{} // Closed when no proposal is in flight; nil if no goroutine is waiting for that.
}

// set changes the role. Proposals in flight continue.
func (g *gate) set(r *role) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.role.Store(r)
}

// current returns the Raft term in which this node is serving as leader, or 0 if it is not serving.
func (g *gate) current() uint64 {
	if r := g.role.Load(); r.phase == serving {
		return r.term
	}
	return 0
}

// enter registers a new proposal and returns the Raft term in which this node is serving. It returns 0, and
// registers nothing, if the node is not serving. After a nonzero result, the caller must call gate.leave when the
// proposal has finished.
func (g *gate) enter() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()

	term := g.current()
	if term != 0 {
		g.inFlight++
	}

	return term
}

func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.inFlight--
	if g.inFlight == 0 && g.idle != nil {
		close(g.idle)
		g.idle = nil
	}
}

// empty returns a channel that is closed once no proposal is in flight.
func (g *gate) empty() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.idle == nil {
		g.idle = make(chan struct{})
	}

	idle := g.idle
	if g.inFlight == 0 {
		close(g.idle)
		g.idle = nil
	}

	return idle
}
