package raftfsm

import (
	"context"
	"slices"

	"seqd/engine"
	"seqd/engine/counters"
)

// AwaitKeys waits until the keys of a sequence show every entry that counts as applied now. See task.lazy.
func (f *FSM) AwaitKeys(ctx context.Context, id engine.SequenceID) error {
	var merged chan struct{}
	f.mu.RLock()
	for _, t := range f.tasks.list {
		if t.lazy() && !t.done && t.keys.Covers(id) {
			merged = t.merged
		}
	}
	f.mu.RUnlock()

	if merged == nil {
		return nil
	}

	select {
	case <-merged:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// QueuesCalls reports whether a keyed call on a sequence would have to wait for a command in the background.
func (f *FSM) QueuesCalls(id engine.SequenceID) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return slices.ContainsFunc(f.tasks.list, func(t *task) bool { return t.keys.Covers(id) })
}

// Slow reports whether a commit will be applied in the background even if it has no chunks.
func (f *FSM) Slow(c *engine.Commit) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.store.Slow(c)
}

// Counters returns an immutable view of the keys and requests of a sequence, in constant time. Unless an outdated view
// does no harm, call AwaitKeys first.
func (f *FSM) Counters(id engine.SequenceID) *counters.Set {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.store.Counters(id)
}

// ScanKeys calls engine.Store.ScanKeys. No entry is applied meanwhile, so visit must not block.
func (f *FSM) ScanKeys(id engine.SequenceID, position uint64, visit func(last int64)) (next uint64) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.store.ScanKeys(id, position, visit)
}

// KeyUsage returns the size of the keys and requests of all databases.
func (f *FSM) KeyUsage() counters.Usage {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.store.KeyUsage()
}

// DatabaseKeyUsage returns the size of the keys and requests of one database.
func (f *FSM) DatabaseKeyUsage(database engine.OID) counters.Usage {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.store.DatabaseKeyUsage(database)
}

// KeyBytes returns the size of the keys and requests of a sequence, and its owner. See engine.Store.KeyBytes.
func (f *FSM) KeyBytes(id engine.SequenceID) (bytes int64, owner engine.OID) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.store.KeyBytes(id)
}

// KeyBytesByOwner returns the size of the keys and requests of each role's sequences. It does not block Apply.
func (f *FSM) KeyBytesByOwner() map[engine.OID]int64 { return f.Store().KeyBytesByOwner() }

// KeyOverview returns the size of the keys of each sequence, and whether they are suspended.
func (f *FSM) KeyOverview() *engine.KeyOverview {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.store.KeyOverview()
}
