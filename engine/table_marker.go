package engine

import (
	"slices"
	"strconv"
	"strings"
)

// The markers in this file (see marker.go) help to decide whether a table's largest key can be trusted.

// RowsMissing returns a marker that flags a table as incomplete. A table is incomplete if some of its imported rows
// were not stored. The reason explains why, and must not be empty. Releases up to 0.3.0 always wrote DefaultReason.
func RowsMissing(table OID, reason string) *Comment {
	return &Comment{Class: ClassRelation, OID: table, Column: columnRowsMissing, Text: reason}
}

// DefaultReason is the text of a RowsMissing marker that gives no specific reason.
const DefaultReason = "rows are missing"

// LacksRows reports whether a table has the RowsMissing marker.
func (d *Database) LacksRows(table OID) bool {
	_, marked := d.notes.comment(ClassRelation, table, columnRowsMissing)
	return marked
}

// WhyRowsMissing returns the reason in a table's RowsMissing marker, or "" if the table has no marker.
func (d *Database) WhyRowsMissing(table OID) string {
	reason, _ := d.notes.comment(ClassRelation, table, columnRowsMissing)
	return reason
}

// HasChildrenMarker returns the marker of a table that had partitions or child tables in a dump. The children name
// the table in their own markers (see parentsMarker).
func HasChildrenMarker(table OID) *Comment {
	return &Comment{Class: ClassRelation, OID: table, Column: columnHasChildren, Text: "has children"}
}

// HadRowsMarker returns the marker of a table that counts as having had rows, although no row was ever committed.
func HadRowsMarker(table OID) *Comment {
	return &Comment{Class: ClassRelation, OID: table, Column: columnHadRows, Text: "had rows"}
}

// NullColumnMarker returns the marker of a table with a generated column that was loaded as an ordinary column. A
// dump has no values for such a column. Unlike RowsMissing, this marker is not removed by TRUNCATE.
func NullColumnMarker(table OID) *Comment {
	return &Comment{Class: ClassRelation, OID: table, Column: columnNullColumn, Text: "generation expression skipped"}
}

// AddParent records that a table was a partition or a child table of parent in a dump.
func (t *Tx) AddParent(table, parent OID, partition bool) error {
	parents, _ := t.Database().Parents(table)
	if slices.Contains(parents, parent) {
		return nil
	}
	return t.SetMarker(parentsMarker(table, append(parents, parent), partition))
}

// DemotePartition turns a partition into a child table. It does nothing for other tables.
func (t *Tx) DemotePartition(table OID) error {
	if parents, partition := t.Database().Parents(table); partition {
		return t.SetMarker(parentsMarker(table, parents, false))
	}
	return nil
}

// parentsMarker returns the marker that Database.Parents reads. Its text is the word "partition" or "child", followed
// by the OIDs of the parents.
func parentsMarker(table OID, parents []OID, partition bool) *Comment {
	words := []string{"child"}
	if partition {
		words[0] = "partition"
	}

	for _, p := range parents {
		words = append(words, strconv.FormatUint(uint64(p), 10))
	}

	return &Comment{Class: ClassRelation, OID: table, Column: columnParents, Text: strings.Join(words, " ")}
}

// Parents returns what Tx.AddParent has recorded for a table. A parent may have been dropped since.
func (d *Database) Parents(table OID) (parents []OID, partition bool) {
	text, _ := d.notes.comment(ClassRelation, table, columnParents)
	kind, list, _ := strings.Cut(text, " ")
	for word := range strings.FieldsSeq(list) {
		if oid, err := strconv.ParseUint(word, 10, 32); err == nil {
			parents = append(parents, OID(oid))
		}
	}

	return parents, kind == "partition"
}
