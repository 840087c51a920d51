package allocator

import "seqd/engine"

// Values in session caches and node caches are returned without asking the leader. But while a transaction holds a
// sequence's lock, no other session may get values from that sequence.
//
// Before a lock takes effect, the leader must therefore stop all nodes from using their cached values. It commits
// an engine.Recheck log entry for this. After a node applies that entry, it asks the leader whether a sequence is
// locked before it next uses cached values of that sequence. The leader waits until every node has applied the
// entry or its cache lease has expired (see lease.CacheLeases). No new entry is needed if no node has asked about
// the sequence since the previous entry.
//
// Sessions on the leader check the lock directly, with Sequence.Free.

// recheck describes the engine.Recheck entries that have been applied since this node became the leader. Each such
// entry makes all nodes ask whether a sequence is locked before they use its cached values again.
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

// NeedsRecheck is called after the sequence has been locked, to find out how to stop nodes from using their cached
// values. The results are:
//   - needed: true if the caller must commit a new engine.Recheck entry.
//   - cached: false if the sequence's values are never cached, so that there is nothing to do.
//   - index: if no new entry is needed, the log index of the previous entry. The caller must wait until the nodes
//     have applied it.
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

// noteUnlocked records that a node has been told that the sequence is unlocked. That node may now use its cached
// values, so the next lock on the sequence needs a new engine.Recheck entry to stop it. s.mu must be held.
func (s *Sequence) noteUnlocked() {
	if last := s.a.recheck.Load(); last != nil {
		s.unlockedAt = last.count
	}
}

// Free reports whether the sequence is unlocked or is locked by the given session itself. The result is meaningful
// only on the leader.
func (s *Sequence) Free(owner uint64) bool {
	locker := s.lockedBy.Load()
	return locker == 0 || locker == owner
}
