package engine

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// dependIndex lets DDL find the users of a type, role or constraint name without scanning a database. Like the other
// lookup indexes of a Database, it is not stored in snapshots.
type dependIndex struct {
	// users holds the pairs (type, function or role; table, index, type or function that refers to it), the pairs
	// (relation, domain or function whose default uses it), and the pairs (schema, function in it).
	users pairs
	// naming holds the pairs (object; table, index, domain or function that names it in a constant) that users and
	// Database.defaults lack. They are separate because a commit must not fail because of them.
	naming pairs
	// constraintNames counts the table constraints with each name. It is keyed by relationName(schema, name).
	constraintNames table[string, int]
}

func (x *dependIndex) fork() dependIndex {
	return dependIndex{users: x.users.fork(), naming: x.naming.fork(), constraintNames: tableFork(x.constraintNames)}
}

// update adds an object to the index if by is +1, and removes it if by is -1.
func (x *dependIndex) update(o Object, by int) {
	note := func(used OID) {
		if by > 0 {
			x.users.add(used, o.Key().OID)
		} else {
			x.users.remove(used, o.Key().OID)
		}
	}

	switch o := o.(type) {
	case *Table:
		o.eachType(note)
		for i := range o.Constraints {
			x.countConstraint(relationName(o.Schema, o.Constraints[i].Name), by)
		}
	case *Index:
		eachTypeIn(o.Predicate, note)
		for _, c := range o.Columns {
			eachTypeIn(c.Expression, note)
		}
	case *Type:
		if o.Domain != nil {
			o.Domain.eachUse(note)
		}
	case *Function:
		o.eachUse(note)
	default:
		return
	}

	for _, role := range rolesOf(o) {
		note(role)
	}

	for _, named := range namedInConstants(o) {
		if by > 0 {
			x.naming.add(named, o.Key().OID)
		} else {
			x.naming.remove(named, o.Key().OID)
		}
	}
}

// namedInConstants returns the objects that dependIndex.naming lists for an object.
func namedInConstants(o Object) []OID {
	var texts, indexed []string // The relations in indexed are listed elsewhere.
	switch o := o.(type) {
	case *Table:
		for i := range o.Columns {
			if d := o.Columns[i].Default; d != nil {
				texts = append(texts, d.Pieces...)
			}
		}
		for i := range o.Constraints {
			indexed = append(indexed, o.Constraints[i].Check)
		}
		for i := range o.Triggers {
			indexed = append(indexed, o.Triggers[i].When)
		}
	case *Index:
		texts = append(texts, o.Predicate)
		for _, c := range o.Columns {
			texts = append(texts, c.Expression)
		}
	case *Type:
		if o.Domain != nil {
			indexed = append(indexed, o.Domain.Default)
			for i := range o.Domain.Checks {
				texts = append(texts, o.Domain.Checks[i].Check)
			}
		}
	case *Function:
		for i := range o.Params {
			indexed = append(indexed, o.Params[i].Default)
		}
	}

	list := RelationsNamed(texts...)
	for _, r := range ConstantUses(append(indexed, texts...)...) {
		list = append(list, r.OID)
	}

	return list
}

// usersOf returns the objects that use a type, a function or a relation, in OID order.
func (x *dependIndex) usersOf(oid OID) (list []OID) {
	add := func(user OID) bool {
		list = append(list, user)
		return true
	}

	x.users.eachSecond(oid, add)
	x.naming.eachSecond(oid, add)
	slices.Sort(list)
	return slices.Compact(list)
}

// countConstraint changes the number of constraints that have the given key in constraintNames.
func (x *dependIndex) countConstraint(key string, by int) {
	count, _ := tableGet(x.constraintNames, key)
	count += by
	if count == 0 {
		tableDelete(&x.constraintNames, key)
	} else {
		tablePut(&x.constraintNames, key, count)
	}
}

