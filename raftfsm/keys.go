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
