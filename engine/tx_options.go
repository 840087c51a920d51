package engine

import "seqd/engine/sequence"

// SetOptions changes the label options of a locked sequence, whose position is at. It starts a new epoch, for the
// transaction at once and for other sessions at the commit.
//
// Unlike AlterSequence, it leaves the position where it is: either shared with other sessions, or in the
// PrivatePosition that the sequence already has. A rollback therefore undoes the options, but never an allocation.
//
// The exception is a change of the permutation or of the parameters, for which SetOptions calls AlterSequence. The
// position cannot stay shared with a new permutation, because every shared position stands for a value of the committed
// one.
func (t *Tx) SetOptions(next *Sequence, at Position) error {
	if old, ok := t.Get(next.Key()).(*Sequence); ok && !old.SameCounting(next) {
		return t.AlterSequence(next, Definition{Params: next.Params, State: at.State}, at)
	}

	if err := t.putLocked(next, at); err != nil {
		return err
	}

	if p, own := t.Private(next.OID); own {
		p.NewEpoch()
	} else {
		t.rewrite(next.OID, &PrivatePosition{State: at.State, move: MoveNone, shared: true})
	}

	return nil
}

// PendingEpoch returns the epoch that SetOptions or SkipAtCommit has started for a sequence whose position is still
// shared, or 0. The leader allocates the values of such a sequence, and knows only its committed options. A nil Tx has
// no such epoch.
func (t *Tx) PendingEpoch(oid OID) uint64 {
	if t == nil {
		return 0
	}
	if p, ok := t.private[oid]; ok && p.shared {
		return p.Epoch
	}

	return 0
}

// SkipAtCommit is like SetOptions without a change of the options, but the commit also skips n values, which must not
// pass the sequence's limit. One commit can thus move many sequences. The commit fails if the sequence has left the
// position "at".
//
// Invariant: before the transaction uses the shared position again, it allocates the values and calls SkipDone.
func (t *Tx) SkipAtCommit(seq *Sequence, at Position, n uint64) error {
	if err := t.putLocked(seq, at); err != nil {
		return err
	}

	t.rewrite(seq.OID, &PrivatePosition{
		State:  sequence.Skip(seq.Params, at.State, n),
		move:   MoveOn,
		from:   at.State,
		seen:   at.Serial,
		shared: true,
	})
	return nil
}

// PendingSkip returns the position from which SkipAtCommit moves a sequence, and the position after the skip. The last
// result is false if no skip is pending. A nil Tx has none.
func (t *Tx) PendingSkip(oid OID) (from, to sequence.State, ok bool) {
	if t == nil {
		return from, to, false
	}
	if p, ok := t.private[oid]; ok && p.shared && p.move == MoveOn {
		return p.from, p.State, true
	}

	return from, to, false
}

// SkipDone records that the values of a pending skip have been allocated. No rollback undoes that.
func (t *Tx) SkipDone(oid OID) {
	p := t.private[oid]
	p.move = MoveNone
	p.from = sequence.State{}
	p.seen = 0
}

// BaseSequence returns the definition of a sequence without the transaction's changes.
func (t *Tx) BaseSequence(oid OID) (*Sequence, bool) { return t.sequenceIn(t.Base(), oid) }

func (t *Tx) sequenceIn(c *Catalog, oid OID) (*Sequence, bool) {
	if db, ok := c.DatabaseByOID(t.database); ok {
		return db.SequenceByOID(oid)
	}
	return nil, false
}
