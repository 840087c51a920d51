package allocator

import "seqd/engine"

// Values in session caches and node caches are returned without asking the leader. But while a transaction holds a
// sequence's lock, no other session may get values from that sequence. Before a lock takes effect, the leader must
// therefore stop all nodes from using their cached values.
//
// The leader does this by committing an engine.Recheck log entry. A node that applies the entry stops trusting its
// cached values. It uses them again only after the leader has confirmed that the sequence is unlocked. The lock
// takes effect once every node has applied the entry or lost its cache lease (see lease.CacheLeases).
//
// No new entry is needed if no node has asked about the sequence since the previous entry. Sessions on the leader
// check the lock directly, with Sequence.Free.

// recheck describes the engine.Recheck entries that have been applied since this node became the leader. Each such
// entry makes all nodes ask whether a sequence is locked before they use its cached values again.
type recheck struct {
	count uint32 // Number of entries applied. If it wraps around, a lock at worst causes an unnecessary entry.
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

// NeedsRecheck tells the caller how to stop nodes from using their cached values of a sequence that has just been
// locked. The results are:
//   - needed: true if the caller must commit a new engine.Recheck entry.
//   - cached: true if the sequence's values can be cached. If it is false, there is nothing to do.
//   - index: the log index of the previous engine.Recheck entry, if that entry is sufficient. The caller must wait
//     until the nodes have applied it.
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

// noteUnlocked records that the leader has told a node that the sequence is unlocked, so that the node may use its
// cached values. When the sequence is next locked, a new engine.Recheck log entry is needed to make the node stop
// using them. s.mu must be held.
func (s *Sequence) noteUnlocked() {
	if last := s.a.recheck.Load(); last != nil {
		s.unlockedAt = last.count
	}
}

// Free reports whether the sequence is unlocked or is locked by the given session itself. The result is meaningful
// only on the leader.
func (s *Sequence) Free(owner uint64) bool {
	locker := s.locker()
	return locker == 0 || locker == owner
}
