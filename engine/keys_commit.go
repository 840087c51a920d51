package engine

import (
	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
)

// keyDraft holds the changes that a Commit makes to keys, until the whole Commit is known to be valid.
type keyDraft struct {
	store *Store
	c     *Commit
	db    *Database // the database after the Commit's writes
	clear bool      // the Commit drops the extension, and with it all existing keys
	sets  map[OID]*counters.Set
	order []OID // the keys of sets, in the order of their first use
}

// draftKeys validates the effects of a Commit on keys, including their growth against c.KeyRoom, and computes the new
// sets. It does not modify s; the caller stores the sets with keyDraft.commit. The draft is nil if the database has no
// keys and the Commit changes none.
func (s *Store) draftKeys(c *Commit, db *Database) (*keyDraft, *sqlstate.Error) {
	if _, has := denseGet(s.keys, c.Database); !has && len(c.Keys) == 0 {
		return nil, nil
	}

	d := &keyDraft{
		store: s,
		c:     c,
		db:    db,
		clear: c.ClearKeys || !db.HasKeysExtension(),
		sets:  map[OID]*counters.Set{},
	}

	for i := range c.Keys {
		if err := d.delete(&c.Keys[i]); err != nil {
			return nil, err
		}
	}

	if err := d.checkUnique(); err != nil {
		return nil, err
	}

	for i := range c.Keys {
		if err := d.load(&c.Keys[i]); err != nil {
			return nil, err
		}
	}

	for _, w := range c.Writes {
		put, ok := w.(*PutSequence)
		if !ok || put.Sequence.Values() == PlainValues {
			continue
		}
		if d.current(put.Sequence.OID).Len() > 0 {
			return nil, ErrHasKeys(&put.Sequence)
		}
	}

	var growth int64
	for _, oid := range d.order {
		growth += d.sets[oid].Bytes() - d.committed(oid).Bytes()
	}
	if d.clear {
		growth -= s.DatabaseKeyUsage(c.Database).Bytes
	}
	if growth > max(c.KeyRoom, 0) {
		return nil, errKeyMemory()
	}

	return d, nil
}

// committed returns the set that the changes to a sequence start from.
func (d *keyDraft) committed(oid OID) *counters.Set {
	if d.clear {
		return nil
	}
	set, _ := d.store.set(SequenceID{d.c.Database, oid})
	return set
}

// current returns the set of a sequence with the draft's changes so far.
func (d *keyDraft) current(oid OID) *counters.Set {
	if set := d.sets[oid]; set != nil {
		return set
	}
	return d.committed(oid)
}

// writable returns the new set of a sequence. It shares nodes with the committed set, which is not modified while
// the draft exists.
func (d *keyDraft) writable(oid OID) *counters.Set {
	if d.sets[oid] == nil {
		d.sets[oid] = d.committed(oid).Fork()
		d.order = append(d.order, oid)
	}
	return d.sets[oid]
}

// delete executes the deletions of a change. It fails if a key or a request exists with a value other than the one that
// the transaction read, because deleting it would discard an allocation that the transaction has not seen. It also
// fails if the sequence or KeysExtension does not exist, even for a change without deletions.
func (d *keyDraft) delete(change *ChangeKeys) *sqlstate.Error {
	seq, ok := d.db.SequenceByOID(change.Sequence)
	if !ok || !d.db.HasKeysExtension() {
		return ErrConcurrentUpdate()
	}

	set := d.writable(seq.OID)
	for _, k := range change.Delete {
		v, exists := set.Get(k.Key)
		if !exists {
			continue
		}
		if v != k.Value {
			return ErrConcurrentUpdate().
				WithDetail("Key \"%s\" of sequence \"%s\" has advanced since the transaction read it.", k.Key, seq.Name)
		}
		set.Delete(k.Key)
	}

	for _, q := range change.DeleteRequests {
		v, exists := set.Request(q.Key, q.ID)
		if !exists {
			continue
		}
		if v != q.Value {
			return ErrConcurrentUpdate().
				WithDetail("Request \"%s\" for key \"%s\" of sequence \"%s\" has got another value "+
					"since the transaction read it.", q.ID, q.Key, seq.Name)
		}
		set.DeleteRequest(q.Key, q.ID)
	}

	return nil
}

