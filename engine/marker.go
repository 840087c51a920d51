package engine

// A marker is a fact that seqd stores about an object, such as the suspension of a sequence. It is a Comment with a
// negative Column, which users cannot see. Like any comment, it is replicated, copied from a template, and dropped with
// its object. A release preserves the markers that it does not know, and ignores them.
//
// The numbers and the texts are stored, so never change or reuse one. If a node must not ignore a new marker, write it
// only once the cluster has reached a format (see format.go) whose releases all know it.
//
// The markers on schemas have their own numbers; see Skip in server/sql/dumprules.
const (
	// The markers on a table say whether its largest key can be trusted after a dump was loaded (table_marker.go).
	// They need no format.

	columnRowsMissing = -1 // Some rows were not stored. The text is the reason.
	columnHasChildren = -2 // The table had partitions or child tables. The text is constant.
	columnParents     = -3 // The text is "partition" or "child", followed by the OIDs of the table's parents.
	columnHadRows     = -4 // The table counts as having had rows. The text is constant.
	columnNullColumn  = -5 // A generated column was loaded without values. The text is constant.

	// These markers on a sequence decide whether it is suspended after a dump was loaded (suspension.go).

	columnSuspension     = -6  // The sequence is suspended. The text is the Cause.
	columnDumpedKeys     = -7  // A dump has announced keys that have not arrived yet. The text is a DumpedKeys.
	columnSecretSupplied = -8  // A statement has specified the secret. The text is constant.
	columnLabelSkipped   = -9  // The label of a shuffled sequence was skipped. The text is constant.
	columnSecretUntried  = -10 // The missing secret has been set. The text is last_value and is_called at that time.

	// These markers belong to a hold (hold.go).

	columnHold    = -11 // On the bootstrap superuser: the cluster is on hold. The text is the ID of the hold.
	columnResumed = -12 // On a sequence: it was resumed. The text is the ID of the hold and the OID of the database.

	// These markers on a sequence need no format.

	columnSecretUsed   = -13 // Values were returned with the secret (suspension.go). The text is constant.
	columnKeysSupplied = -14 // A dump has loaded the keys, but no position yet (suspension.go). The text is constant.
	columnIDOffset     = -15 // The text is the offset that --ids has given to the sequence (id_offset.go).

	// This marker is on a sequence.

	columnKeptKeys = -16 // The text is the DumpedKeys that DROP EXTENSION has kept (keys_kept.go).

	// These markers on a sequence need no format. A release that ignores them resumes the sequence regardless.

	columnDoubts  = -17 // The text is what seqd advance doubts about it, or about a table (doubts.go).
	columnAltered = -18 // It was altered in a hold before it was advanced (hold.go). The text is constant.

	// These markers protect what a load has left unfinished. A release that ignores them behaves as it always has.

	columnUnpositioned = -19 // On a sequence: a dump has not set its position. The text is an Unpositioned.
	columnRowSecurity  = -20 // On a table: a load could not set up its row security. The text is a RowSecurity.
)

// HasMarker reports whether the database contains the given marker, regardless of its text.
func (d *Database) HasMarker(marker *Comment) bool {
	_, marked := d.notes.comment(marker.Class, marker.OID, marker.Column)
	return marked
}

// SetMarker is like SetComment, but writes nothing if that would change nothing.
func (t *Tx) SetMarker(m *Comment) error {
	if old, ok := t.Get(m.Key()).(*Comment); ok && old.Text == m.Text {
		return nil
	}
	return t.SetComment(m)
}

// DropMarker removes a marker if it exists, regardless of its text.
func (t *Tx) DropMarker(m *Comment) error {
	return t.SetComment(&Comment{Class: m.Class, OID: m.OID, Column: m.Column})
}
