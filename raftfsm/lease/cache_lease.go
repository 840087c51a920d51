package lease

import (
	"sync"
	"time"
)

// CacheLeases is the leader's table of cache leases.
//
// A node uses its local catalog and its cached sequence values without asking the leader. DDL makes that catalog
// stale. The commands setval, ALTER SEQUENCE and DROP SEQUENCE invalidate the cached values. A node learns of such
// a change only when it applies the Raft log entry. On a partitioned node, that can be much later.
//
// Invariant: the leader does not acknowledge such a change while any node may still use the old state. Otherwise a
// duplicate value could be returned.
//
// A node therefore uses its catalog and cached values only while it holds a cache lease. The protocol has these
// steps:
//
//   - The node reads its clock (call that time T) and asks the leader for a cache lease.
//   - The leader registers the node. It replies with the lease duration D and the log index of the last
//     invalidating change.
//   - The cache lease becomes valid when the node has applied that index. It expires at T + 0.8 D.
//   - Before the leader acknowledges an invalidating change, it waits for every node that holds a cache lease.
//     Normally the node renews its lease and reports that it has applied the change. Otherwise the leader waits
//     until D has passed since the node's last request.
//
// The protocol handles the following cases:
//
//   - A node is paused between checking its clock and returning a value. The check comes after the client's request
//     has arrived, so the value counts as allocated at the time of the check. At that time the node knew of every
//     acknowledged change.
//   - A node is partitioned. Its cache lease expires after 0.8 D on its own clock, which is before D has passed on
//     the leader's clock. The assumption about clock rates is the same as for the leader lease.
//   - A leader has been deposed. A leader first registers the node, then checks its own leader lease, and only then
//     replies. Every cache lease was therefore requested before the leader lease expired. The next leader does not
//     know these cache leases, so it assumes the worst case. It delays changes until D after the old leader lease
//     expired.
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
	// changed is closed to wake the Wait method when a node reports that it has applied more of the Raft log.
	changed chan struct{}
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

// SetDisabled stops or resumes issuing cache leases. Leases that were already issued stay valid until they expire (see
// Left).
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
// The reply to the node contains the log index of the last invalidating change. The caller must read that index
// after calling Register, so that no change is missed. A change made before Register is then covered by the index.
// A change made after Register finds the lease in the table, and waits for the node.
func (g *CacheLeases) Register(node, applied uint64, d time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.disabled {
		return false
	}

	now := g.now()
	holder := g.nodes[node]
	if holder == nil {
		for id, old := range g.nodes {
			if old.until <= now {
				delete(g.nodes, id) // The process has exited or stopped renewing.
			}
		}
		holder = &leaseholder{}
		g.nodes[node] = holder
	}

	holder.until = max(holder.until, now+d)
	if applied > holder.applied {
		holder.applied = applied
		close(g.changed)
		g.changed = make(chan struct{})
	}

	return true
}

// Wait blocks until no node can still use data that the log entry at the given index has made stale. That data is
// the node's catalog and its cached values. The entry must already have been applied on this node. Wait returns
// false if the stop channel is closed first.
func (g *CacheLeases) Wait(index uint64, stop <-chan struct{}) bool {
	pending, unknown := g.lagging(index)
	for {
		g.mu.Lock()
		now := g.now()
		changed := g.changed
		deadline := unknown // Time at which the last lease that still matters expires.
		for id, until := range pending {
			holder := g.nodes[id]
			caughtUp := holder != nil && holder.applied >= index
			if until <= now || caughtUp {
				delete(pending, id)
				continue
			}
			deadline = max(deadline, until)
		}
		g.mu.Unlock()

		if deadline <= now {
			return true
		}

		timer := time.NewTimer(deadline - now)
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

// lagging returns the nodes that may not have applied the log entry at the given index. It maps each node to the
// expiry time of its cache lease. Leases issued after this call do not matter, because they become valid only once
// their node has applied the entry. The result "unknown" is the time until which cache leases from earlier leaders may
// be in use.
func (g *CacheLeases) lagging(index uint64) (pending map[uint64]time.Duration, unknown time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()

	pending = map[uint64]time.Duration{}
	for id, holder := range g.nodes {
		if holder.applied < index {
			pending[id] = holder.until
		}
	}

	return pending, g.unknown
}

// Left returns the time until all cache leases have expired, including those issued by earlier leaders.
func (g *CacheLeases) Left() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()

	end := g.unknown
	for _, holder := range g.nodes {
		end = max(end, holder.until)
	}

	return max(0, end-g.now())
}