// checkUnique enforces ChangeKeys.Unique. It runs between the deletions and the loads, and takes all changes of a
// sequence together, so that it reads the stored requests at most once.
func (d *keyDraft) checkUnique() *sqlstate.Error {
	changes := map[OID][]ChangeKeys{}
	for _, c := range d.c.Keys {
		if c.Unique {
			changes[c.Sequence] = append(changes[c.Sequence], c)
		}
	}

	for _, oid := range d.order {
		seq, _ := d.db.SequenceByOID(oid)
		if err := CheckUniqueRequests(seq, d.sets[oid], changes[oid]); err != nil {
			return err
		}
	}

	return nil
}

// CheckUniqueRequests returns an error if the changes would give two requests of a key in set the same value. It
// ignores the changes of other sequences. Nothing else may be using set.
func CheckUniqueRequests(seq *Sequence, set *counters.Set, changes []ChangeKeys) *sqlstate.Error {
	if seq.Params.Cycle {
		return nil
	}

	requests := func(yield func(counters.Request) bool) {
		for _, c := range changes {
			if c.Sequence != seq.OID {
				continue
			}
			for _, q := range c.Requests {
				if !yield(q) {
					return
				}
			}
		}
	}

	ascending := seq.Params.Increment > 0
	q, other, found := set.SharedValue(ascending, requests)
	if !found {
		return nil
	}

	return ErrSharedValue(seq, q.Key, q.Value).WithDetail("The requests are \"%s\" and \"%s\".", other, q.ID)
}

// ErrSharedValue returns the error for two requests that have the same key and value.
func ErrSharedValue(seq *Sequence, key string, value int64) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.UniqueViolation,
		"two requests for key \"%s\" of sequence \"%s\" have the value %d", key, seq.Name, value).
		WithHint("Check the application's data for duplicates. " +
			"To replace a request, delete it from sequence_requests in the same transaction.")
}

// load executes everything in a change except its deletions, in the order of the fields of ChangeKeys. The method
// delete must have accepted the change, so its sequence exists.
func (d *keyDraft) load(change *ChangeKeys) *sqlstate.Error {
	seq, _ := d.db.SequenceByOID(change.Sequence)
	addsKeys := len(change.Load)+len(change.Requests) > 0
	if err := CheckKeyed(seq); err != nil && addsKeys {
		return err
	}

	set := d.writable(seq.OID)
	rules := counters.Rules{Params: seq.Params, Seed: d.c.KeySeed}
	for _, k := range change.Load {
		set.Load(rules, k.Key, k.Value)
	}

	for _, q := range change.Requests {
		if !set.LoadRequest(rules, q) {
			stored, _ := set.Request(q.Key, q.ID)
			return sqlstate.Errorf(sqlstate.UniqueViolation,
				"request \"%s\" for key \"%s\" of sequence \"%s\" already has the value %d",
				q.ID, q.Key, seq.Name, stored).
				WithHint("To replace a request, delete it from sequence_requests in the same transaction.")
		}
	}

	if change.ClearOffset {
		set.SetOffset(0)
	}
	set.SetOffset(max(set.Offset(), change.MinOffset))

	if change.Resume {
		set.Resume(seq.Params, change.Skip)
	}

	if change.Suspend {
		if d.store.catalog.OnHold() {
			set.SuspendRestored()
		} else {
			set.Suspend()
		}
	}

	return nil
}

// commit stores the new sets, and removes those of dropped sequences. If d.clear is set, it first removes all of the
// database's sets. A nil draft has no changes.
func (d *keyDraft) commit() {
	if d == nil {
		return
	}

	if d.clear {
		d.store.putDatabaseKeys(d.c.Database, databaseKeys{})
	}

	replace := func(oid OID, set *counters.Set) {
		if old := d.committed(oid); old != nil || set != nil {
			d.store.putSet(SequenceID{d.c.Database, oid}, set, old.Usage())
		}
	}

	for _, oid := range d.order {
		replace(oid, d.sets[oid])
	}

	for _, w := range d.c.Writes {
		if drop, ok := w.(*DropSequence); ok {
			replace(drop.OID, nil)
		}
	}
}
