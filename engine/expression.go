package engine

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// relationByOID matches a reference to a sequence or another relation in the text of a stored expression. Relations are
// stored by OID, as in nextval('16401'::regclass). This is valid SQL, and it stays correct when the relation is
// renamed. Column defaults store their sequences separately (see Default).
var relationByOID = regexp.MustCompile(`'([0-9]+)'::regclass`)

// RelationText returns the literal that refers to a relation in a stored expression.
func RelationText(oid OID) string {
	return "'" + strconv.FormatUint(uint64(oid), 10) + "'::regclass"
}

// ShowRelations returns the text of an expression with each reference to a relation replaced. It calls show() with the
// relation's OID to get the replacement.
func ShowRelations(text string, show func(OID) string) string {
	if !strings.Contains(text, "'::regclass") {
		return text
	}

	return relationByOID.ReplaceAllStringFunc(text, func(found string) string {
		digits, _, _ := strings.Cut(found[1:], "'")
		oid, err := strconv.ParseUint(digits, 10, 32)
		if err != nil {
			return found
		}
		return show(OID(oid))
	})
}

// RelationsNamed returns the distinct relations that stored expressions refer to.
func RelationsNamed(texts ...string) (list []OID) {
	seen := map[OID]bool{}
	for _, text := range texts {
		ShowRelations(text, func(oid OID) string {
			if !seen[oid] {
				seen[oid] = true
				list = append(list, oid)
			}
			return ""
		})
	}

	return list
}

// namesRelation reports whether a stored expression refers to the given relation.
func namesRelation(text string, relation OID) bool {
	return strings.Contains(text, RelationText(relation))
}

// namesType reports whether a stored expression refers to the given enum or domain, or to its array type. In the
// expression text, such a type appears as its OID between two \x03 bytes, or in a constant. The format must match
// pgtypes.Mark. Functions appear in the same ways.
func namesType(text string, typ OID) bool {
	return strings.Contains(text, "\x03"+strconv.FormatUint(uint64(typ), 10)+"\x03") || constantNames(text, typ)
}

// refsNaming returns the parts of table t that use an object in an expression. They can be defaults, generated columns,
// check constraints, triggers or indexes. They depend on a type even if no column has it. names is namesType,
// namesRelation or constantNames.
func (d *Database) refsNaming(t *Table, oid OID, names func(string, OID) bool) (list []Ref) {
	uses := func(text string) bool { return names(text, oid) }
	for i := range t.Columns {
		c := &t.Columns[i]
		switch {
		case c.Default == nil:
		case !slices.Contains(c.Default.Sequences, oid) && !slices.ContainsFunc(c.Default.Pieces, uses):
		case c.Generated:
			list = append(list, TableRef(t.OID, int16(i+1)))
		default:
			list = append(list, DefaultRef(t.OID, c.Default.OID))
		}
	}

	for i := range t.Constraints {
		if c := &t.Constraints[i]; c.Kind == ConstraintCheck && uses(c.Check) {
			list = append(list, ConstraintRef(t.OID, c.OID))
		}
	}

	for i := range t.Triggers {
		if x := &t.Triggers[i]; x.Function == oid || uses(x.When) {
			list = append(list, TriggerRef(t.OID, x.OID))
		}
	}

	d.IndexesOf(t.OID, func(i *Index) bool {
		if uses(i.Predicate) || slices.ContainsFunc(i.Columns, func(c IndexColumn) bool { return uses(c.Expression) }) {
			list = append(list, TableRef(i.OID, 0))
		}
		return true
	})

	return list
}

// dependentExpressions returns the parts of tables and domains whose expressions use a function, relation or schema.
func (d *Database) dependentExpressions(oid OID, names func(string, OID) bool) (list []dependent) {
	tables := d.TablesUsing(oid)
	d.DefaultUsers(oid, func(t *Table) bool {
		tables = append(tables, t)
		return true
	})

	for _, t := range tables {
		for _, x := range d.refsNaming(t, oid, names) {
			list = append(list, dependent{Ref: x})
		}
	}

	return append(list, d.dependentDomains(oid, names)...)
}

// dependentDomains returns the domains and their constraints whose expressions use an object.
func (d *Database) dependentDomains(oid OID, names func(string, OID) bool) (list []dependent) {
	for _, t := range d.DomainsUsing(oid) {
		if names(t.Domain.Default, oid) {
			list = append(list, dependent{Class: ClassType, OID: t.OID})
			continue
		}

		for _, c := range t.Domain.Checks {
			if names(c.Check, oid) {
				list = append(list, dependent{Ref: ConstraintRef(t.OID, c.OID)})
			}
		}
	}

	return list
}

// eachConditionRelation calls yield for every relation in a check constraint or trigger condition of the table.
func (t *Table) eachConditionRelation(yield func(OID)) {
	for i := range t.Triggers {
		for _, oid := range RelationsNamed(t.Triggers[i].When) {
			yield(oid)
		}
	}

	for i := range t.Constraints {
		if t.Constraints[i].Kind == ConstraintCheck {
			for _, oid := range RelationsNamed(t.Constraints[i].Check) {
				yield(oid)
			}
		}
	}
}
