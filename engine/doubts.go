package engine

import (
	"strings"

	"seqd/protocol/sqlstate"
)

// seqd advance records its doubts about a suspended sequence in a marker, so that they outlast the run. Its own calls
// of seqd.advance and its loads of keys would otherwise count as evidence for seqd.resume. The text is opaque here.
//
// The same marker on a table records doubts about its counters in rows. Those last only as long as the hold.

// maxDoubts is the maximum length of the text, in bytes.
const maxDoubts = 200

// Doubts returns the text that Tx.SetDoubts has stored, or "". It means nothing unless the sequence is suspended.
func (d *Database) Doubts(seq OID) string {
	text, _ := d.notes.comment(ClassRelation, seq, columnDoubts)
	return text
}

// SetDoubts sets the result of Database.Doubts. The text must have passed CheckDoubts.
func (t *Tx) SetDoubts(seq OID, text string) error {
	return t.SetMarker(&Comment{Class: ClassRelation, OID: seq, Column: columnDoubts, Text: text})
}

// TableDoubts returns the text that Tx.SetTableDoubts has stored during the current hold, or "".
func (c *Catalog) TableDoubts(db *Database, table OID) string {
	hold, text, _ := strings.Cut(db.Doubts(table), " ")
	if hold != c.holdID() {
		return ""
	}
	return text
}

// SetTableDoubts is like SetDoubts for a table. It stores no text unless the cluster is on hold.
func (t *Tx) SetTableDoubts(table OID, text string) error {
	if text == "" || !t.view.OnHold() {
		return t.SetDoubts(table, "")
	}
	return t.SetDoubts(table, t.view.holdID()+" "+text)
}

// CheckDoubts returns an error if a text is too long for Tx.SetDoubts.
func CheckDoubts(text string) error {
	if len(text) <= maxDoubts {
		return nil
	}
	return sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
		"the text of the doubts is too long: %d bytes, the limit is %d", len(text), maxDoubts).
		WithHint("Use a shorter text.")
}
