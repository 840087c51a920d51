package forward

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/lease"
)

// A node is current if it has applied every acknowledged change of the catalog, and every acknowledged
// change that invalidates cached values. The leader is current while it holds its lease. Another node
// is current while it holds a grant, because the leader acknowledges such a change only when each node
// with a grant has applied it (see lease.Grants).

// grant is this node's grant, and the sessions that wait for one. Only keepGrant asks the leader.
type grant struct {
	until atomic.Int64 // Reading of the node's clock at which the grant expires; 0 if there never was one.
	used  atomic.Bool  // A session has needed the grant since keepGrant last checked.
	// cutOff reports that TryCurrent has given up, and that no renewal has succeeded since.
	cutOff atomic.Bool
	wake   chan struct{} // Receives a value when next is set.

	mu   sync.Mutex
	next *renewal // nil if no session waits
}

// renewal is a request for a grant that begins after all the sessions that wait for it have asked.
type renewal struct {
	done chan struct{}
	err  error
}

// join returns the next renewal.
func (g *grant) join() *renewal {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next == nil {
		g.next = &renewal{done: make(chan struct{})}
		select {
		case g.wake <- struct{}{}:
		default:
		}
	}
	return g.next
}

// take removes the next renewal and returns it. The result is nil if no session waits.
func (g *grant) take() *renewal {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := g.next
	g.next = nil
	return r
}

func (r *renewal) finish(err error) {
	if r != nil {
		r.err = err
		close(r.done)
	}
}

// Current reports whether this node is known to be current. It only reads the clock.
func (b *Backend) Current() bool {
	r := b.route.Load()
	if r.self && b.node.Holds() {
		return true
	}
	if !b.grant.used.Load() {
		b.grant.used.Store(true)
	}
	return b.hasGrant() || r.grantless.Load()
}

func (b *Backend) hasGrant() bool {
	until := b.grant.until.Load()
	return until != 0 && int64(b.node.Now()) < until
}

// AwaitCurrent returns nil if this node was current at some moment during the call. The catalog and the
// epochs that the caller reads afterwards therefore include all changes that were acknowledged before
// the call. It asks the leader only if Current is false.
func (b *Backend) AwaitCurrent(ctx context.Context) error {
	if b.Current() {
		return nil
	}
	return b.awaitGrant(ctx, b.maxWait)
}

// cutOffAfter is how long the leader must have been silent before a node counts as cut off. An election
// takes less time.
const cutOffAfter = 4 * time.Second

// TryCurrent is AwaitCurrent for a caller that can make do with an outdated catalog. It returns false
// once the node counts as cut off, and from then on does not wait until the leader has answered again.
func (b *Backend) TryCurrent(ctx context.Context) bool {
	if b.Current() {
		return true
	}
	// A node that was paused has heard nothing for a long time either, so always wait for one step.
	const step = time.Second
	for waited := step; !b.grant.cutOff.Load(); waited += step {
		if b.awaitGrant(ctx, step) == nil {
			return true
		}
		if ctx.Err() != nil {
			break
		}
		if waited >= cutOffAfter || b.node.Silence() >= cutOffAfter {
			b.grant.cutOff.Store(true)
		}
	}
	return false
}

// awaitGrant waits for a renewal, at most for the given time.
func (b *Backend) awaitGrant(ctx context.Context, limit time.Duration) error {
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	for {
		r := b.grant.join()
		select {
		case <-r.done:
			if sqlstate.CodeOf(r.err) != sqlstate.CannotConnectNow {
				return r.err
			}
		case <-timeout.C:
			return b.errNoLeader(nil)
		case <-b.ctx.Done():
			return b.errNoLeader(nil)
		case <-ctx.Done():
			return allocator.Canceled(ctx)
		}
	}
}

// grantEvery is how often a grant in use is renewed; it lasts longer.
const grantEvery = lease.RenewEvery / 2

// keepGrant renews the grant when a session waits for it, and regularly while it is in use. It also
// renews a valid grant after each change that the leader waits for, because the request tells the
// leader that this node has applied the change.
func (b *Backend) keepGrant() {
	tick := time.NewTicker(grantEvery)
	defer tick.Stop()
	var lastUsed time.Duration
	told, _ := b.node.Voided()
	for b.ctx.Err() == nil {
		index, voided := b.node.Voided()
		if index == told {
			select {
			case <-tick.C:
			case <-b.grant.wake:
			case <-voided:
				continue
			case <-b.ctx.Done():
				return
			}
		}
		now := b.node.Now()
		if b.grant.used.Swap(false) {
			lastUsed = now
		}
		warm := lastUsed != 0 && now-lastUsed < lease.WarmFor && !b.Leads()
		r := b.grant.take()
		if r != nil || warm || b.grant.cutOff.Load() || index != told && b.hasGrant() {
			err := b.renewGrant(index)
			if r.finish(err); err == nil {
				b.grant.cutOff.Store(false)
			}
			b.releaseWaiters()
		}
		told = index
	}
}

// releaseWaiters ends the wait of the sessions that asked during a renewal, if the grant is valid now.
func (b *Backend) releaseWaiters() {
	g := &b.grant
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next != nil && b.Current() {
		g.next.finish(nil)
		g.next = nil
	}
}

// renewGrant asks the leader for a grant, once this node has applied the given index. A node that leads
// needs no grant: it confirms that no other node leads.
func (b *Backend) renewGrant(applied uint64) error {
	b.await(b.ctx, applied, lagMax) // The observer hears of a change just before it counts as applied.
	var asked, until time.Duration
	var index uint64
	var from *route
	err := b.run(b.ctx, &operation{
		kind: kindGrant,
		before: func(r *route) error {
			from, asked = r, b.node.Now() // read again before each attempt, since the grant counts from here
			return nil
		},
		request: func() *request { return &request{} },
		local:   b.node.Confirm,
		answer: func(p *reply) {
			index = p.body.uint()
			until = asked + lease.Serve(time.Duration(p.body.uint())*time.Millisecond)
		},
	})
	if sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
		from.grantless.Store(true)
		return nil
	}
	if err = b.caughtUp(b.ctx, index, err); err == nil {
		b.grant.until.Store(max(int64(until), b.grant.until.Load()))
	}
	return err
}
