package partial

import (
	"context"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// This file suspends the sequences whose positions a load has not reached (see engine.Unpositioned).
//
// A load can span several sessions: pg_restore --jobs closes the one that has created the schema, and a schema and its
// data can be separate dumps. A session therefore also answers for the sequences that earlier ones have left
// unpositioned. It takes them over unless the database is in service, which is when a client has used one of them.
//
// Invariant: only a sequence that has not returned a value is suspended, so no session has values to discard. The
// position of an offline sequence does not show that, so such a sequence is suspended only for its own load.

// Stage says what has happened to a load.
type Stage byte

// The stages of a load.
const (
	Begun       Stage = iota + 1 // It takes over the sequences of earlier sessions.
	Finished                     // It has ended without an error, and suspends nothing.
	Failed                       // It has had an error, and may or may not continue.
	Interrupted                  // Its session has ended without the client's request.
	Stopped                      // The client has closed its session after rows, so the dump may be cut off.
)

// Progress describes a load that has reached a Stage.
type Progress struct {
	Stage  Stage
	Loader engine.Loader
	Role   engine.OID // The role that must own a sequence of another session.
	// Created holds the objects that the session has created. Continues is true if a failed load seems to be the data
	// for a schema that another session has loaded.
	Created   map[engine.OID]bool
	Continues bool
	Filled    map[engine.OID]bool // The tables that the session has created, and into which it has copied rows.
}

// Reached records the progress of a load.
func (t Tracker) Reached(p Progress) { t.notes().progress = append(t.notes().progress, p) }

// Positioned records that a dump has set the position of a sequence. It counts only if Notes.Commit follows.
func (t Tracker) Positioned(seq engine.OID) {
	if db := t.Session.Database(); db != nil {
		if _, marked := db.Unpositioned(seq); marked {
			t.notes().positioning = append(t.notes().positioning, seq)
		}
	}
}

// Commit is called when the transaction has committed.
func (n Notes) Commit() {
	if n.n != nil {
		n.n.positioned, n.n.positioning = n.n.positioning, nil
	}
}

// Interrupt stores that the session of a load is gone. If that fails, the sequences keep their Loader.
func Interrupt(b Backend, database engine.OID, gone engine.Loader) {
	const noSession = 0 // A commit in the caller's name would release the locks of its transaction.
	n := Notes{&notes{progress: []Progress{{Stage: Interrupted, Loader: gone}}}}
	n.Store(b, database, noSession)
}

// apply changes the markers of the unpositioned sequences, and returns how many it has suspended.
func (p Progress) apply(ctx context.Context, b Backend, tx *engine.Tx) (suspended int) {
	db := tx.Database()
	access := engine.Access{Catalog: tx.Catalog(), Database: db}
	id := func(seq *engine.Sequence) engine.SequenceID {
		return engine.SequenceID{Database: db.OID, Sequence: seq.OID}
	}
	called := func(seq *engine.Sequence) bool {
		at, _ := b.Replicated(id(seq))
		return at.State.IsCalled
	}
	hasKeys := func(seq *engine.Sequence) bool {
		if !db.HasKeysExtension() {
			return false
		}
		set, err := b.Counters(ctx, id(seq))
		return err == nil && set.InUse()
	}

	var waiting []*engine.Sequence
	inService := false
	for seq := range db.Sequences {
		if u, ok := db.Unpositioned(seq.OID); ok {
			waiting = append(waiting, seq)
			// A running load may have set the position, and not yet removed the marker.
			inService = inService || (u == engine.Unpositioned{} && seq.Offline() == 0 && called(seq))
		}
	}

	// A complete dump can also end after rows, but it has then set the position of each sequence that numbers them.
	if p.Stage == Stopped {
		p.Stage = Finished
		lacksPosition := func(seq *engine.Sequence) bool { return !called(seq) && p.numbersRows(db, seq) }
		if slices.ContainsFunc(waiting, lacksPosition) {
			p.Stage = Failed
		}
	}

	for _, seq := range waiting {
		old, _ := db.Unpositioned(seq.OID)
		own := old.Loader == p.Loader
		unused := !called(seq) || (seq.Offline() != 0 && own)
		idle := func() bool { return unused && !inService && !hasKeys(seq) }

		next := old
		switch {
		case p.Stage == Begun:
			if old == (engine.Unpositioned{}) && access.Owns(p.Role, seq.Owner) && idle() {
				next.Loader = p.Loader
			}
		case p.Stage == Finished && own: // A node that could not reach the session may have suspended the sequence.
			next = engine.Unpositioned{}
		case old.Suspended:
		case p.Stage == Failed && p.Created[seq.OID] && unused,
			p.Stage == Failed && p.Continues && access.Owns(p.Role, seq.Owner) && idle():
			next = engine.Unpositioned{Suspended: true}
		case p.Stage == Interrupted && own && unused && !hasKeys(seq):
			next.Suspended = true
		case own:
			next = engine.Unpositioned{}
		}

		if next.Suspended && !old.Suspended {
			suspended++
		}
		if next != old {
			_ = tx.SetUnpositioned(seq.OID, next) // Cannot fail: the sequence exists.
		}
	}

	return suspended
}

// numbersRows reports whether a sequence belongs to a table that the load has filled, or is in one of its defaults.
func (p Progress) numbersRows(db *engine.Database, seq *engine.Sequence) bool {
	found := p.Filled[seq.OwnedBy.Table]
	db.DefaultUsers(seq.OID, func(t *engine.Table) bool {
		found = found || p.Filled[t.OID]
		return !found
	})
	return found
}

// suspendedWarning tells the client of a failed load about its sequences.
func suspendedWarning() *sqlstate.Error {
	return sqlstate.Warningf(sqlstate.ObjectNotInPrerequisiteState,
		"the sequences of this dump are suspended until it sets their positions").
		WithHint("When the load has ended, follow the hints in seqd.suspended_sequences.")
}
