package engine

import "seqd/engine/bigslice"

// Savepoint is a state of a transaction that it can go back to. Going back undoes CREATE and
// ALTER, because they give a sequence a new PrivatePosition. It does not undo nextval and
// setval: they change a PrivatePosition in place, which the savepoint shares.
type Savepoint struct {
	base   *Catalog
	view   *Catalog
	writes int // length of Tx.writes
	undone int // length of undo.steps
	rows   map[OID]txRows
}

// undo records how to reverse what a transaction has done since its first savepoint. So
// making a savepoint takes constant time, and going back takes as long as there are steps.
type undo struct {
	on    bool // there was a savepoint
	steps []undoStep
}

// undoStep restores a write that was taken back (write and at), or the private position that a
// sequence had before (oid and private).
type undoStep struct {
	at      int // index in Tx.writes
	write   Write
	oid     OID
	private *PrivatePosition // nil: the sequence had none
}

// Savepoint returns a savepoint for the current state.
func (t *Tx) Savepoint() *Savepoint {
	t.undo.on = true
	return &Savepoint{base: t.base, view: t.view, writes: len(t.writes), undone: len(t.undo.steps), rows: t.savedRows()}
}

// RollbackTo undoes everything that was done since s. The savepoint s stays valid, later ones
// do not.
func (t *Tx) RollbackTo(s *Savepoint) {
	t.base, t.view = s.base, s.view
	t.restoreRows(s.rows)
	for i := len(t.writes) - 1; i >= s.writes; i-- {
		if t.writes[i] != nil {
			t.remove(i)
		}
	}
	for i := len(t.undo.steps) - 1; i >= s.undone; i-- {
		switch step := t.undo.steps[i]; {
		case step.write == nil && step.private == nil:
			delete(t.private, step.oid)
		case step.write == nil:
			t.private[step.oid] = step.private
		case step.at < s.writes:
			t.writes[step.at], t.at[step.write.key()] = step.write, step.at
			t.live++
		}
	}
	clear(t.undo.steps[s.undone:])
	t.undo.steps = t.undo.steps[:s.undone]
	clear(t.writes[s.writes:])
	t.writes = t.writes[:s.writes]
}

// add appends a write to those to commit. There must be none about the same object.
func (t *Tx) add(w Write) {
	k := w.key()
	for _, o := range wholes(k) {
		if o != (whole{}) {
			t.attached[o] = append(t.attached[o], len(t.writes))
		}
	}
	t.shared = t.shared || k.Class.Shared()
	t.at[k] = len(t.writes)
	t.writes = bigslice.Append(t.writes, w)
	t.live++
}

// remove takes back the i-th write.
func (t *Tx) remove(i int) {
	if t.undo.on {
		t.undo.steps = append(t.undo.steps, undoStep{at: i, write: t.writes[i]})
	}
	delete(t.at, t.writes[i].key())
	t.writes[i] = nil
	t.live--
}

// setPrivate gives a sequence a private position. If p is nil, it takes the position away.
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
