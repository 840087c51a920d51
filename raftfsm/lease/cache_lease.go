package lease

import (
	"sync"
	"time"
)

// CacheLeases is the leader's table of cache leases.
//
// A node uses its local catalog and its cached sequence values without asking the leader. DDL makes that catalog
// stale, and setval, ALTER SEQUENCE and DROP SEQUENCE invalidate those values. A node learns of such a change only
// when it applies the Raft log entry, which can be much later if the node is partitioned.
//
// Invariant: the leader does not acknowledge such a change while any node may still use the old state. Otherwise a
// duplicate value could be returned.
//
// A node therefore uses its catalog and cached values only while it holds a cache lease. To get one, the node reads
// its clock (call that time T) and asks the leader. The leader registers the node, and replies with the lease
// duration D and the log index of the last invalidating change. The cache lease is valid from the moment the node
// has applied that index until T + 0.8 D. Before the leader acknowledges an invalidating change, it waits for every
// node that holds a cache lease. The wait for a node ends when the node reports in a renewal that it has applied
// the change, or when D has passed since the node's last request.
//
// The protocol handles the following cases:
//
//   - A node is paused between checking its clock and returning a value. The session checks the clock after the
//     client's request has arrived, so the value counts as allocated at the time of the check. At that time the
//     node knew of every acknowledged change.
//   - A node is partitioned. Its cache lease expires after 0.8 D on its own clock, which is before D has passed on
//     the leader's clock. The assumption about clock rates is the same as for the leader lease.
//   - A leader has been deposed. A leader first registers the node, then checks its own leader lease, and only then
//     replies. Every cache lease was therefore requested before the leader lease expired. The next leader does not
//     know these cache leases. It assumes that every node got one just as the old leader lease expired, and delays
//     changes until D after that time.
//   - A session runs on the leader. It checks the leader lease instead of a cache lease, because no other leader
//     serves before the leader lease expires.
//   - The cluster has a single node. That node never waits for cache leases, not even after a restart. This is safe
//     because a cluster waits for all cache leases to expire before it shrinks to one node (see SetDisabled).
type CacheLeases struct {
	now func() time.Duration

	mu       sync.Mutex
	disabled bool
	unknown  time.Duration           // Time until which cache leases from earlier leaders may be in use.
	nodes    map[uint64]*leaseholder // Keyed by the random ID of each node's server process (the gateway ID).
	changed  chan struct{}           // Closed when a node reports that it has applied more of the Raft log.
}

// leaseholder is a node that may hold a cache lease.
type leaseholder struct {
	until   time.Duration // Expiry time of the node's latest cache lease.
	applied uint64        // Highest applied log index that the node has reported.
}

// NewCacheLeases returns an empty table.
func NewCacheLeases(now func() time.Duration) *CacheLeases {
	return &CacheLeases{now: now, nodes: map[uint64]*leaseholder{}, changed: make(chan struct{})}
}

// Open is called when this node becomes the leader. Its argument is the time until which cache leases issued by
// earlier leaders may still be in use. The table keeps the leases that this node issued in its own earlier terms.
func (g *CacheLeases) Open(unknown time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.unknown = max(g.unknown, unknown)
}

// SetDisabled stops or resumes issuing cache leases.
func (g *CacheLeases) SetDisabled(disabled bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.disabled = disabled
}

// Disabled reports whether issuing cache leases is disabled.
func (g *CacheLeases) Disabled() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.disabled
}

// Register records that a node is about to get a cache lease of duration d. It also records the log index that the
// node has applied. It returns false if issuing is disabled.
//
// The caller must read the log index of the last invalidating change only after this call. With that order, no
// change can be missed. An earlier change is included in the index, which the node must apply. A later change finds
// the lease in the table and waits for the node.
func (g *CacheLeases) Register(node, applied uint64, d time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.disabled {
		return false
	}
	now := g.now()
	x := g.nodes[node]
	if x == nil {
		for id, old := range g.nodes {
			if old.until <= now {
				delete(g.nodes, id) // The process has exited or stopped renewing.
			}
		}
		x = &leaseholder{}
		g.nodes[node] = x
	}
	x.until = max(x.until, now+d)
	if applied > x.applied {
		x.applied = applied
		close(g.changed)
		g.changed = make(chan struct{})
	}
	return true
}

// Wait blocks until no node can still use the catalog or cached values that a log entry has invalidated. The entry
// is identified by its index, and must already have been applied on this node. Wait returns false if the stop
// channel is closed first.
func (g *CacheLeases) Wait(index uint64, stop <-chan struct{}) bool {
	pending, unknown := g.lagging(index)
	for {
		g.mu.Lock()
		now, changed := g.now(), g.changed
		next := unknown
		for id, until := range pending {
			if x := g.nodes[id]; until <= now || (x != nil && x.applied >= index) {
				delete(pending, id)
				continue
			}
			next = max(next, until)
		}
		g.mu.Unlock()
		if next <= now {
			return true
		}
		timer := time.NewTimer(next - now)
		select {
		case <-timer.C:
		case <-changed:
		case <-stop:
			timer.Stop()
			return false
		}
		timer.Stop()
	}
}

// lagging returns the nodes that may not have applied the log entry at index, with the expiry times of their cache
// leases. The caller can ignore leases that are issued after this call, because such a lease becomes valid only
// once its node has applied the entry.
func (g *CacheLeases) lagging(index uint64) (pending map[uint64]time.Duration, unknown time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	pending = map[uint64]time.Duration{}
	for id, x := range g.nodes {
		if x.applied < index {
			pending[id] = x.until
		}
	}
	return pending, g.unknown
}

// Left returns the time until all cache leases have expired, including those issued by earlier leaders.
func (g *CacheLeases) Left() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	end := g.unknown
	for _, x := range g.nodes {
		end = max(end, x.until)
	}
	return max(0, end-g.now())
}
