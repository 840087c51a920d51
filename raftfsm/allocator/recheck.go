package allocator

import "seqd/engine"

// Values in session caches and node caches are returned without asking the leader. But while a transaction holds a
// sequence's lock, no other session may get values from it.
//
// A lock therefore takes effect only when every node must ask the leader before it uses its cached values. An
// engine.Recheck log entry makes all nodes ask again, once for each sequence, and the leader waits until they have
// applied it or their cache leases have expired (see lease.CacheLeases). No new entry is needed if no node has
// asked about the sequence since the previous one.
//
// Sessions on the leader check the lock directly, with Free.

// recheck describes the engine.Recheck entries that were applied in this leadership.
type recheck struct {
	count uint64 // Number of entries applied.
	index uint64 // Log index of the latest entry.
}

// rechecked records that an engine.Recheck entry was applied.
func (a *Allocator) rechecked(index, term uint64) {
	if term != a.term.Load() {
		return
	}
	now := recheck{count: 1, index: index}
	if before := a.recheck.Load(); before != nil {
		now.count += before.count
	}
	a.recheck.Store(&now)
}

// NeedsRecheck is called after the sequence has been locked. needed reports whether a new engine.Recheck entry is
// required to stop nodes from using their cached values. If it is not, index is the log index of the previous
// entry, which the nodes must still have applied. cached is false if the sequence's values are never cached, in
// which case there is nothing to wait for.
func (s *Sequence) NeedsRecheck() (needed, cached bool, index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.def.Params.Cache == 1 && s.def.Order == engine.OrderStrict {
		return false, false, 0
	}
	last := s.a.recheck.Load()
	if last == nil || s.unlockedAt == last.count {
		return true, true, 0
	}
	return false, true, last.index
}

// noteUnlocked records that a node has been informed that the sequence is unlocked, so that the next lock needs a
// new engine.Recheck entry. s.mu must be held.
func (s *Sequence) noteUnlocked() {
	if last := s.a.recheck.Load(); last != nil {
		s.unlockedAt = last.count
	}
}

// Free reports whether the sequence is unlocked or is locked by owner. The result is meaningful only on the leader.
func (s *Sequence) Free(owner uint64) bool {
	locker := s.lockedBy.Load()
	return locker == 0 || locker == owner
}