// eachType calls visit for the types and functions in a table's definition that can be dropped.
func (t *Table) eachType(visit func(OID)) {
	for i := range t.Columns {
		c := &t.Columns[i]
		eachDroppable(visit, c.Type, c.Domain)
		if c.Default != nil {
			for _, text := range c.Default.Pieces {
				eachTypeIn(text, visit)
			}
		}
	}

	for i := range t.Constraints {
		eachTypeIn(t.Constraints[i].Check, visit)
	}

	for i := range t.Triggers {
		visit(t.Triggers[i].Function)
		eachTypeIn(t.Triggers[i].When, visit)
	}
}

// eachUse calls visit for the types that a domain uses and that can be dropped, and for the relations in its default.
func (d *Domain) eachUse(visit func(OID)) {
	eachDroppable(visit, d.Type, d.Over)
	eachTypeIn(d.Default, visit)
	for i := range d.Checks {
		eachTypeIn(d.Checks[i].Check, visit)
	}

	for _, sequence := range RelationsNamed(d.Default) {
		visit(sequence)
	}
}

// eachDroppable calls visit for the types that are not built in. For an array type, it passes the element type.
func eachDroppable(visit func(OID), types ...OID) {
	for _, typ := range types {
		if IsDefinedType(typ) || IsExtensionType(typ) {
			visit(typ &^ ArrayTypes)
		}
	}
}

// eachTypeIn calls visit for each type or function that has a mark in a stored expression.
func eachTypeIn(text string, visit func(OID)) {
	if !strings.Contains(text, "\x03") {
		return
	}

	for part := range strings.SplitSeq(text, "\x03") {
		if oid, err := strconv.ParseUint(part, 10, 32); err == nil {
			visit(OID(oid))
		}
	}
}

// HasConstraint reports whether a table in the schema has a constraint with the given name.
func (d *Database) HasConstraint(schema OID, name string) bool {
	_, ok := tableGet(d.depends.constraintNames, relationName(schema, name))
	return ok
}

// TablesUsing returns the tables and views that use one of the types in a column, an expression or an index. The
// result is in OID order.
func (d *Database) TablesUsing(types ...OID) (list []*Table) {
	for _, typ := range types {
		for _, user := range d.depends.usersOf(typ) {
			if i, ok := denseGet(d.indexes, user); ok {
				user = i.Table
			}
			if t, ok := denseGet(d.tables, user); ok {
				list = append(list, t)
			}
		}
	}

	slices.SortFunc(list, func(a, b *Table) int { return cmp.Compare(a.OID, b.OID) })
	return slices.Compact(list)
}

// DomainsUsing returns the domains that use a type or a relation directly, in OID order.
func (d *Database) DomainsUsing(oid OID) (list []*Type) {
	for _, user := range d.depends.usersOf(oid) {
		if t, ok := denseGet(d.types, user); ok && t.Domain != nil {
			list = append(list, t)
		}
	}

	return list
}

// ObjectsOf returns the objects that a role owns, or in whose ACLs it appears. The role must not be built in.
func (d *Database) ObjectsOf(role OID) (list []Object) {
	missing := d.Mentions(role) // the references to the role that have not been found yet
	add := func(o Object) (more bool) {
		mentionsRole := false
		for _, r := range rolesOf(o) {
			if r == role {
				mentionsRole = true
				missing--
			}
		}

		if mentionsRole {
			list = append(list, o)
		}

		return missing > 0
	}

	d.depends.users.eachSecond(role, func(user OID) bool {
		if t, ok := denseGet(d.tables, user); ok {
			add(t)
		} else if t, ok := denseGet(d.types, user); ok {
			add(t)
		} else if f, ok := denseGet(d.functions, user); ok {
			add(f)
		}
		return true
	})

	// The other kinds have no index, which keeps sequences small. The scans stop at the last reference.
	d.Schemas(func(o *Schema) bool { return add(o) })
	d.DefaultACLs(func(o *DefaultACL) bool { return add(o) })
	d.Sequences(func(o *Sequence) bool { return add(o) })
	return list
}
