package engine

import (
	"fmt"
	"strconv"
	"strings"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// A hold suspends every sequence of a restored or recovered cluster, with the cause Held. It also stops new leases
// of worker IDs (see package workers), and changes to rows by roles other than superusers (see package session).
//
// The catalog has one marker for the hold, and one for each sequence that has been resumed. A sequence is held unless
// it has the second marker, so a new sequence is held however it was created. Loading a dump or setting a secret can
// remove the SuspensionMarker. The hold does not use that marker, so neither action resumes a held sequence.
//
// Invariant: no session has valid values of a held sequence. A hold begins in the initial state of a cluster, or in a
// cluster that has stopped serving, and then starts a new epoch for every sequence.
//
// Invariant: a hold ends only when no sequence is held. Store.Apply enforces this.

// RestoreProcedure is the section of the manual to which every message about a recovery links.
const RestoreProcedure = "docs/backup-and-recovery.md#restore-procedure"

// holdMarker returns the marker of a hold. It belongs to the bootstrap superuser, who cannot be dropped.
func holdMarker(id string) *Comment {
	return &Comment{Class: ClassRole, OID: BootstrapSuperuser, Column: columnHold, Text: id}
}

// MarksHold reports whether c is the marker of a hold.
func (c *Comment) MarksHold() bool { return c.Column == columnHold }

// MarksResumed reports whether c is the marker that exempts a sequence from a hold.
func (c *Comment) MarksResumed() bool { return c.Column == columnResumed }

// MarksDoubts reports whether c is the marker of Tx.SetDoubts.
func (c *Comment) MarksDoubts() bool { return c.Column == columnDoubts }

// MarksAltered reports whether c is the marker of Tx.NoteAlter.
func (c *Comment) MarksAltered() bool { return c.Column == columnAltered }

// resumedText returns the text of the marker of a resumed sequence. The text names the hold and the database, so the
// marker has no effect in a later hold, or in a database that has copied it from its template.
func resumedText(hold string, database OID) string {
	return hold + " " + strconv.FormatUint(uint64(database), 10)
}

// Hold begins a hold, whose ID must differ from those of all earlier ones, or continues the current one. The change is
// not replicated, so use Hold only to prepare the initial state of a new cluster, whose log index is given.
func (s *Store) Hold(index uint64, id string) {
	s.catalog = s.catalog.fork()
	s.catalog.notes.add(holdMarker(id).at(index))
}

// BeginHold is like Store.Hold, for an existing cluster that does not serve.
func (t *Tx) BeginHold(id string) error { return t.SetMarker(holdMarker(id)) }

// holdID returns the ID of the hold, or "" if there is none.
func (c *Catalog) holdID() string {
	id, _ := c.notes.comment(ClassRole, BootstrapSuperuser, columnHold)
	return id
}

// OnHold reports whether the cluster has a hold, even if no sequence is held any more.
func (c *Catalog) OnHold() bool { return c.holdID() != "" }

// heldBy reports whether the hold with the given ID suspends a sequence. A permanent sequence is exempt only if it was
// resumed in this hold and in this database. The ID is "" if there is no hold.
func (d *Database) heldBy(hold string, seq OID) bool {
	if hold == "" || IsTemporary(seq) {
		return false
	}
	text, marked := d.notes.comment(ClassRelation, seq, columnResumed)
	return !marked || text != resumedText(hold, d.OID)
}

// eachHeld calls visit for every sequence that has not been resumed in the given hold, in the order of their IDs.
func (c *Catalog) eachHeld(hold string, visit func(*Database, *Sequence)) {
	if hold == "" {
		return
	}

	for db := range c.Databases {
		for seq := range db.Sequences {
			if db.heldBy(hold, seq.OID) {
				visit(db, seq)
			}
		}
	}
}

// AdvancedInHold reports whether a statement has set or confirmed the position of a held sequence since the hold began.
// The argument at is its committed position. seqd.advance counts even if the sequence was far enough already.
func (t *Tx) AdvancedInHold(seq *Sequence, at Position) bool {
	var altered uint64
	if marker := t.Get(alteredMarker(seq.OID).Key()); marker != nil {
		altered = marker.version()
	}
	if IsPrivate(altered) {
		return false
	}

	if i, written := t.at[seq.Key()]; written {
		if put, ok := t.writes[i].(*PutSequence); ok && !put.definesOnly() {
			return true
		}
	}

	marker := t.view.notes.find(holdMarker("").Key())
	began := marker.version()
	unused := at.State == sequence.State{LastValue: seq.Params.Start}
	onlyCreated := unused && at.Epoch <= seq.Version
	return at.Epoch > max(began, altered) && !onlyCreated
}

// alteredMarker returns the marker of a sequence that was altered in a hold before it was advanced. The marker's
// version is the epoch which that change has started.
func alteredMarker(seq OID) *Comment {
	return &Comment{Class: ClassRelation, OID: seq, Column: columnAltered, Text: "altered"}
}

// NoteAlter must precede a change of options that starts a new epoch without a new position. It keeps AdvancedInHold
// from taking that epoch for an advance, because the operator repeats lost DDL before advancing anything.
func (t *Tx) NoteAlter(seq *Sequence, at Position) error {
	if !t.Database().heldBy(t.view.holdID(), seq.OID) || t.AdvancedInHold(seq, at) {
		return nil
	}
	return t.SetComment(alteredMarker(seq.OID)) // Unlike SetMarker, this always gives the marker a new version.
}

// NoteAdvance undoes NoteAlter if the same transaction then advances or restarts the sequence. A nil Tx is ignored.
func (t *Tx) NoteAdvance(seq OID) error {
	if t == nil || !t.view.OnHold() {
		return nil
	}
	if marker := t.Get(alteredMarker(seq).Key()); marker != nil && IsPrivate(marker.version()) {
		return t.Drop(marker)
	}

	return nil
}

// ResumeHeld exempts a sequence from the hold.
func (t *Tx) ResumeHeld(seq OID) error {
	text := resumedText(t.view.holdID(), t.database)
	return t.SetMarker(&Comment{Class: ClassRelation, OID: seq, Column: columnResumed, Text: text})
}

// EndHold ends the hold. It fails if a sequence is still held.
func (t *Tx) EndHold() error {
	if err := t.view.checkAllResumed(t.view.holdID()); err != nil {
		return err
	}
	return t.SetMarker(holdMarker(""))
}

// checkAllResumed returns an error if the given hold still suspends a sequence, and therefore must not end.
func (c *Catalog) checkAllResumed(hold string) *sqlstate.Error {
	const shown = 5

	var names []string
	count := 0
	c.eachHeld(hold, func(db *Database, seq *Sequence) {
		count++
		if count <= shown {
			names = append(names, fmt.Sprintf("\"%s\" in database \"%s\"", seq.Name, db.Name))
		}
	})
	if count == 0 {
		return nil
	}

	if count > shown {
		names = append(names, fmt.Sprintf("and %d more", count-shown))
	}
	return sqlstate.New(sqlstate.ObjectNotInPrerequisiteState, "cannot end the hold before every sequence is resumed").
		WithDetail("Still held: %s.", strings.Join(names, ", ")).
		WithHint("In each of these databases, follow the hints in seqd.suspended_sequences.")
}
