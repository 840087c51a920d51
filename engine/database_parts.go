package engine

import "hash/fnv"

// TableCount returns the number of tables and views.
func (d *Database) TableCount() int { return denseLen(d.tables) }

// IndexCount returns the number of indexes.
func (d *Database) IndexCount() int { return denseLen(d.indexes) }

// TypeCount returns the number of enums and domains.
func (d *Database) TypeCount() int { return denseLen(d.types) }

// SchemaCount returns the number of schemas.
func (d *Database) SchemaCount() int { return denseLen(d.schemas) }

// TablesNaming yields the tables and views whose definitions contain an OID, in OID order. The OID is that of a
// constraint, a trigger, a column default, a view's rule, or a column type that can be dropped.
func (d *Database) TablesNaming(oid OID) func(yield func(*Table) bool) {
	return func(yield func(*Table) bool) {
		d.named.eachSecond(oid, func(table OID) bool {
			t, ok := denseGet(d.tables, table)
			return !ok || yield(t)
		})
	}
}

// DomainsNaming yields the domains whose definitions contain an OID, in OID order. The OID is that of a constraint,
// a base type that can be dropped, or a sequence in the default.
func (d *Database) DomainsNaming(oid OID) func(yield func(*Type) bool) {
	return func(yield func(*Type) bool) {
		d.named.eachSecond(oid, func(domain OID) bool {
			t, ok := denseGet(d.types, domain)
			return !ok || yield(t)
		})
	}
}

// ConstraintNameKey returns the number under which TablesNaming and DomainsNaming find the constraints that have a
// name. It is a hash, so the caller must compare the names.
func ConstraintNameKey(name string) OID {
	h := fnv.New32a()
	_, _ = h.Write([]byte(name))
	return OID(h.Sum32() | 1<<31)
}

// eachNamed calls visit with the pairs that an object contributes to Database.named.
func eachNamed(o Object, visit func(named, by OID)) {
	visitType := func(typ, by OID) {
		if IsDefinedType(typ) || IsExtensionType(typ) {
			visit(typ, by)
		}
	}
	switch o := o.(type) {
	case *Table:
		for i := range o.Columns {
			c := &o.Columns[i]
			visitType(max(c.Type, c.Domain), o.OID)
			if c.Default != nil {
				visit(c.Default.OID, o.OID)
			}
		}

		for i := range o.Constraints {
			visit(o.Constraints[i].OID, o.OID)
			visit(ConstraintNameKey(o.Constraints[i].Name), o.OID)
		}

		for i := range o.Triggers {
			visit(o.Triggers[i].OID, o.OID)
		}

		if o.View != nil {
			visit(o.View.Rule, o.OID)
		}

	case *Function:
		visit(functionNameKey(o.Schema, o.Name), o.OID)
		visit(functionNameKey(InvalidOID, o.Name), o.OID)

	case *Type:
		if o.Domain == nil {
			return
		}

		visitType(o.Domain.Type, o.OID)
		visitType(o.Domain.Over, o.OID)
		for _, seq := range RelationsNamed(o.Domain.Default) {
			visit(seq, o.OID)
		}

		for i := range o.Domain.Checks {
			visit(o.Domain.Checks[i].OID, o.OID)
			visit(ConstraintNameKey(o.Domain.Checks[i].Name), o.OID)
		}
	}
}
