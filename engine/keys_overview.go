package engine

import "seqd/engine/counters"

// KeyState describes the keys of one sequence, without their contents, and says why it is suspended.
type KeyState struct {
	counters.Usage
	Missing Missing
}

// setState is what a KeyOverview copies from a set.
type setState struct {
	usage     counters.Usage
	suspended bool
}

// KeyOverview is a copy of the KeyState of all sequences. Unlike Store.Counters, it shares no memory with the Store,
// so it does not make later allocations copy anything.
type KeyOverview struct {
	catalog        *Catalog
	states         map[SequenceID]setState
	suspendedBelow map[OID]OID // See databaseKeys. The map's key is the database.
}

// KeyOverview returns the state of all keys. Its running time depends only on the number of sequences that have keys.
func (s *Store) KeyOverview() *KeyOverview {
	o := &KeyOverview{catalog: s.catalog, states: map[SequenceID]setState{}, suspendedBelow: map[OID]OID{}}
	denseAll(s.keys, func(database OID, d databaseKeys) bool {
		o.suspendedBelow[database] = d.suspendedBelow
		denseAll(d.sets, func(oid OID, x *ownedSet) bool {
			o.states[SequenceID{database, oid}] = setState{x.set.Usage(), x.set.Suspended()}
			return true
		})

		return true
	})

	return o
}

// Each calls visit for every sequence that has keys or is suspended, in no particular order.
func (o *KeyOverview) Each(visit func(*Database, *Sequence, KeyState)) {
	suspendedSet := &counters.Set{}
	suspendedSet.Suspend()

	seen := map[SequenceID]bool{}
	consider := func(db *Database, seq *Sequence) {
		id := SequenceID{db.OID, seq.OID}
		if seen[id] {
			return
		}
		seen[id] = true

		var set *counters.Set
		stored, hasSet := o.states[id]
		if stored.suspended || (!hasSet && seq.OID < o.suspendedBelow[db.OID]) {
			set = suspendedSet
		}
		if state := (KeyState{stored.usage, o.catalog.Missing(db, seq, set)}); state != (KeyState{}) {
			visit(db, seq, state)
		}
	}

	// There can be millions of sequences, so consider only those about which something is stored.
	o.catalog.eachHeld(o.catalog.holdID(), consider)
	o.catalog.eachMarked(consider)

	for id := range o.states {
		db, _ := o.catalog.DatabaseByOID(id.Database)
		if seq, err := keyedSequence(db, id.Sequence); err == nil {
			consider(db, seq)
		}
	}

	for database, below := range o.suspendedBelow {
		if db, ok := o.catalog.DatabaseByOID(database); ok && below != 0 {
			for seq := range db.Sequences {
				consider(db, seq)
			}
		}
	}
}
