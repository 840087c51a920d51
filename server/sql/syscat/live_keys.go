package syscat

import (
	"slices"
	"sync"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/server/sql/builtin"
	"seqd/server/sql/keyext"
	"seqd/server/sql/pgtypes"
)

// This file describes the members of the extension seqd_keys.

// procCatalog is the OID of pg_proc.
const procCatalog = 1255

// Positions of columns in pg_proc.
const procOID, procName, procNamespace = 0, 1, 2

// keysFunctions returns the pg_proc rows of the extension's functions, without their schema.
var keysFunctions = sync.OnceValue(func() (rows [][]value) {
	const nextvalOID = 1574
	r, nextval := builtin.Row("pg_proc", "oid", nextvalOID)
	for _, fn := range builtin.KeysFunctions() {
		var types, names []value
		for _, p := range fn.Params {
			types = append(types, oid(engine.OID(p.Type)))
			names = append(names, text(p.Name))
		}

		vector := *nextval[r.ColumnAt("proargtypes")].Array()
		vector.Elems = types
		vector.Dims = []pgtypes.Dim{{Len: int32(len(types))}}
		row := slices.Clone(nextval)
		for column, v := range map[string]value{
			"oid":         oid(engine.OID(fn.OID)),
			"proname":     text(fn.Name),
			"pronargs":    num(int64(len(types))),
			"prosrc":      text(fn.Source),
			"prorettype":  oid(engine.OID(fn.Result)),
			"proargtypes": pgtypes.NewArray(&vector),
			"proargnames": pgtypes.List(pgtypes.Text, names),
		} {
			row[r.ColumnAt(column)] = v
		}

		rows = append(rows, row)
	}

	return rows
})

// functionRows yields the wanted rows of pg_proc that the extension adds to the database.
func functionRows(env Env, want func(row []value) bool) Rows {
	if !slices.ContainsFunc(keysFunctions(), want) {
		return noRows
	}

	x, ok := env.Database().Extension(keyext.Name)
	if !ok {
		return noRows
	}

	list := slices.DeleteFunc(slices.Clone(keysFunctions()), func(row []value) bool { return !want(row) })
	return each(list, func(row, values []value) {
		copy(row, values)
		row[procNamespace] = oid(x.Schema)
	})
}

func allFunctions(env Env) Rows {
	return procRows(env, functionRows(env, func([]value) bool { return true }), collect(env.Database().Functions))
}

var functionFinders = finder{
	"oid": func(env Env, key value) Rows {
		return procRows(env, functionRows(env, func(row []value) bool { return row[procOID].OID() == key.OID() }),
			found(env.Database().FunctionByOID(keyOID(key))))
	},
	"proname": func(env Env, key value) Rows {
		return procRows(env, functionRows(env, func(row []value) bool { return row[procName].Text() == key.Text() }),
			env.Database().FunctionsNamed(engine.InvalidOID, key.Text()))
	},
	"pronamespace": func(env Env, key value) Rows {
		rows := procRows(env, functionRows(env, func([]value) bool { return true }),
			env.Database().FunctionsUsing(keyOID(key)))
		return withOID(rows, procNamespace, keyOID(key))
	},
}

// initialPrivileges yields the rows of pg_init_privs for the extension's tables. pg_dump writes only the privileges
// that differ from these.
func initialPrivileges(env Env) Rows {
	x, ok := env.Database().Extension(keyext.Name)
	if !ok {
		return noRows
	}

	const owner = engine.BootstrapSuperuser
	list := append(slices.Clone(acl.Default(acl.Relation, owner)), acl.Item{
		Grantor: owner,
		Granted: keyext.PublicPrivileges,
	})
	return each(keyext.Tables(env.Database(), x), func(row []value, t *engine.Table) {
		copy(row, []value{oid(t.OID), oid(classCatalog), num(0), char('e'), ACL(env.Catalog(), list)})
	})
}

// keysDependencies returns the dependencies of the members of x if it is seqd_keys.
func keysDependencies(db *engine.Database, x *engine.Extension) (list []dependency) {
	if x.Name != keyext.Name {
		return nil
	}

	for _, t := range keyext.Tables(db, x) {
		list = append(list, dependency{
			class:    classCatalog,
			object:   t.OID,
			refClass: extensionCatalog,
			ref:      x.OID,
			kind:     'e',
		})
	}

	for _, fn := range builtin.KeysFunctions() {
		list = append(list,
			dependency{
				class:    procCatalog,
				object:   engine.OID(fn.OID),
				refClass: extensionCatalog,
				ref:      x.OID,
				kind:     'e',
			},
			dependency{
				class:    procCatalog,
				object:   engine.OID(fn.OID),
				refClass: namespaceCatalog,
				ref:      x.Schema,
				kind:     'n',
			})
	}

	return list
}

// configurationTables returns extconfig and extcondition, which make pg_dump write the rows of an extension's tables.
func configurationTables(db *engine.Database, x *engine.Extension) (tables, conditions value) {
	var oids, texts []value
	for _, t := range keyext.Tables(db, x) {
		oids = append(oids, oid(t.OID))
		texts = append(texts, text(""))
	}

	if oids == nil {
		return null, null
	}

	return pgtypes.List(pgtypes.Oid, oids), pgtypes.List(pgtypes.Text, texts)
}
