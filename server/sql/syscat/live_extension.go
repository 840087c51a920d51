package syscat

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// extensionTypeRow returns the pg_type row of an extension's type or array type, without its schema and owner. The
// functions of extensions are not in pg_proc, so the row refers to the functions of text.
func extensionTypeRow(t *pgtypes.Type) []value {
	like := "text"
	if t.IsArray {
		like = "_text"
	}

	return changed(recordedTypes()[like], map[string]value{
		"oid":            oid(engine.OID(t.OID)),
		"typname":        text(t.Name),
		"typcategory":    char(t.Category),
		"typispreferred": flag(false),
		"typelem":        oid(engine.OID(t.Elem)),
		"typarray":       oid(engine.OID(t.Array)),
		"typcollation":   oid(TypeCollation(t.OID)),
	})
}

// extensionTypes returns the pg_type rows of the types that the database's extensions provide.
func extensionTypes(env Env) (rows [][]value) {
	for _, name := range []string{"citext", "hstore"} {
		x, ok := env.Database().Extension(name)
		if !ok {
			continue
		}

		base := env.Database().ExtensionType(name)
		for _, typ := range []engine.OID{base, base | engine.ArrayTypes} {
			t, _ := pgtypes.TypeByOID(pgtypes.OID(typ))
			rows = append(rows, changed(extensionTypeRow(t), map[string]value{
				"typnamespace": oid(x.Schema),
				"typowner":     oid(x.Owner),
			}))
		}
	}

	return rows
}

// extensionDependencies returns the dependencies of an extension and its members, which pg_dump skips.
func extensionDependencies(db *engine.Database, x *engine.Extension) []dependency {
	list := []dependency{{class: extensionCatalog, object: x.OID, refClass: namespaceCatalog, ref: x.Schema, kind: 'n'}}
	if typ := db.ExtensionType(x.Name); typ != engine.InvalidOID {
		list = append(list,
			dependency{class: typeCatalog, object: typ, refClass: extensionCatalog, ref: x.OID, kind: 'e'},
			dependency{class: typeCatalog, object: typ, refClass: namespaceCatalog, ref: x.Schema, kind: 'n'},
			dependency{class: typeCatalog, object: typ | engine.ArrayTypes, refClass: typeCatalog, ref: typ, kind: 'i'})
	}

	return slices.Concat(list, opClassDependencies(x), keysDependencies(db, x))
}

// extensionRows yields the rows of pg_extension for a list of extensions.
func extensionRows(env Env, list []*engine.Extension) Rows {
	return each(list, func(row []value, x *engine.Extension) {
		extensionRow(row, x)
		if known, ok := builtin.FindExtension(x.Name); ok {
			row[4] = flag(known.Relocatable)
		}
		row[6], row[7] = configurationTables(env.Database(), x)
	})
}

// droppableType reports whether a type can be dropped. pg_depend lists dependencies only on such types.
func droppableType(typ engine.OID) bool {
	return engine.IsDefinedType(typ) || engine.IsExtensionType(typ)
}
