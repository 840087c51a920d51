package syscat

import (
	"cmp"
	"slices"

	"seqd/engine"
	"seqd/server/sql/keyext"
)

// dependency is a row of pg_depend.
type dependency struct {
	class, object engine.OID
	column        int16
	refClass, ref engine.OID
	refColumn     int16
	kind          byte // n normal, a auto, i internal
}

func dependRow(row []value, d dependency) {
	copy(row, []value{
		oid(d.class), oid(d.object), num(int64(d.column)), oid(d.refClass), oid(d.ref),
		num(int64(d.refColumn)), char(d.kind),
	})
}

// dependencies returns what a relation and its parts depend on.
func dependencies(env Env, r engine.Relation) []dependency {
	switch r := r.(type) {
	case *engine.Sequence:
		list := []dependency{inSchema(r.OID, r.Schema)}
		if o := r.OwnedBy; o.Table != 0 {
			kind := byte('a')
			if o.Identity {
				kind = 'i'
			}
			list = append(list, dependency{
				class:     classCatalog,
				object:    r.OID,
				refClass:  classCatalog,
				ref:       o.Table,
				refColumn: o.Column,
				kind:      kind,
			})
		}

		return list

	case *engine.Table:
		return slices.Concat(tableDependencies(r), ruleDependencies(r), userTriggerDependencies(r))

	case *engine.Index:
		return indexDependencies(env, r)
	}

	return nil
}

func inSchema(relation, schema engine.OID) dependency {
	return dependency{class: classCatalog, object: relation, refClass: namespaceCatalog, ref: schema, kind: 'n'}
}

func tableDependencies(t *engine.Table) []dependency {
	list := append([]dependency{inSchema(t.OID, t.Schema)}, typeDependencies(t)...)
	for i := range t.Columns {
		if typ := max(t.Columns[i].Type, t.Columns[i].Domain); droppableType(typ) && !t.Columns[i].Dropped {
			list = append(list, dependency{
				class:    classCatalog,
				object:   t.OID,
				column:   int16(i + 1),
				refClass: typeCatalog,
				ref:      typ,
				kind:     'n',
			})
		}

		d := t.Columns[i].Default
		if d == nil {
			continue
		}

		on := dependency{
			class:     attrdefCatalog,
			object:    d.OID,
			refClass:  classCatalog,
			ref:       t.OID,
			refColumn: int16(i + 1),
			kind:      'a',
		}
		if t.Columns[i].Generated {
			on.kind = 'i'
		}

		list = append(append(list, on), expressionDependencies(attrdefCatalog, d.OID, d.Text(engine.RelationText))...)
		for _, n := range t.Columns[i].From {
			on.refColumn = n
			on.kind = 'n'
			list = append(list, on)
		}
	}

	for i := range t.Constraints {
		c := &t.Constraints[i]
		part := dependency{class: constraintCatalog, object: c.OID, refClass: classCatalog}
		for _, n := range c.Columns {
			d := part
			d.ref = t.OID
			d.refColumn = n
			d.kind = 'a'
			list = append(list, d)
			if c.Kind == engine.ConstraintCheck { // A check has a second dependency, for its expression.
				d.kind = 'n'
				list = append(list, d)
			}
		}

		list = append(list, expressionDependencies(constraintCatalog, c.OID, c.Check)...)
		if c.Kind != engine.ConstraintForeign {
			continue
		}

		for _, n := range c.ReferencedColumns {
			d := part
			d.ref = c.References
			d.refColumn = n
			d.kind = 'n'
			list = append(list, d)
		}

		part.ref = c.Index
		part.kind = 'n'
		list = append(list, part)
	}

	return list
}

// indexDependencies returns what an index depends on: its constraint, or else its columns.
func indexDependencies(env Env, ix *engine.Index) []dependency {
	t, ok := env.Database().TableByOID(ix.Table)
	if !ok {
		return nil
	}

	for i := range t.Constraints {
		if c := &t.Constraints[i]; c.Index == ix.OID && c.Kind != engine.ConstraintForeign {
			return []dependency{{
				class:    classCatalog,
				object:   ix.OID,
				refClass: constraintCatalog,
				ref:      c.OID,
				kind:     'i',
			}}
		}
	}

	var list []dependency
	texts := []string{ix.Predicate}
	for _, c := range ix.Columns {
		texts = append(texts, c.Expression)
		list = append(list, dependency{
			class:     classCatalog,
			object:    ix.OID,
			refClass:  classCatalog,
			ref:       ix.Table,
			refColumn: c.Number,
			kind:      'a',
		})
	}

	return append(list, expressionDependencies(classCatalog, ix.OID, texts...)...)
}

