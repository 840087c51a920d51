package raftfsm

import "seqd/engine"

// KeyOverview returns the size of the keys of each sequence, and whether they are suspended.
func (f *FSM) KeyOverview() *engine.KeyOverview {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.store.KeyOverview()
}
