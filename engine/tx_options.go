package engine

// SetOptions changes the label options of a locked sequence, whose position is at. The commit starts a new epoch.
//
// Unlike AlterSequence, it leaves the position where it is: either shared with other sessions, or in the
// PrivatePosition that the sequence already has. A rollback therefore undoes the options, but never an allocation.
func (t *Tx) SetOptions(next *Sequence, at Position) error {
	if err := t.putLocked(next, at); err != nil {
		return err
	}
	if _, own := t.Private(next.OID); !own {
		t.setPrivate(next.OID, &PrivatePosition{State: at.State, move: MoveNone, shared: true})
	}
	return nil
}

// OptionsPending reports whether the transaction has changed the options of a sequence whose position is still shared.
// The leader allocates the values of such a sequence, and knows only its committed options.
func (t *Tx) OptionsPending(oid OID) bool {
	p, ok := t.private[oid]
	return ok && p.shared
}

// BaseSequence returns the definition of a sequence without the transaction's changes.
func (t *Tx) BaseSequence(oid OID) (*Sequence, bool) { return t.sequenceIn(t.Base(), oid) }

func (t *Tx) sequenceIn(c *Catalog, oid OID) (*Sequence, bool) {
	if db, ok := c.DatabaseByOID(t.database); ok {
		return db.SequenceByOID(oid)
	}
	return nil, false
}
