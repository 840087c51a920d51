package syscat

import (
	"slices"
	"strings"
	"sync"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// This file describes enums and domains.

// enumRow returns the template for an enum's row in pg_type. The caller sets the columns that differ between enums.
var enumRow = sync.OnceValue(func() []value {
	proc := func(oid uint32, name string) value { return pgtypes.NewReg(oid, name) }
	return changed(recordedTypes()["int4"], map[string]value{
		"typtype":        char('e'),
		"typcategory":    char('E'),
		"typispreferred": flag(false),
		"typinput":       proc(3506, "enum_in"),
		"typoutput":      proc(3507, "enum_out"),
		"typreceive":     proc(3532, "enum_recv"),
		"typsend":        proc(3533, "enum_send"),
	})
})

// changed returns a copy of a pg_type row with new values in some columns.
func changed(row []value, with map[string]value) []value {
	r, _ := builtin.FindRelation("", "pg_type")
	out := slices.Clone(row)
	for column, v := range with {
		out[r.ColumnAt(column)] = v
	}
	return out
}

// definedTypes returns the pg_type rows of an enum or domain and of its array type.
func definedTypes(env Env, t *engine.Type) [][]value {
	r, _ := builtin.FindRelation("", "pg_type")
	array := t.OID | engine.ArrayTypes
	own := map[string]value{
		"oid":          oid(t.OID),
		"typname":      text(t.Name),
		"typnamespace": oid(t.Schema),
		"typowner":     oid(t.Owner),
		"typarray":     oid(array),
		"typacl":       ACL(env.Catalog(), t.ACL),
	}

	row := enumRow()
	if t.Domain != nil {
		row = domainRow(env, t.Domain)
	}

	list := changed(recordedTypes()["_int4"], map[string]value{
		"oid":          oid(array),
		"typname":      text(pgtypes.ClipName("_" + t.Name)),
		"typnamespace": oid(t.Schema),
		"typowner":     oid(t.Owner),
		"typelem":      oid(t.OID),
		"typalign":     row[r.ColumnAt("typalign")],
		"typcollation": row[r.ColumnAt("typcollation")],
	})

	return [][]value{changed(row, own), list}
}

// domainRow returns the pg_type row of a domain. Like PostgreSQL's DefineDomain, it starts from the row of the base
// type.
func domainRow(env Env, d *engine.Domain) []value {
	row := enumRow()
	if !engine.IsDefinedType(d.Type) {
		row = typeByOID(pgtypes.OID(d.Type))
	} else if engine.DefinedType(d.Type) != d.Type {
		row = recordedTypes()["_int4"]
	}

	over := d.Over
	if over == engine.InvalidOID {
		over = d.Type
	}

	with := map[string]value{
		"typtype":        char('d'),
		"typispreferred": flag(false),
		"typinput":       pgtypes.NewReg(2597, "domain_in"),
		"typreceive":     pgtypes.NewReg(2598, "domain_recv"),
		"typmodin":       pgtypes.NewReg(0, ""),
		"typmodout":      pgtypes.NewReg(0, ""),
		"typsubscript":   pgtypes.NewReg(0, ""),
		"typelem":        oid(0),
		"typnotnull":     flag(d.NotNull),
		"typbasetype":    oid(over),
		"typtypmod":      num(int64(d.Typmod)),
		"typndims":       num(int64(d.Dims)),
	}

	if d.Collation != 0 {
		with["typcollation"] = oid(d.Collation)
	}
	if d.Default != "" {
		with["typdefaultbin"], with["typdefault"] = text(d.Default), text(withNames(env, d.Default))
	}

	return changed(row, with)
}

// withNames replaces the OIDs of types and sequences in an expression with their names. pg_type.typdefault needs this,
// because clients read it as plain text and not through pg_get_expr.
func withNames(env Env, expression string) string {
	expression = engine.ShowRelations(expression, func(oid engine.OID) string {
		r, ok := env.Database().RelationByOID(oid)
		if !ok {
			return engine.RelationText(oid)
		}

		in, name := r.Where()
		name = parser.QuoteIdent(name)
		if schema, ok := env.Database().SchemaByOID(in); ok && in != engine.PublicNamespace {
			name = parser.QuoteIdent(schema.Name) + "." + name
		}

		return "'" + strings.ReplaceAll(name, "'", "''") + "'::regclass"
	})

	if d, ok := env.(CheckDeparser); ok {
		expression = d.NameConstants(expression)
	}

	return pgtypes.ReplaceMarks(expression, func(oid pgtypes.OID) string {
		if m, ok := builtin.ExtensionMemberByOID(oid); ok {
			return m.Name
		}

		if f, ok := env.Database().FunctionByOID(engine.OID(oid)); ok {
			if schema, ok := env.Database().SchemaByOID(f.Schema); ok && f.Schema != engine.PublicNamespace {
				return parser.QuoteIdent(schema.Name) + "." + parser.QuoteIdent(f.Name)
			}
			return parser.QuoteIdent(f.Name)
		}

		t, ok := env.Database().TypeByOID(engine.OID(oid))
		if !ok {
			return "???"
		}

		schema, _ := env.Database().SchemaByOID(t.Schema)
		return schema.Name + "." + t.Name
	})
}

func typeByOID(typ pgtypes.OID) []value {
	t, ok := pgtypes.TypeByOID(typ)
	if !ok {
		return recordedTypes()["text"]
	}
	if t.Extension != "" {
		return extensionTypeRow(t)
	}

	return recordedTypes()[t.Name]
}

func allTypes(env Env) Rows {
	return someTypes(env, collect(env.Database().Tables), collect(env.Database().Types))
}

// definedTypeRows returns the rows of enums and domains in pg_type.
func definedTypeRows(env Env, types []*engine.Type) Rows {
	var rows [][]value
	return eachPart(types, func(*engine.Type) int { return 2 }, func(row []value, t *engine.Type, i int) bool {
		if i == 0 {
			rows = definedTypes(env, t)
		}
		copy(row, rows[i])
		return true
	})
}

func enumRows(t *engine.Type) [][]value {
	var rows [][]value
	for _, l := range t.Labels {
		rows = append(rows, []value{oid(l.OID), oid(t.OID), float(float64(l.Sort)), text(l.Name)})
	}
	return rows
}

// CheckDeparser is an optional interface of an Env.
type CheckDeparser interface {
	// ShowCheck returns a domain's CHECK expression as PostgreSQL shows it.
	ShowCheck(text string, domain *engine.Domain) string
	// NameConstants replaces the OIDs in the constants of a stored expression with names.
	NameConstants(text string) string
}

func domainConstraintRows(env Env, domains []*engine.Type) Rows {
	return each(flat(domains, func(t *engine.Type) [][]value { return domainConstraints(env, t) }), fillRow)
}

// domainConstraints returns a domain's rows in pg_constraint.
func domainConstraints(env Env, t *engine.Type) [][]value {
	if t.Domain == nil {
		return nil
	}

	r, _ := builtin.FindRelation("", "pg_constraint")
	var rows [][]value
	for _, c := range t.Domain.Checks {
		if d, ok := env.(CheckDeparser); ok { // pg_get_expr cannot do this, because it does not know the type of VALUE.
			c.Check = d.ShowCheck(c.Check, t.Domain)
		}
		row := make([]value, len(r.Columns))
		constraintRow(nil, row, &engine.Table{Schema: t.Schema}, &c)
		row[r.ColumnAt("contypid")], row[r.ColumnAt("conkey")], row[r.ColumnAt("connoinherit")] = oid(t.OID),
			null, flag(false)
		rows = append(rows, row)
	}

	return rows
}

// definedDependencies returns what an enum or domain depends on.
func definedDependencies(t *engine.Type) []dependency {
	list := []dependency{
		{class: typeCatalog, object: t.OID, refClass: namespaceCatalog, ref: t.Schema, kind: 'n'},
		{class: typeCatalog, object: t.OID | engine.ArrayTypes, refClass: typeCatalog, ref: t.OID, kind: 'i'},
	}
	if t.Domain == nil {
		return list
	}

	for _, typ := range []engine.OID{t.Domain.Type, t.Domain.Over} {
		if droppableType(typ) {
			list = append(list, dependency{
				class:    typeCatalog,
				object:   t.OID,
				refClass: typeCatalog,
				ref:      typ,
				kind:     'n',
			})
		}
	}

	for _, c := range t.Domain.Checks {
		list = append(list, dependency{
			class:    constraintCatalog,
			object:   c.OID,
			refClass: typeCatalog,
			ref:      t.OID,
			kind:     'a',
		})
		list = append(list, expressionDependencies(constraintCatalog, c.OID, c.Check)...)
	}

	return append(list, expressionDependencies(typeCatalog, t.OID, t.Domain.Default)...)
}

// typesDepend yields the wanted dependencies of the given enums and domains, and of all extensions.
func typesDepend(env Env, types []*engine.Type, want func(*dependency) bool) Rows {
	list := flat(types, definedDependencies)
	for x := range env.Database().Extensions {
		list = append(list, extensionDependencies(env.Database(), x)...)
	}
	list = slices.DeleteFunc(list, func(d dependency) bool { return !want(&d) })
	return each(list, dependRow)
}
