package engine

import "seqd/engine/counters"

// A sequence without keys can still have a key offset or a suspension, which protect keys that may have been lost. Only
// a database with KeysExtension can store them with its keys. DROP EXTENSION without CASCADE therefore moves them to a
// marker, and CREATE EXTENSION moves them back. The output of pg_dump --clean has both statements.
//
// Invariant: only a database without the extension has such markers.

// SummaryOf returns the state of a set without its individual keys.
func SummaryOf(set *counters.Set) DumpedKeys {
	return DumpedKeys{Present: set.Len() > 0, Suspended: set.Suspended(), Offset: set.Offset()}
}

// KeptKeys returns the key offset and the suspension that a sequence had when KeysExtension was dropped.
func (d *Database) KeptKeys(seq OID) DumpedKeys {
	text, _ := d.notes.comment(ClassRelation, seq, columnKeptKeys)
	kept, _ := ParseDumpedKeys(text)
	return kept
}

// SetKeptKeys sets the result of Database.KeptKeys.
func (t *Tx) SetKeptKeys(seq OID, kept DumpedKeys) error {
	return t.SetMarker(&Comment{Class: ClassRelation, OID: seq, Column: columnKeptKeys, Text: kept.String()})
}

// isKeptKeysMarker reports whether o is the marker that Tx.SetKeptKeys writes.
func isKeptKeysMarker(o Object) bool {
	marker, ok := o.(*Comment)
	return ok && marker.Class == ClassRelation && marker.Column == columnKeptKeys
}
