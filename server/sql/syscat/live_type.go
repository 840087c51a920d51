package syscat

import (
	"strings"
	"sync"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/pgtypes"
)

// TypedTable is engine.TypedTable.
func TypedTable(typ engine.OID) (table engine.OID, array bool) { return engine.TypedTable(typ) }

// RowType is engine.RowType.
func RowType(table engine.OID) engine.OID { return engine.RowType(table) }

func typedTable(typ engine.OID) engine.OID {
	table, _ := TypedTable(typ)
	return table
}

// typeColumn returns the zero-based index of a column of pg_type.
func typeColumn(name string) int {
	r, _ := builtin.FindRelation("", "pg_type")
	return r.ColumnAt(name)
}

// typeRows returns the rows of the tables in pg_type: a row type and an array type for each. They are modeled on the
// types of pg_class.
func typeRows(tables []*engine.Table) Rows {
	if len(tables) == 0 {
		return noRows
	}

	const typeOID, name, schema, owner = 0, 1, 2, 3
	relid := typeColumn("typrelid")
	elem := typeColumn("typelem")
	array := typeColumn("typarray")
	models := [][]value{recordedTypes()["pg_class"], recordedTypes()["_pg_class"]}
	return eachPart(tables, func(*engine.Table) int {
		return len(models)
	}, func(row []value, t *engine.Table, i int) bool {
		rowType := RowType(t.OID)
		if rowType == 0 {
			return false
		}

		copy(row, models[i])
		row[schema], row[owner] = oid(t.Schema), oid(t.Owner)

		if i == 0 {
			row[typeOID], row[name], row[relid], row[array] = oid(rowType), text(t.Name),
				oid(t.OID), oid(engine.RowArrayType(t.OID))
		} else {
			row[typeOID], row[name], row[elem] = oid(engine.RowArrayType(t.OID)),
				text(pgtypes.ClipName("_"+t.Name)), oid(rowType)
		}

		return true
	})
}

// someTypes returns the rows in pg_type of the extensions and of the given tables, enums and domains.
func someTypes(env Env, tables []*engine.Table, types []*engine.Type) Rows {
	rows := chain(each(extensionTypes(env), fillRow), func() Rows { return typeRows(tables) })
	return chain(rows, func() Rows { return definedTypeRows(env, types) })
}

// recordedTypes maps the name of each built-in type to its row in pg_type.
var recordedTypes = sync.OnceValue(func() map[string][]value {
	r, _ := builtin.FindRelation("", "pg_type")
	named := r.ColumnAt("typname")
	m := map[string][]value{}
	for _, row := range r.Rows() {
		m[row[named].Text()] = row
	}
	return m
})

// typesWhere finds rows of pg_type by a number in a column.
func typesWhere(column string, table func(key engine.OID) engine.OID) func(env Env, key value) Rows {
	return func(env Env, key value) Rows {
		db := env.Database()
		want := keyOID(key)
		if want < engine.FirstNormalObjectID && !engine.IsExtensionType(want) {
			return noRows
		}
		return withOID(someTypes(env, found(db.TableByOID(table(want))), found(db.TypeByOID(want))),
			typeColumn(column), want)
	}
}

func typesNamed(env Env, key value) Rows {
	db := env.Database()
	name := key.Text()
	tables := tablesNamed(env, name)
	types := definedTypesNamed(env, name)
	// The name may have been truncated.
	if element, isArray := strings.CutPrefix(name, "_"); isArray && len(name)+maxCharBytes > maxNameBytes {
		tables = collect(db.Tables)
		types = collect(db.Types)
	} else if isArray {
		tables = append(tables, tablesNamed(env, element)...)
		types = append(types, definedTypesNamed(env, element)...)
	}

	return withText(someTypes(env, tables, types), typeColumn("typname"), name)
}

// Maximum lengths of a name and of a UTF-8 character, in bytes.
const (
	maxNameBytes = 63
	maxCharBytes = 4
)

// definedTypesNamed returns the enums and domains that have a name, in any schema.
func definedTypesNamed(env Env, name string) (list []*engine.Type) {
	if db := env.Database(); db.TypeCount() > 0 {
		for s := range db.Schemas {
			list = append(list, found(db.Type(s.OID, name))...)
		}
	}
	return list
}

// tablesNamed returns the tables with the given name, in any schema.
func tablesNamed(env Env, name string) (list []*engine.Table) {
	env.Database().Schemas(func(s *engine.Schema) bool {
		if r, ok := env.Database().Relation(s.OID, name); ok {
			if t, ok := r.(*engine.Table); ok {
				list = append(list, t)
			}
		}
		return true
	})

	return list
}

// typeDependencies returns the dependencies of a table's types. The row type depends on the table, and the array type
// depends on the row type.
func typeDependencies(t *engine.Table) []dependency {
	row := RowType(t.OID)
	if row == 0 {
		return nil
	}

	return []dependency{
		{class: typeCatalog, object: row, refClass: classCatalog, ref: t.OID, kind: 'i'},
		{class: typeCatalog, object: engine.RowArrayType(t.OID), refClass: typeCatalog, ref: row, kind: 'i'},
	}
}
