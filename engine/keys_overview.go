package engine

import "seqd/engine/counters"

// KeyState describes the keys of one sequence, without their contents, and says why it is suspended.
type KeyState struct {
	counters.Usage
	Suspension Cause
}

// KeyOverview is a copy of the KeyState of all sequences. Unlike Store.Counters, it shares no memory with the Store,
// so it does not make later allocations copy anything.
type KeyOverview struct {
	catalog        *Catalog
	states         map[SequenceID]KeyState
	suspendedBelow map[OID]OID // See databaseKeys. The map's key is the database.
}

// KeyOverview returns the state of all keys. Its running time depends only on the number of sequences that have keys.
func (s *Store) KeyOverview() *KeyOverview {
	o := &KeyOverview{catalog: s.catalog, states: map[SequenceID]KeyState{}, suspendedBelow: map[OID]OID{}}
	denseAll(s.keys, func(database OID, d databaseKeys) bool {
		o.suspendedBelow[database] = d.suspendedBelow
		denseAll(d.sets, func(oid OID, x *ownedSet) bool {
			state := KeyState{Usage: x.set.Usage()}
			if x.set.Suspended() {
				state.Suspension = LostAllocations
			}
			o.states[SequenceID{database, oid}] = state
			return true
		})

		return true
	})

	return o
}

// Each calls visit for every sequence that has keys or is suspended, in no particular order.
func (o *KeyOverview) Each(visit func(*Database, *Sequence, KeyState)) {
	marked := map[SequenceID]bool{}
	o.catalog.eachSuspension(func(db *Database, seq *Sequence, cause Cause) {
		id := SequenceID{db.OID, seq.OID}
		marked[id] = true
		visit(db, seq, KeyState{o.states[id].Usage, cause})
	})

	for id, state := range o.states {
		db, _ := o.catalog.DatabaseByOID(id.Database)
		if seq, err := keyedSequence(db, id.Sequence); err == nil && state != (KeyState{}) && !marked[id] {
			visit(db, seq, state)
		}
	}

	for database, below := range o.suspendedBelow {
		db, ok := o.catalog.DatabaseByOID(database)
		if !ok || below == 0 {
			continue
		}

		for seq := range db.Sequences {
			id := SequenceID{database, seq.OID}
			if _, listed := o.states[id]; !listed && !marked[id] && seq.OID < below && CheckKeyed(seq) == nil {
				visit(db, seq, KeyState{Suspension: LostAllocations})
			}
		}
	}
}
