package engine

import (
	"slices"
	"strconv"
	"strings"
)

// The markers in this file help to decide whether a table's largest key can be trusted. Like RowsMissing, each one
// is a comment with a negative column number. Users cannot see such comments, and older releases preserve them.
const (
	columnHasChildren = -2
	columnParents     = -3
	columnHadRows     = -4
	columnNullColumn  = -5
)

// HasChildrenMarker returns the marker of a table that had partitions or child tables in a dump. The children name
// the table in their ParentsMarker.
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

// HasMarker reports whether the database contains the given marker, regardless of its text.
func (d *Database) HasMarker(marker *Comment) bool {
	_, marked := d.notes.comment(marker.Class, marker.OID, marker.Column)
	return marked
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