func dependRows(env Env) Rows {
	all := func(*dependency) bool { return true }
	return withFunctions(depends(env, relations(env), collect(env.Database().Types), all),
		collect(env.Database().Functions), all)
}

// depends yields the wanted dependencies of the given relations and types, and of all extensions.
func depends(env Env, list []engine.Relation, types []*engine.Type, want func(*dependency) bool) Rows {
	return chain(dependsWhere(env, list, want), func() Rows { return typesDepend(env, types, want) })
}

// dependsOf returns the dependencies of one object.
func dependsOf(env Env, key value) Rows {
	db := env.Database()
	object := keyOID(key)
	own := func(d *dependency) bool { return d.object == object }
	if f, ok := db.FunctionByOID(object); ok {
		return each(functionDependencies(f), dependRow)
	}

	if r, ok := db.RelationByOID(object); ok {
		if t, _ := r.(*engine.Table); keyext.TableOf(db, t) != "" {
			return depends(env, []engine.Relation{r}, nil, own)
		}
		return dependsWhere(env, []engine.Relation{r}, own)
	}

	list := found(db.RelationByOID(typedTable(object)))
	types := found(db.TypeByOID(object))
	if !droppableType(object) { // A constraint, default or rule belongs to the object that contains it.
		for t := range db.TablesNaming(object) {
			list = append(list, t)
		}
		types = append(types, collect(db.DomainsNaming(object))...)
	}

	return depends(env, list, types, own)
}

// dependants returns the dependencies on one object.
func dependants(env Env, key value) Rows {
	db := env.Database()
	ref := keyOID(key)
	var list []engine.Relation
	seen := map[engine.Relation]bool{}

	add := func(r engine.Relation) bool {
		if !seen[r] {
			seen[r] = true
			list = append(list, r)
		}
		return true
	}

	addTable := func(t *engine.Table) bool { return add(t) }
	addIndex := func(i *engine.Index) bool { return add(i) }
	types := append(found(db.TypeByOID(ref)), collect(db.DomainsNaming(ref))...)

	if _, ok := db.SchemaByOID(ref); ok {
		db.RelationsIn(ref, add)
		types = collect(func(yield func(*engine.Type) bool) { db.TypesIn(ref, yield) })
	} else if t, ok := db.RelationByOID(typedTable(ref)); ok {
		add(t)
	} else if ix, ok := db.IndexByOID(ref); ok {
		db.Referencing(ix.Table, addTable)
		db.DefaultUsers(ref, addTable)
	} else if r, ok := db.RelationByOID(ref); ok {
		add(r) // The defaults and constraints of a table depend on it.
		db.OwnedSequences(ref, func(s *engine.Sequence) bool { return add(s) })
		db.IndexesOf(ref, addIndex)
		db.DefaultUsers(ref, addTable)
		db.Referencing(ref, addTable)
	}

	for _, t := range db.TablesUsing(ref) {
		add(t)
		db.IndexesOf(t.OID, addIndex)
	}

	types = append(types, db.DomainsUsing(ref)...)
	slices.SortFunc(types, func(a, b *engine.Type) int { return cmp.Compare(a.OID, b.OID) })
	types = slices.Compact(types)

	for t := range db.TablesNaming(ref) {
		add(t)
		if t.ConstraintByOID(ref) != nil {
			db.IndexesOf(t.OID, addIndex)
		}
	}

	db.ViewsOn(ref, addTable)
	want := func(d *dependency) bool { return d.ref == ref }
	return withFunctions(depends(env, list, types, want), functionsOn(db, ref), want)
}

func dependsWhere(env Env, list []engine.Relation, want func(*dependency) bool) Rows {
	var of []dependency
	return func(row []value) bool {
		for {
			for len(of) > 0 {
				d := of[0]
				of = of[1:]
				if want(&d) {
					dependRow(row, d)
					return true
				}
			}

			if len(list) == 0 {
				return false
			}

			of = dependencies(env, list[0])
			list = list[1:]
		}
	}
}
