package locktable

import (
	"time"

	"seqd/engine"
)

// A new leader starts with an empty lock table. Each node then reclaims (reacquires) the locks that its sessions
// held under the previous leader.
//
// Invariant: a lock is reclaimed only if no other session can have held it in between. These checks ensure this:
//
//   - A node reclaims a lock only before the lock's lease expires (see package forward). The previous leader
//     therefore cannot have released the lock.
//   - The new leader rejects a claim for a lock that it has already granted to another session.
//   - The new leader accepts claims only during its first LockLease of service (the reclaim window). A lock that
//     expires under the new leader is therefore lost permanently.
//   - No third leader may have served in between (see SetPredecessor).
//
// Applications use advisory locks to protect work outside seqd, which cannot be rolled back if the lock is lost. A
// new leader therefore also has a grace period, in which it grants advisory locks only to their previous holders.

const (
	// LockLease is how long a leader keeps the locks of a node that has stopped renewing them.
	LockLease = 8 * time.Second
	// maxGranted limits the size of the map reclaims.granted. After a failover, the new leader records every lock
	// that it grants, so that a previous holder cannot reacquire the same lock. When the map is full, the leader
	// stops letting sessions reacquire locks.
	maxGranted = 1 << 16
	// tryGrace is how long a non-blocking lock request may wait after a failover. A new leader grants no new
	// advisory locks until all nodes have reacquired their old ones, which usually takes less than tryGrace. If it
	// takes longer, the request reports the lock as unavailable.
	tryGrace = time.Second
)

// reclaims tracks which locks may still be reacquired after a leader change. It is guarded by Table.mu.
type reclaims struct {
	// granted records the locks that this leader has granted to new holders, so that previous holders cannot
	// reacquire them. It is nil once this leader no longer lets sessions reacquire locks.
	granted     map[engine.LockTag]engine.LockModes
	until       time.Duration // Clock reading after which locks from the previous leader can no longer be reacquired.
	predecessor uint64        // Log index at which the previous leader began to serve.

	// grace is closed when advisory locks may be granted to new holders again. It is nil outside the grace period.
	grace chan struct{}
	// awaited holds the IDs of the nodes that have not yet reacquired their advisory locks after the leader change.
	awaited map[string]struct{}
}

// OpenReclaims starts the period in which sessions may reacquire the locks that they held under the previous
// leader. Call it just before this node begins to serve.
func (l *Table) OpenReclaims() {
	now := l.config.Now()

	l.mu.Lock()
	defer l.mu.Unlock()
	l.reclaims.granted = map[engine.LockTag]engine.LockModes{}
	l.reclaims.until = now + LockLease
}

// note records a lock that was granted to a new holder at the given time. If the reclaim window has expired or the map
// is full, note closes the window instead, so that no lock can be reclaimed.
func (r *reclaims) note(tag engine.LockTag, modes engine.LockModes, now time.Duration) {
	if r.granted == nil {
		return // The reclaim window has already closed.
	}

	if now >= r.until || len(r.granted) >= maxGranted {
		r.granted = nil
		return
	}

	r.granted[tag] |= modes
}

// allow reports whether a session may reacquire a lock that it held under the previous leader. The reclaim window
// must still be open, and this leader must not have granted the lock in a conflicting mode.
func (r *reclaims) allow(tag engine.LockTag, modes engine.LockModes, now time.Duration) bool {
	return r.granted != nil && now < r.until && r.granted[tag]&modes.Conflicts() == 0
}

// SetPredecessor sets the log index at which the previous leader began to serve. Call it before this node serves.
//
// Locks that were last confirmed before that index cannot be reacquired. They come from an even earlier leader. The
// previous leader never knew of them, and may have granted them to other sessions.
func (l *Table) SetPredecessor(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reclaims.predecessor = index
}

// StartGracePeriod begins a new leader's grace period, in which advisory locks are granted only to their previous
// holders. Call it before this node serves.
//
// The period ends when LocksReclaimed has been called for each of the given nodes, or after LockLease at the latest.
// By that time, a node that cannot reach the leader has terminated all of its sessions that held advisory locks.
func (l *Table) StartGracePeriod(nodes []string) {
	over := make(chan struct{})

	l.mu.Lock()
	defer l.mu.Unlock()

	l.reclaims.endGrace()
	l.reclaims.grace = over
	l.reclaims.awaited = map[string]struct{}{}
	for _, node := range nodes {
		l.reclaims.awaited[node] = struct{}{}
	}

	time.AfterFunc(LockLease, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.reclaims.grace == over {
			l.reclaims.endGrace()
		}
	})
}

// LocksReclaimed records that a node has acquired all of its sessions' advisory locks again after a leader change.
func (l *Table) LocksReclaimed(node string) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if !l.config.Serving() {
		return l.config.ErrNotServing
	}

	delete(l.reclaims.awaited, node)
	if len(l.reclaims.awaited) == 0 {
		l.reclaims.endGrace()
	}

	return nil
}

// endGrace ends the grace period, if there is one.
func (r *reclaims) endGrace() {
	if r.grace != nil {
		close(r.grace)
	}
	r.grace = nil
	r.awaited = nil
}
