package engine

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// sequenceByOID matches a sequence reference in the stored text of a check constraint or domain expression.
// Sequences are stored by OID, as in nextval('16401'::regclass). This is valid SQL, and it stays correct when the
// sequence is renamed. Column defaults store their sequences separately (see Default).

var sequenceByOID = regexp.MustCompile(`'([0-9]+)'::regclass`)

// SequenceText returns the literal that refers to a sequence in a stored expression.
func SequenceText(oid OID) string {
	return "'" + strconv.FormatUint(uint64(oid), 10) + "'::regclass"
}

// ShowSequences returns the text of an expression with each sequence reference replaced. It calls show() with the
// sequence's OID to get the replacement.
func ShowSequences(text string, show func(OID) string) string {
	return sequenceByOID.ReplaceAllStringFunc(text, func(found string) string {
		oid, err := strconv.ParseUint(sequenceByOID.FindStringSubmatch(found)[1], 10, 32)
		if err != nil {
			return found
		}
		return show(OID(oid))
	})
}

// SequencesIn returns the distinct sequences that a stored expression refers to.
func SequencesIn(text string) (list []OID) {
	ShowSequences(text, func(oid OID) string {
		if !slices.Contains(list, oid) {
			list = append(list, oid)
		}
		return ""
	})

	return list
}

// namesType reports whether a stored expression refers to the given enum or domain, or to its array type. In the
// expression text, such a type appears as its OID between two \x03 bytes. The format must match pgtypes.Mark.
func namesType(text string, typ OID) bool {
	return strings.Contains(text, "\x03"+strconv.FormatUint(uint64(typ), 10)+"\x03")
}

// refsNamingType returns the parts of table t that use the type or function typ in an expression. They can be
// defaults, generated columns, check constraints, triggers or indexes. They depend on a type even if no column has it.
func (d *Database) refsNamingType(t *Table, typ OID) (list []Ref) {
	for i := range t.Columns {
		c := &t.Columns[i]
		switch {
		case c.Default == nil ||
			!slices.ContainsFunc(c.Default.Pieces, func(text string) bool { return namesType(text, typ) }):
		case c.Generated:
			list = append(list, TableRef(t.OID, int16(i+1)))
		default:
			list = append(list, DefaultRef(t.OID, c.Default.OID))
		}
	}

	for i := range t.Constraints {
		if c := &t.Constraints[i]; c.Kind == ConstraintCheck && namesType(c.Check, typ) {
			list = append(list, ConstraintRef(t.OID, c.OID))
		}
	}

	for i := range t.Triggers {
		if x := &t.Triggers[i]; x.Function == typ || namesType(x.When, typ) {
			list = append(list, TriggerRef(t.OID, x.OID))
		}
	}

	d.IndexesOf(t.OID, func(i *Index) bool {
		if namesType(i.Predicate, typ) ||
			slices.ContainsFunc(i.Columns, func(c IndexColumn) bool { return namesType(c.Expression, typ) }) {
			list = append(list, TableRef(i.OID, 0))
		}
		return true
	})

	return list
}

// eachCheckSequence calls yield for every sequence used in a check constraint or trigger condition of the table.
func (t *Table) eachCheckSequence(yield func(OID)) {
	for i := range t.Triggers {
		for _, oid := range SequencesIn(t.Triggers[i].When) {
			yield(oid)
		}
	}

	for i := range t.Constraints {
		if t.Constraints[i].Kind == ConstraintCheck {
			for _, oid := range SequencesIn(t.Constraints[i].Check) {
				yield(oid)
			}
		}
	}
}
