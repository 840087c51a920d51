package engine

import "seqd/protocol/sqlstate"

// A transaction follows the newest catalog, so an object can change between a statement's read and its write.
//
// Invariant: a write expects the Version of the copy that it was made from. No method takes that version as an
// argument. Tx.put compares it with the transaction's view, and Store.Apply with the committed catalog.
// Each write gives the object a new private Version, so a copy is also outdated by the transaction's own changes.

// Put replaces the object that o was copied from, or creates an object if the Version of o is 0. If the object has
// changed since the copy was made, Put fails: with 40001 (serialization_failure) if another transaction changed it, and
// with 55006 (object_in_use) if this transaction did. If the name is in use, it returns PostgreSQL's error. References
// to other objects are checked only when the Commit is applied.
//
// Put cannot create a sequence or change which values it returns. See CreateSequence, AlterSequence and SetOptions.
func (t *Tx) Put(o Object) error { return t.PutAll([]Object{o}) }

// PutAll is like Put for many different objects, but much faster.
func (t *Tx) PutAll(objects []Object) error {
	writes := make([]Write, len(objects))
	for i, o := range objects {
		if seq, ok := o.(*Sequence); ok {
			old, _ := t.Get(o.Key()).(*Sequence)
			if old == nil || needsEpoch(old, seq) {
				return t.errOutdatedCopy(o.Key())
			}
		}
		writes[i] = t.writeOf(o)
	}

	return t.put(writes...)
}

// Drop removes an object together with the objects attached to it, such as its comments (see the type Drop). Like Put,
// it fails if the object has changed since the caller read it. It also discards what the transaction holds for the
// object: the rows of a table, the private position of a sequence, or the changes to keys if the object is
// KeysExtension.
func (t *Tx) Drop(o Object) error {
	k := o.Key()
	var w Write = &Drop{Key: k, Expect: o.version()}
	if isSequence(o) {
		w = &DropSequence{OID: k.OID, Expect: o.version()}
	}
	if err := t.put(w); err != nil {
		return err
	}

	t.discardAttached(k)
	if k == keysExtensionKey {
		t.dropKeys()
	}
	if t.rows[k.OID] != nil && k.Class == ClassRelation {
		t.dropRows(t.modify(k.OID))
	}
	if isSequence(o) {
		t.setPrivate(k.OID, nil)
	}

	return nil
}

// SetComment stores a comment or a marker, or removes it if its text is empty. The text is the whole object, so the
// caller needs no copy. A marker whose text depends on its earlier text has a method that reads it too, such as
// AddParent.
func (t *Tx) SetComment(c *Comment) error {
	old := t.Get(c.Key())
	switch {
	case c.Text == "" && old == nil:
		return nil
	case c.Text == "":
		return t.Drop(old)
	case old == nil:
		return t.Put(c.at(0))
	default:
		return t.Put(c.at(old.version()))
	}
}

// writeOf returns the write that stores o under a new private Version, and that expects the Version that o has now.
func (t *Tx) writeOf(o Object) Write {
	if seq, ok := o.(*Sequence); ok {
		w := &PutSequence{Sequence: *seq, Expect: seq.Version}
		w.Sequence.Version = t.numbers.next()
		return w
	}
	return &Put{Object: o.at(t.numbers.next()), Expect: o.version()}
}

// putLocked stores the definition of a locked sequence, whose position is at. The caller must start a new epoch.
func (t *Tx) putLocked(seq *Sequence, at Position) error {
	w := t.writeOf(seq).(*PutSequence)
	w.ExpectSerial = at.Serial
	return t.put(w)
}

// put applies writes to the transaction's view of the catalog and adds them to the pending writes. Each write must be
// for a different object. If t.Interrupted returns an error, or if any write is invalid or expects another version than
// the view has, put fails and changes nothing.
func (t *Tx) put(writes ...Write) error {
	if t.Interrupted != nil {
		if err := t.Interrupted(); err != nil {
			return err
		}
	}

	v := open(t.view, t.database)
	if v == nil {
		return ErrConcurrentUpdate()
	}

	for _, w := range writes {
		if !v.expects(w) {
			return t.errOutdatedCopy(w.key())
		}
	}

	if _, err := v.apply(keepVersion, writes...); err != nil {
		return err
	}

	for _, w := range writes {
		t.record(w)
	}

	t.view = v.c
	return nil
}

// errOutdatedCopy returns the error for a write whose object has changed since the statement read it. The error is
// 55006 (object_in_use) if this transaction made the change, and otherwise 40001 (serialization_failure).
func (t *Tx) errOutdatedCopy(k Key) *sqlstate.Error {
	if now := t.Get(k); now != nil && IsPrivate(now.version()) { // A retry would fail again.
		return sqlstate.New(sqlstate.ObjectInUse, "an object was changed by the statement that is changing it").
			WithHint("Check whether the statement calls a function that runs DDL, and run that DDL separately.")
	}
	return ErrConcurrentUpdate().
		WithDetail("An object was changed or dropped after this statement had read it.").
		WithHint("Retry the transaction.")
}

// record adds w to the pending writes. If there already is a write for the same object, the two are combined.
func (t *Tx) record(w Write) {
	k := w.key()
	if i, ok := t.at[k]; ok {
		folded := fold(t.writes[i], w)
		t.remove(i)
		w = folded
	}

	if w != nil {
		t.add(w)
	}
}

// fold combines two writes of the same object into one. The result takes its Expect field from the earlier write,
// so that the commit is checked against the version that the transaction first saw. The result is nil if the
// transaction created the object and then dropped it.
func fold(earlier, next Write) Write {
	_, object, expect := splitWrite(earlier)
	switch next := next.(type) {
	case *PutSequence:
		joined := *next
		joined.Expect = expect
		// If the earlier write depended on the sequence's position (ExpectSerial is not 0), keep that condition.
		if put, ok := earlier.(*PutSequence); ok && put.ExpectSerial != 0 {
			joined.ExpectSerial = put.ExpectSerial
		}
		return &joined
	case *Put:
		return &Put{Object: next.Object, Expect: expect}
	}

	// The later write is a drop.
	if object != nil && expect == 0 {
		return nil // created and dropped before any other transaction could see it
	}

	k := next.key()
	if isSequence(object) {
		return &DropSequence{OID: k.OID, Expect: expect}
	}
	return &Drop{Key: k, Expect: expect}
}

func isSequence(o Object) bool {
	_, ok := o.(*Sequence)
	return ok
}
