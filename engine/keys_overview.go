package engine

import "seqd/engine/counters"

// KeyState describes the keys of one sequence, without their contents.
type KeyState struct {
	counters.Usage
	Suspended bool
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
			o.states[SequenceID{database, oid}] = KeyState{x.set.Usage(), x.set.Suspended()}
			return true
		})
		return true
	})
	return o
}

// Each calls visit for every sequence that has keys or is suspended, in no particular order.
func (o *KeyOverview) Each(visit func(*Database, *Sequence, KeyState)) {
	for id, state := range o.states {
		db, _ := o.catalog.DatabaseByOID(id.Database)
		if seq, err := keyedSequence(db, id.Sequence); err == nil && state != (KeyState{}) {
			visit(db, seq, state)
		}
	}
	for database, below := range o.suspendedBelow {
		db, ok := o.catalog.DatabaseByOID(database)
		if !ok || below == 0 {
			continue
		}
		for seq := range db.Sequences {
			if _, listed := o.states[SequenceID{database, seq.OID}]; !listed && seq.OID < below && CheckKeyed(seq) == nil {
				visit(db, seq, KeyState{Suspended: true})
			}
		}
	}
}
