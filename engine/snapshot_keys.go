package engine

import (
	"cmp"
	"fmt"
	"slices"

	"seqd/engine/counters"
)

// StoredSet is the set of one sequence, as a snapshot stores it.
type StoredSet struct {
	ID  SequenceID
	Set *counters.Set
}

// Suspension records that keyed calls are suspended for the sequences of a database that have an OID less than Below
// and no StoredSet.
type Suspension struct{ Database, Below OID }

// StoredKeys returns the state of all keys and requests. The sets are sorted by sequence and then by database, so
// that the copies of a sequence in the branches of a database are adjacent. They are valid until s is modified.
func (s *Store) StoredKeys() (sets []StoredSet, suspensions []Suspension) {
	denseAll(s.keys, func(database OID, d databaseKeys) bool {
		if d.suspendedBelow != 0 {
			suspensions = append(suspensions, Suspension{database, d.suspendedBelow})
		}
		denseAll(d.sets, func(oid OID, o *ownedSet) bool {
			sets = append(sets, StoredSet{SequenceID{database, oid}, o.set})
			return true
		})
		return true
	})

	slices.SortFunc(sets, func(a, b StoredSet) int {
		return cmp.Or(cmp.Compare(a.ID.Sequence, b.ID.Sequence), cmp.Compare(a.ID.Database, b.ID.Database))
	})

	return sets, suspensions
}

// Keys adds the results of Store.StoredKeys. All databases and their objects must already have been added.
func (r *Restore) Keys(sets []StoredSet, suspensions []Suspension) error {
	s := r.store
	for _, x := range suspensions {
		db, ok := s.catalog.DatabaseByOID(x.Database)
		_, repeated := denseGet(s.keys, x.Database)
		if !ok || repeated || !db.HasKeysExtension() || x.Below == 0 || x.Below > s.catalog.nextOID {
			return fmt.Errorf("the snapshot has an invalid record of suspended sequence keys for the database with OID %d", x.Database)
		}
		s.putDatabaseKeys(x.Database, databaseKeys{suspendedBelow: x.Below})
	}

	for _, x := range sets {
		db, _ := s.catalog.DatabaseByOID(x.ID.Database)
		if seq, err := keyedSequence(db, x.ID.Sequence); seq == nil || (err != nil && x.Set.Len() > 0) {
			return fmt.Errorf("the snapshot has invalid keys for the sequence with OID %d: %w", x.ID.Sequence, err)
		}
		if _, repeated := s.set(x.ID); repeated {
			return fmt.Errorf("the keys of sequence %d are stored more than once", x.ID.Sequence)
		}
		s.putSet(x.ID, x.Set, counters.Usage{})
	}

	return nil
}

// CountExhaustedKeys returns the number of keys that have reached the limit of their sequence. It reads every key.
func (s *Store) CountExhaustedKeys() (n int64) {
	s.eachSet(hasKeys, func(_ SequenceID, seq *Sequence, set *counters.Set) { n += set.CountExhausted(seq.Params) })
	return n
}
