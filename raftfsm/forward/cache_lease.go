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

// A node is current (up to date) if it has applied every acknowledged change that modifies the catalog or
// invalidates cached values. The leader is current while it holds the leader lease. A follower is current while it
// holds a cache lease, because the leader acknowledges such a change only after every holder of a cache lease has
// applied it (see lease.CacheLeases).

// cacheLease is the state of this node's cache lease. Only maintainCacheLease renews it.
type cacheLease struct {
	until atomic.Int64 // Clock reading at which the lease expires; 0 if there never was one.
	used  atomic.Bool  // A session has needed the lease since maintainCacheLease last checked.
	// cutOff is set when TryCurrent times out, and cleared by the next successful renewal.
	cutOff atomic.Bool
	wake   chan struct{} // Signaled when next is set.

	mu   sync.Mutex
	next *renewal // The renewal that sessions are waiting for; nil if there is none.
}

// renewal is one request for a cache lease. It is sent only after its waiters have joined, so a successful renewal
// covers every change that was acknowledged before they began to wait.
type renewal struct {
	done chan struct{}
	err  error
}

// join returns the next renewal, and schedules one if none is pending.
func (g *cacheLease) join() *renewal {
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

// take removes and returns the pending renewal, or nil if no session is waiting.
func (g *cacheLease) take() *renewal {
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

// Current reports whether this node is known to be up to date. It checks the local lease and does not contact the
// leader.
func (b *Backend) Current() bool {
	r := b.route.Load()
	if r.self && b.node.Holds() {
		return true
	}
	if !b.cacheLease.used.Load() {
		b.cacheLease.used.Store(true)
	}
	return b.hasCacheLease() || r.noCacheLeases.Load()
}

func (b *Backend) hasCacheLease() bool {
	until := b.cacheLease.until.Load()
	return until != 0 && int64(b.node.Now()) < until
}

// AwaitCurrent returns nil if this node was up to date at some moment during the call. The catalog and the epochs
// that the caller reads afterward therefore include all changes that were acknowledged before the call. It contacts
// the leader only if Current is false.
func (b *Backend) AwaitCurrent(ctx context.Context) error {
	if b.Current() {
		return nil
	}
	return b.awaitCacheLease(ctx, b.maxWait)
}

// cutOffAfter is how long a node must fail to reach the leader before it considers itself partitioned. It is longer
// than an election takes.
const cutOffAfter = 4 * time.Second

// TryCurrent is like AwaitCurrent, for a caller that can tolerate a stale catalog. It returns false once the node
// considers itself partitioned. Further calls then return false immediately, until the leader responds again.
func (b *Backend) TryCurrent(ctx context.Context) bool {
	if b.Current() {
		return true
	}
	// Always wait for at least one step, because Silence is also long on a node that was merely paused.
	const step = time.Second
	for waited := step; !b.cacheLease.cutOff.Load(); waited += step {
		if b.awaitCacheLease(ctx, step) == nil {
			return true
		}
		if ctx.Err() != nil {
			break
		}
		if waited >= cutOffAfter || b.node.Silence() >= cutOffAfter {
			b.cacheLease.cutOff.Store(true)
		}
	}
	return false
}

// awaitCacheLease waits for the cache lease to be renewed, for at most limit.
func (b *Backend) awaitCacheLease(ctx context.Context, limit time.Duration) error {
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	for {
		r := b.cacheLease.join()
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

// cacheLeaseInterval is the interval at which a cache lease in use is renewed. It is much shorter than the lease.
const cacheLeaseInterval = lease.RenewEvery / 2

// maintainCacheLease renews the cache lease when a session is waiting for it, and periodically while it is in use.
// It also renews a valid lease right after each invalidating change, because the renewal informs the waiting leader
// that this node has applied the change.
func (b *Backend) maintainCacheLease() {
	tick := time.NewTicker(cacheLeaseInterval)
	defer tick.Stop()
	var lastUsed time.Duration
	reported, _ := b.node.LastInvalidation()
	for b.ctx.Err() == nil {
		index, invalidated := b.node.LastInvalidation()
		if index == reported {
			select {
			case <-tick.C:
			case <-b.cacheLease.wake:
			case <-invalidated:
				continue
			case <-b.ctx.Done():
				return
			}
		}
		now := b.node.Now()
		if b.cacheLease.used.Swap(false) {
			lastUsed = now
		}
		warm := lastUsed != 0 && now-lastUsed < lease.WarmFor && !b.Leads()
		r := b.cacheLease.take()
		if r != nil || warm || b.cacheLease.cutOff.Load() || index != reported && b.hasCacheLease() {
			err := b.renewCacheLease(index)
			r.finish(err)
			if err == nil {
				b.cacheLease.cutOff.Store(false)
			}
			b.releaseWaiters()
		}
		reported = index
	}
}

// releaseWaiters wakes the sessions that began to wait during a renewal, provided that the lease is now valid.
func (b *Backend) releaseWaiters() {
	g := &b.cacheLease
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.next != nil && b.Current() {
		g.next.finish(nil)
		g.next = nil
	}
}

// renewCacheLease waits until this node has applied the given index, and then requests a cache lease from the
// leader. The leader itself needs no cache lease, and confirms its leadership instead.
func (b *Backend) renewCacheLease(applied uint64) error {
	b.await(b.ctx, applied, lagMax) // A change is signaled just before the applied index advances.
	var asked, until time.Duration
	var index uint64
	var from *route
	err := b.run(b.ctx, &operation{
		kind: kindCacheLease,
		before: func(r *route) error {
			from, asked = r, b.node.Now() // The lease is measured from the start of each attempt.
			return nil
		},
		request: func() *request { return &request{} },
		local:   b.node.Confirm,
		answer: func(p *reply) {
			index = p.body.uint()
			until = asked + lease.UsableFor(time.Duration(p.body.uint())*time.Millisecond)
		},
	})
	if sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
		from.noCacheLeases.Store(true)
		return nil
	}
	if err = b.caughtUp(b.ctx, index, err); err == nil {
		b.cacheLease.until.Store(max(int64(until), b.cacheLease.until.Load()))
	}
	return err
}
