package allocator

import (
	"time"

	"seqd/engine"
)

// A new leader starts with an empty lock table, and nodes reclaim the locks that their sessions held under its
// predecessor.
//
// Invariant: a lock is reclaimed only if no other session can have held it in between. Three checks ensure this:
//
//   - A node reclaims a lock only before the lock's lease expires (see package forward), so the previous leader
//     cannot have released it.
//   - The new leader accepts claims only during the first LockLease of its leadership (the reclaim window), and
//     only for locks that it has not granted to another session. A lock that expired under this leader is therefore
//     lost permanently.
//   - No third leader may have served in between (see SetPredecessor).
//
// Advisory locks protect work that seqd cannot roll back, so they also get a grace period in which no other session
// can take them.

const (
	// LockLease is how long a leader keeps the locks of a node that has stopped renewing them.
	LockLease = 8 * time.Second
	// maxGranted limits how many granted locks are remembered during the reclaim window. The window closes early
	// when the limit is reached.
	maxGranted = 1 << 16
	// tryGrace is how long a try-lock request waits for the grace period to end before it reports the lock as
	// unavailable. That is usually enough for all nodes to reclaim their locks.
	tryGrace = time.Second
)

// reclaims is the state of the reclaim window and of the grace period. locks.mu guards it.
type reclaims struct {
	// granted records the locks that this leader has granted to new holders. It is nil once the reclaim window has
	// closed.
	granted     map[engine.LockKey]engine.LockModes
	until       time.Duration // Clock reading at which the window closes.
	predecessor uint64        // Log index at which the previous leadership began.

	grace   chan struct{}       // Closed at the end of the grace period; nil outside it.
	awaited map[string]struct{} // IDs of the nodes that have not yet reclaimed their advisory locks.
}

// openReclaims opens the reclaim window of a new leadership.
func (l *locks) openReclaims(now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reclaims.granted, l.reclaims.until = map[engine.LockKey]engine.LockModes{}, now+LockLease
}

// note records a lock that was granted to a new holder at the given time.
func (r *reclaims) note(key engine.LockKey, modes engine.LockModes, now time.Duration) {
	switch {
	case r.granted == nil:
	case now >= r.until || len(r.granted) >= maxGranted:
		r.granted = nil
	default:
		r.granted[key] |= modes
	}
}

// allow reports whether a lock that the previous leader granted can be reclaimed.
func (r *reclaims) allow(key engine.LockKey, modes engine.LockModes, now time.Duration) bool {
	return r.granted != nil && now < r.until && r.granted[key]&modes.Conflicts() == 0
}

// SetPredecessor sets the log index at which the previous leadership began. A transaction whose locks
// were last confirmed before that index has missed a whole leadership, and cannot reclaim them. Call
// SetPredecessor before Start.
func (a *Allocator) SetPredecessor(index uint64) {
	a.locks.mu.Lock()
	defer a.locks.mu.Unlock()
	a.locks.reclaims.predecessor = index
}

// StartGracePeriod begins the grace period, in which advisory locks are granted only to their previous holders. The
// period ends when KeysReclaimed has been called for each of the nodes, or after LockLease. By then, an
// unresponsive node has terminated its sessions that held locks. Call StartGracePeriod before Start.
func (a *Allocator) StartGracePeriod(nodes []string) {
	l, over := &a.locks, make(chan struct{})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reclaims.endGrace()
	l.reclaims.grace, l.reclaims.awaited = over, map[string]struct{}{}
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

// KeysReclaimed records that a node has reclaimed all advisory locks of its sessions.
func (a *Allocator) KeysReclaimed(node string) error {
	l := &a.locks
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.term.Load() == 0 {
		return ErrNotServing
	}
	delete(l.reclaims.awaited, node)
	if len(l.reclaims.awaited) == 0 {
		l.reclaims.endGrace()
	}
	return nil
}

func (r *reclaims) endGrace() {
	if r.grace != nil {
		close(r.grace)
	}
	r.grace, r.awaited = nil, nil
}
