package engine

import "seqd/engine/bigslice"

// Savepoint is a state to which a transaction can roll back. A rollback undoes CREATE SEQUENCE and ALTER SEQUENCE,
// but not nextval and setval. The difference lies in how they treat the sequence's PrivatePosition. The two
// statements replace it, so the rollback can restore the old one. The two functions modify it in place.
type Savepoint struct {
	base   *Catalog
	view   *Catalog
	writes int // length of Tx.writes
	undone int // length of undo.steps
	rows   dense[*txRows]
	keys   txKeys
	usage  RowUsage
}

// undo is the undo log of a transaction. Logging starts at the transaction's first savepoint. The log makes
// savepoints cheap, because they need no copy of the pending writes. A rollback takes time proportional to the
// number of steps undone.
type undo struct {
	on    bool // set once a savepoint has been created
	steps []undoStep
}

// undoStep is one entry of the undo log. It restores either a discarded write or, if write is nil, the previous
// PrivatePosition of a sequence.
type undoStep struct {
	writeIndex int // index in Tx.writes
	write      Write
	oid        OID              // the sequence
	private    *PrivatePosition // nil if the sequence had no private position
}

// Savepoint returns a savepoint for the current state.
func (t *Tx) Savepoint() *Savepoint {
	t.undo.on = true
	t.openKeys = nil
	t.keys.resumed = denseFork(t.keys.resumed)

	return &Savepoint{
		base:   t.base,
		view:   t.view,
		writes: len(t.writes),
		undone: len(t.undo.steps),
		rows:   t.savedRows(),
		keys:   t.keys,
		usage:  t.usage,
	}
}

// RollbackTo undoes the changes made since s, except for nextval and setval on a position that existed at s (see
// Savepoint). The savepoint s remains valid, but later savepoints become invalid.
func (t *Tx) RollbackTo(s *Savepoint) {
	t.base = s.base
	t.view = s.view
	t.RollbackRows(s)

	// Discard the writes that were added since the savepoint.
	for i := len(t.writes) - 1; i >= s.writes; i-- {
		if t.writes[i] != nil {
			t.remove(i)
		}
	}

	// Restore the private positions and the earlier writes that were replaced since then.
	for i := len(t.undo.steps) - 1; i >= s.undone; i-- {
		step := t.undo.steps[i]
		switch {
		case step.write == nil && step.private == nil:
			delete(t.private, step.oid)
		case step.write == nil:
			t.private[step.oid] = step.private
		case step.writeIndex < s.writes:
			t.writes[step.writeIndex] = step.write
			t.at[step.write.key()] = step.writeIndex
			t.live++
		}
	}

	clear(t.undo.steps[s.undone:])
	t.undo.steps = t.undo.steps[:s.undone]
	clear(t.writes[s.writes:])
	t.writes = t.writes[:s.writes]
}

// add appends w to the pending writes. There must be no pending write for the same object.
func (t *Tx) add(w Write) {
	k := w.key()
	for _, o := range parentsOf(k) {
		if o != (parent{}) {
			t.attached[o] = append(t.attached[o], len(t.writes))
		}
	}

	if k.Class.Shared() {
		t.shared = true
	}

	t.at[k] = len(t.writes)
	t.writes = bigslice.Append(t.writes, w)
	t.live++
}

// remove discards the i-th pending write.
func (t *Tx) remove(i int) {
	if t.undo.on {
		t.undo.steps = append(t.undo.steps, undoStep{writeIndex: i, write: t.writes[i]})
	}
	delete(t.at, t.writes[i].key())
	t.writes[i] = nil
	t.live--
}

// setPrivate gives a sequence the position p, which only this transaction sees (see PrivatePosition). If p is nil,
// it removes the sequence's private position.
func (t *Tx) setPrivate(oid OID, p *PrivatePosition) {
	if t.undo.on {
		t.undo.steps = append(t.undo.steps, undoStep{oid: oid, private: t.private[oid]})
	}

	if p == nil {
		delete(t.private, oid)
	} else {
		t.private[oid] = p
	}
}
