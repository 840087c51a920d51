package engine

import (
	"cmp"
	"slices"
)

// Ref identifies a node in the dependency graph: a catalog object, a table column (ClassRelation with the column
// number in Sub), a constraint, a trigger or a column default.
type Ref struct {
	Class Class
	OID   OID
	Sub   int32
	Table OID // for a constraint, trigger or default, the table or domain that it belongs to
}

// TableRef returns the Ref of a relation or, if column > 0, of that column.
func TableRef(table OID, column int16) Ref {
	return Ref{Class: ClassRelation, OID: table, Sub: int32(column)}
}

// ConstraintRef returns the Ref of a table constraint.
func ConstraintRef(table, constraint OID) Ref {
	return Ref{Class: ClassConstraint, OID: constraint, Table: table}
}

// DefaultRef returns the Ref of a column default.
func DefaultRef(table, attrdef OID) Ref { return Ref{Class: ClassDefault, OID: attrdef, Table: table} }

// Dropped describes one object that a DROP statement removes.
type Dropped struct {
	Ref
	// Because is the reason for a cascaded drop: it identifies the dropped object that this object depends on. It
	// is zero if the DROP statement names this object directly.
	Because Ref
	// Silent is set if dropping the object needs no CASCADE and causes no notice. That applies to the objects that
	// the statement names, and to the parts of a dropped object.
	Silent bool
	// seen is the record that holds the object, as the plan saw it. It is nil for an object that is not stored.
	seen Object
}

// key returns the key of the record that holds the object.
func (r Ref) key() Key {
	switch {
	case r.Class == ClassExtension:
		return extensionKey(r.OID)
	case IsDefinedType(r.Table):
		return Key{Class: ClassType, OID: r.Table}
	case r.Table != 0:
		return RelationKey(r.Table)
	}

	return Key{Class: r.Class, OID: r.OID}
}

// Required reports that one object (Part) cannot be dropped on its own because another object (Owner) requires it.
// An example is the index of a primary key constraint.
type Required struct{ Part, Owner Ref }

// dependent is an object that depends on another object.
type dependent struct {
	Ref
	silent bool // the dependency is automatic or internal, in PostgreSQL's terms
	via    OID  // offset to the array type if the object uses an array of the dropped type, or 0 otherwise
}

// counterOID returns r.OID without the high bits that mark a type as an enum, domain or array. The remaining number
// comes from the cluster's OID counter, so sorting by it orders objects by creation time.
func (r Ref) counterOID() OID {
	if r.Class == ClassType {
		return r.OID & typeNumbers
	}
	return r.OID
}

// appendIfUses appends the object x to list if the declared type of x is the type r or an array of that type.
func appendIfUses(list []dependent, r Ref, x Ref, declared OID) []dependent {
	if declared&^ArrayTypes != r.OID {
		return list
	}
	return append(list, dependent{Ref: x, via: declared & ArrayTypes})
}

// DropPlan returns all objects that a DROP statement must remove. The argument lists the objects that the statement
// names. The result is in the order in which PostgreSQL reports the objects (see its findDependentObjects).
//
// Some objects, such as the index of a primary key, can be dropped only together with their owner. If the statement
// would drop such an object alone, DropPlan returns a *Required instead of a plan.
func (d *Database) DropPlan(roots []Ref) ([]Dropped, *Required) {
	p := &dropPlan{d: d, seen: map[Ref]int{}, named: make(map[Ref]bool, len(roots))}
	for _, r := range roots {
		p.named[r] = true
	}

	for _, r := range roots {
		owner, ok := d.ownerOf(r)
		if ok && !p.isRoot(owner) {
			return nil, &Required{Part: r, Owner: owner}
		}
		p.visit(dependent{Ref: r, silent: true}, Ref{})
	}

	for i, x := range p.list {
		p.list[i].seen = (&draft{d: d}).get(x.key())
		if _, whole := p.seen[TableRef(x.OID, 0)]; whole && x.Sub != 0 {
			p.list[i].Silent = true // no separate notice for a column whose whole table is being dropped
		}
	}

	slices.Reverse(p.list)
	return p.list, nil
}

