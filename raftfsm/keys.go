package raftfsm

import (
	"seqd/engine"
	"seqd/engine/counters"
)

// Counters returns an immutable view of the keys and requests of a sequence, in constant time.
func (f *FSM) Counters(id engine.SequenceID) *counters.Set {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.store.Counters(id)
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
