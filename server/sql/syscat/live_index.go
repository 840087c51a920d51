package syscat

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// The OIDs of pg_opclass and pg_opfamily.
const (
	opClassCatalog  = 2616
	opFamilyCatalog = 2753
)

// Key describes the values that an index computes for one of its keys.
type Key struct {
	Name      string
	Type      pgtypes.OID
	Domain    pgtypes.OID // 0 unless the key is a column that was declared with a domain.
	Typmod    int32
	Collation engine.OID // 0 for the collation of the type.
}

// KeyAnalyzer is an Env that can describe the expressions in indexes. With any other Env, they have the type text.
type KeyAnalyzer interface {
	// AnalyzeKey describes a stored expression over a table's columns, and reports whether it could.
	AnalyzeKey(t *engine.Table, expression string) (Key, bool)
}

// KeyOf describes a key of an index on t.
func KeyOf(env Env, t *engine.Table, c *engine.IndexColumn) Key {
	k := Key{Name: "expr", Type: pgtypes.Text, Typmod: -1}
	if column := t.ColumnAt(c.Number); column != nil {
		k = Key{
			column.Name,
			pgtypes.OID(column.Type),
			pgtypes.OID(column.Domain),
			column.Typmod,
			ColumnCollation(env.Database(), column),
		}
	} else if a, ok := env.(KeyAnalyzer); ok {
		if analyzed, ok := a.AnalyzeKey(t, c.Expression); ok {
			k = analyzed
		}
	}

	if c.Collation != "" {
		k.Collation = engine.OID(CollationNamed(c.Collation))
	}

	return k
}

// OpClassOf returns the operator class of an index key of the given type. Its OID is 0 if there is none.
func OpClassOf(ix *engine.Index, c *engine.IndexColumn, typ pgtypes.OID) builtin.OpClass {
	name, _, _ := strings.Cut(c.OpClass, " (")
	if name == "" {
		return builtin.DefaultOpClass(indexMethod(ix), typ)
	}

	class, _ := builtin.FindOpClass(indexMethod(ix), pgtypes.ReplaceMarks(name, func(oid pgtypes.OID) string {
		m, _ := builtin.ExtensionMemberByOID(oid)
		return m.Name
	}))

	return class
}

// opClassOptions returns pg_attribute.attoptions for an index key.
func opClassOptions(c *engine.IndexColumn) value {
	_, list, ok := strings.Cut(strings.TrimSuffix(c.OpClass, ")"), " (")
	if !ok {
		return null
	}

	var options []value
	for option := range strings.SplitSeq(list, ", ") {
		options = append(options, text(strings.ReplaceAll(option, "'", "")))
	}

	return pgtypes.List(pgtypes.Text, options)
}

// indexColumns appends the columns of an index to list, which must be empty (ConstructTupleDescriptor).
func indexColumns(list []attribute, env Env, ix *engine.Index) []attribute {
	t, ok := env.Database().TableByOID(ix.Table)
	if !ok {
		return nil
	}

	columns := slices.Clone(ix.Columns)
	for _, n := range ix.Include {
		columns = append(columns, engine.IndexColumn{Number: n})
	}

	for i := range columns {
		c := &columns[i]
		k := KeyOf(env, t, c)
		a := attribute{
			relation: ix.OID,
			num:      int16(i + 1),
			target:   -1,
			name:     k.Name,
			typ:      k.Type,
			domain:   k.Domain,
			typmod:   k.Typmod,
			options:  opClassOptions(c),
			ofIndex:  true,
		}
		for n := 1; slices.ContainsFunc(list, func(other attribute) bool { return other.name == a.name }); n++ {
			a.name = k.Name + strconv.Itoa(n)
		}

		if column := t.ColumnAt(c.Number); column != nil {
			a.dims = column.Dims
		}
		if a.domain != 0 {
			a.typmod = -1
		}

		if i < len(ix.Columns) {
			a.coll = cmp.Or(k.Collation, TypeCollation(k.Type))
			if stored := storedType(ix, OpClassOf(ix, c, k.Type), k.Type); stored != k.Type {
				a.typ = stored
				a.domain = 0
				a.typmod = -1
			}
		}

		list = append(list, a)
	}

	return list
}

// storedType returns the type that PostgreSQL stores in an index for a key of type typ.
func storedType(ix *engine.Index, class builtin.OpClass, typ pgtypes.OID) pgtypes.OID {
	switch {
	case ix.Method == "hash":
		return pgtypes.Int4
	case class.Stores == pgtypes.AnyElement:
		return pgtypes.ElemOf(typ)
	}

	return cmp.Or(class.Stores, typ)
}

// extensionClassRows returns the live part of a catalog that has one row for each operator class of the installed
// extensions.
func extensionClassRows(row func(*engine.Database, *engine.Extension, *builtin.OpClass) []value) live {
	rows := func(env Env, want func(*builtin.OpClass) bool) Rows {
		var list [][]value
		for x := range env.Database().Extensions {
			for c := range builtin.OpClassesOf(x.Name) {
				if want(c) {
					list = append(list, row(env.Database(), x, c))
				}
			}
		}

		return each(list, fillRow)
	}

	return live{
		rows: func(env Env) Rows { return rows(env, func(*builtin.OpClass) bool { return true }) },
		by: finder{"oid": func(env Env, key value) Rows {
			return withOID(rows(env, func(c *builtin.OpClass) bool {
				return c.OID == key.OID() || c.Family == key.OID()
			}),
				0, keyOID(key))
		}},
	}
}

func opClassRow(db *engine.Database, x *engine.Extension, c *builtin.OpClass) []value {
	return []value{
		num(int64(c.OID)), num(int64(c.Method)), text(c.Name), oid(x.Schema), oid(x.Owner), num(int64(c.Family)),
		oid(cmp.Or(engine.OID(c.Takes), db.ExtensionType(x.Name))), flag(c.Default), num(int64(c.Stores)),
	}
}

func opFamilyRow(_ *engine.Database, x *engine.Extension, c *builtin.OpClass) []value {
	return []value{num(int64(c.Family)), num(int64(c.Method)), text(c.Name), oid(x.Schema), oid(x.Owner)}
}

// opClassDependencies makes the operator classes and families of an extension its members, which pg_dump skips.
func opClassDependencies(x *engine.Extension) (list []dependency) {
	for c := range builtin.OpClassesOf(x.Name) {
		list = append(list,
			dependency{
				class:    opClassCatalog,
				object:   engine.OID(c.OID),
				refClass: extensionCatalog,
				ref:      x.OID,
				kind:     'e',
			},
			dependency{
				class:    opFamilyCatalog,
				object:   engine.OID(c.Family),
				refClass: extensionCatalog,
				ref:      x.OID,
				kind:     'e',
			})
	}
	return list
}