type dropPlan struct {
	d     *Database
	named map[Ref]bool // objects named in the statement (the roots)
	seen  map[Ref]int  // each object's 1-based position in the field list, or 0 while the object is being visited
	list  []Dropped    // result so far; each object comes after all objects that depend on it
}

// isRoot reports whether the DROP statement names the object r or, if r is a column, its table.
func (p *dropPlan) isRoot(r Ref) bool {
	return p.named[r] || p.named[Ref{Class: r.Class, OID: r.OID}]
}

func (p *dropPlan) visit(x dependent, because Ref) {
	if at, ok := p.seen[x.Ref]; ok {
		if at > 0 && x.silent {
			p.list[at-1].Silent = true
		}
		return
	}

	p.seen[x.Ref] = 0
	children := slices.Concat(p.d.dependents(x.Ref), p.d.dependentViews(x.Ref), p.d.dependentFunctions(x.Ref))

	// Visit the newest dependent objects first, as PostgreSQL does when it deletes them. PostgreSQL's messages list
	// them in the opposite order.
	slices.SortStableFunc(children, func(a, b dependent) int {
		// PostgreSQL assigns the array type's OID first
		return cmp.Or(cmp.Compare(a.via, b.via), cmp.Compare(b.counterOID(), a.counterOID()))
	})

	for _, c := range children {
		because := x.Ref
		because.OID |= c.via
		p.visit(c, because)
	}

	p.list = append(p.list, Dropped{Ref: x.Ref, Because: because, Silent: x.silent || p.named[x.Ref]})
	p.seen[x.Ref] = len(p.list)
}

// AllExist reports whether the schemas, types, functions and relations among refs still exist.
func (d *Database) AllExist(refs []Ref) bool {
	return !slices.ContainsFunc(refs, func(r Ref) bool {
		ok := true
		switch r.Class {
		case ClassSchema:
			_, ok = d.SchemaByOID(r.OID)
		case ClassType:
			_, ok = d.TypeByOID(r.OID)
		case ClassFunction:
			_, ok = d.FunctionByOID(r.OID)
		case ClassRelation:
			_, ok = d.RelationByOID(r.OID)
		}

		return !ok
	})
}

// ownerOf returns the object that r is an internal part of. An internal part can be dropped only together with its
// owner. An identity sequence is part of its column, and a constraint's index is part of the constraint. For all
// other objects, ownerOf returns false.
func (d *Database) ownerOf(r Ref) (Ref, bool) {
	if r.Class != ClassRelation || r.Sub != 0 {
		return Ref{}, false
	}
	if s, ok := d.SequenceByOID(r.OID); ok && s.OwnedBy.Identity {
		return TableRef(s.OwnedBy.Table, s.OwnedBy.Column), true
	}

	if i, ok := d.IndexByOID(r.OID); ok {
		t, _ := d.TableByOID(i.Table)
		if c := t.ConstraintOf(i.OID); c != nil {
			return ConstraintRef(t.OID, c.OID), true
		}
	}

	return Ref{}, false
}

// ConstraintOf returns the primary key or unique constraint that index implements, or nil if there is none.
func (t *Table) ConstraintOf(index OID) *Constraint {
	for i := range t.Constraints {
		if c := &t.Constraints[i]; c.Index == index && c.Kind != ConstraintForeign {
			return c
		}
	}
	return nil
}

// dependents returns the objects, other than views and functions, that depend directly on r.
func (d *Database) dependents(r Ref) (list []dependent) {
	add := func(x Ref, silent bool) { list = append(list, dependent{Ref: x, silent: silent}) }
	switch r.Class {
	case ClassSchema:
		d.RelationsIn(r.OID, func(x Relation) bool {
			add(TableRef(x.Key().OID, 0), false)
			return true
		})

		d.TypesIn(r.OID, func(t *Type) bool {
			add(Ref{Class: ClassType, OID: t.OID}, false)
			return true
		})

		d.Extensions(func(x *Extension) bool {
			if x.Schema == r.OID {
				add(Ref{Class: ClassExtension, OID: x.OID}, false)
			}
			return true
		})

		list = append(list, d.dependentExpressions(r.OID, constantNames)...)

	case ClassExtension:
		if x, ok := d.ExtensionByOID(r.OID); ok && d.ExtensionType(x.Name) != InvalidOID {
			add(Ref{Class: ClassType, OID: d.ExtensionType(x.Name)}, true)
		}

	case ClassType:
		return d.dependentsOfType(r)

	case ClassFunction:
		return d.dependentExpressions(r.OID, namesType)

	case ClassConstraint:
		if t, ok := d.TableByOID(r.Table); ok {
			if c := t.ConstraintByOID(r.OID); c != nil && c.Kind != ConstraintForeign && c.Index != 0 {
				add(TableRef(c.Index, 0), true)
			}
		}

	case ClassRelation:
		if r.Sub == 0 {
			list = d.dependentExpressions(r.OID, namesRelation)
		}
		if t, ok := d.TableByOID(r.OID); ok {
			return append(list, d.dependentsOfTable(t, int16(r.Sub))...)
		}

		if i, ok := d.IndexByOID(r.OID); ok {
			d.Referencing(i.Table, func(t *Table) bool {
				for k := range t.Constraints {
					if c := &t.Constraints[k]; c.Kind == ConstraintForeign && c.Index == i.OID {
						add(ConstraintRef(t.OID, c.OID), false)
					}
				}
				return true
			})
		}
	}

	return list
}

// dependentsOfType returns the domains, columns and expressions that use a type, and the constraints of a domain that
// can also be dropped with another object.
func (d *Database) dependentsOfType(r Ref) (list []dependent) {
	if t, ok := d.TypeByOID(r.OID); ok && t.OID == r.OID && t.Domain != nil {
		for _, c := range t.Domain.Checks {
			if FunctionsIn(c.Check) != nil || RelationsNamed(c.Check) != nil || ConstantUses(c.Check) != nil {
				list = append(list, dependent{Ref: ConstraintRef(t.OID, c.OID), silent: true})
			}
		}
	}

	for _, t := range d.DomainsUsing(r.OID) {
		list = appendIfUses(list, r, Ref{Class: ClassType, OID: t.OID}, cmp.Or(t.Domain.Over, t.Domain.Type))
	}

	list = append(list, d.dependentDomains(r.OID, constantNames)...)

	for _, t := range d.TablesUsing(r.OID) {
		first := len(list)
		for i := range t.Columns {
			// Skip the columns of views. A view that uses the type is dropped as a whole, because the view itself
			// records a dependency on the type.
			if c := &t.Columns[i]; !c.Dropped && t.View == nil {
				list = appendIfUses(list, r, TableRef(t.OID, int16(i+1)), cmp.Or(c.Domain, c.Type))
			}
		}

		for _, x := range d.refsNaming(t, r.OID, namesType) {
			if !slices.ContainsFunc(list[first:], func(known dependent) bool { return known.Ref == x }) {
				list = append(list, dependent{Ref: x})
			}
		}
	}

	return list
}

// dependentsOfTable returns the objects that depend on a table or, if column > 0, on that column.
func (d *Database) dependentsOfTable(t *Table, column int16) (list []dependent) {
	add := func(x Ref, silent bool) { list = append(list, dependent{Ref: x, silent: silent}) }
	of := func(numbers ...int16) bool { return column == 0 || slices.Contains(numbers, column) }
	d.OwnedSequences(t.OID, func(s *Sequence) bool {
		if of(s.OwnedBy.Column) {
			add(TableRef(s.OID, 0), true)
		}
		return true
	})

	d.IndexesOf(t.OID, func(i *Index) bool {
		if of(i.numbers()...) && t.ConstraintOf(i.OID) == nil {
			add(TableRef(i.OID, 0), true)
		}
		return true
	})

	for k := range t.Constraints {
		if c := &t.Constraints[k]; of(c.Columns...) {
			add(ConstraintRef(t.OID, c.OID), true)
		}
	}

	for k := range t.Columns {
		c := &t.Columns[k]
		if c.Default != nil && !c.Generated && of(int16(k+1)) {
			add(DefaultRef(t.OID, c.Default.OID), true)
		}
		if column != 0 && slices.Contains(c.From, column) {
			add(TableRef(t.OID, int16(k+1)), false)
		}
	}

	for k := range t.Triggers {
		if x := &t.Triggers[k]; column == 0 || x.UsesColumn(column) {
			add(TriggerRef(t.OID, x.OID), column == 0)
		}
	}

	if column == 0 && (d.rowTypeUsed(t.OID) || d.depends.naming.hasFirst(RowType(t.OID))) {
		add(Ref{Class: ClassType, OID: RowType(t.OID)}, true)
	}

	d.Referencing(t.OID, func(other *Table) bool {
		for k := range other.Constraints {
			c := &other.Constraints[k]
			if c.References == t.OID && of(c.ReferencedColumns...) && other.OID != t.OID {
				add(ConstraintRef(other.OID, c.OID), false)
			}
		}
		return true
	})

	return list
}

// numbers returns the numbers of all columns that an index uses.
func (i *Index) numbers() []int16 {
	list := slices.Clone(i.Include)
	for _, c := range i.Columns {
		list = append(list, c.Number)
	}
	return list
}

// DropAll executes a plan returned by DropPlan. It drops whole objects, and removes columns, constraints,
// triggers and defaults from the remaining tables. Like Put, it fails if one of them has changed since the
// plan was made.
func (t *Tx) DropAll(plan []Dropped) error {
	gone := map[Ref]bool{}
	var touched []OID
	seen := map[OID]bool{}
	for _, x := range plan {
		if x.seen != nil && !t.isCurrent(x.seen) {
			return t.errOutdatedCopy(x.seen.Key())
		}

		gone[x.Ref] = true
		table := x.Table
		if x.Sub != 0 {
			table = x.OID
		}
		if table != 0 && !seen[table] {
			seen[table] = true
			touched = append(touched, table)
		}
	}

	var changed []*Table
	for _, oid := range touched {
		table, ok := t.Database().TableByOID(oid)
		if !ok || gone[TableRef(oid, 0)] {
			continue
		}
		if next, different := table.without(gone); different {
			changed = append(changed, next)
		}
	}

	for _, table := range changed {
		if err := t.Put(table); err != nil {
			return err
		}
	}

	for _, x := range plan {
		var err error
		switch {
		case IsDefinedType(x.Table) && !gone[Ref{Class: ClassType, OID: x.Table}]:
			err = t.dropDomainCheck(x.Ref)
		case x.Class == ClassExtension:
			err = t.SetComment(&Comment{Class: ClassExtension, OID: x.OID})
		}

		if err == nil && x.seen != nil && x.Table == 0 && x.Sub == 0 {
			err = t.Drop(x.seen)
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// isCurrent reports whether the transaction still sees the version of an object that o has.
func (t *Tx) isCurrent(o Object) bool {
	now := t.Get(o.Key())
	return now != nil && now.version() == o.version()
}

// without returns a copy of the table from which the given columns, constraints, triggers and defaults have been
// removed. The second result reports whether anything was removed.
func (t *Table) without(gone map[Ref]bool) (next *Table, different bool) {
	next = t.Clone()
	for i := range next.Columns {
		c := &next.Columns[i]
		if c.Default != nil && gone[DefaultRef(t.OID, c.Default.OID)] {
			c.Default = nil
			different = true
		}
		if gone[TableRef(t.OID, int16(i+1))] {
			*c = DroppedColumn(i + 1)
			different = true
		}
	}

	n := len(next.Constraints)
	next.Constraints = slices.DeleteFunc(next.Constraints, func(c Constraint) bool {
		return gone[ConstraintRef(t.OID, c.OID)]
	})
	next.Triggers = slices.DeleteFunc(next.Triggers, func(x Trigger) bool { return gone[TriggerRef(t.OID, x.OID)] })
	return next, different || len(next.Constraints) != n || len(next.Triggers) != len(t.Triggers)
}
