package syscat

import (
	"seqd/engine"
)

type finder = map[string]func(env Env, key value) Rows

// lives maps the name of a system catalog to its live part: the rows that are generated from the engine's objects.
var lives = map[string]live{
	"pg_class": {
		rows: classRows,
		size: relationCount,
		by:   finder{"oid": classByOID, "relname": classByName, "reltype": classByRowType},
	},
	"pg_attribute": {rows: attributeRows, size: attributeCount, by: finder{"attrelid": attributesOf}},
	"pg_attrdef": {
		rows: func(env Env) Rows { return defaultRows(collect(env.Database().Tables)) },
		size: perTable(1),
		by: finder{
			"adrelid": func(env Env, key value) Rows { return defaultRows(tableOf(env, key)) },
			"oid": func(env Env, key value) Rows {
				return withOID(defaultRows(tablesNaming(env, key)), 0, keyOID(key))
			},
		},
	},
	"pg_rewrite": {
		rows: func(env Env) Rows { return ruleRows(env, collect(env.Database().Tables)) },
		size: perTable(1),
		by: finder{
			"ev_class": func(env Env, key value) Rows { return ruleRows(env, tableOf(env, key)) },
			"oid": func(env Env, key value) Rows {
				return withOID(ruleRows(env, tablesNaming(env, key)), 0, keyOID(key))
			},
		},
	},
	"pg_index": {rows: indexRows, size: func(env Env) int { return env.Database().IndexCount() }, by: finder{
		"indexrelid": func(env Env, key value) Rows {
			return indexes(env, found(env.Database().IndexByOID(keyOID(key))))
		},
		"indrelid": func(env Env, key value) Rows {
			return indexes(env, collect(func(yield func(*engine.Index) bool) {
				env.Database().IndexesOf(keyOID(key), yield)
			}))
		},
	}},
	"pg_constraint": {rows: func(env Env) Rows {
		return constraintRows(env, collect(env.Database().Tables), collect(env.Database().Types))
	}, size: perTable(3), by: finder{
		"conrelid":  func(env Env, key value) Rows { return constraintRows(env, tableOf(env, key), nil) },
		"confrelid": constraintsReferencing,
		"conname":   constraintsNamed,
		"contypid": func(env Env, key value) Rows {
			return domainConstraintRows(env, found(env.Database().TypeByOID(keyOID(key))))
		},
		"oid": constraintByOID,
	}},
	"pg_trigger": {
		rows: func(env Env) Rows { return triggerRows(env, collect(env.Database().Tables)) },
		size: perTable(TriggersPerConstraint),
		by: finder{
			"tgrelid": func(env Env, key value) Rows { return triggerRows(env, tableOf(env, key)) },
			"oid":     triggerByOID,
		},
	},
	"pg_sequence": {
		rows: func(env Env) Rows { return each(collect(env.Database().Sequences), sequenceRow) }, size: sequenceCount,
		by: finder{"seqrelid": func(env Env, key value) Rows {
			return each(found(env.Database().SequenceByOID(keyOID(key))), sequenceRow)
		}},
	},
	"pg_type": {
		rows: allTypes,
		size: func(env Env) int { return 2 * (env.Database().TableCount() + typeCount(env)) },
		by: finder{
			"oid":      typesWhere("oid", typedTable),
			"typelem":  typesWhere("typelem", typedTable),
			"typarray": typesWhere("typarray", typedTable),
			"typrelid": typesWhere("typrelid", func(key engine.OID) engine.OID { return key }),
			"typname":  typesNamed,
		},
	},
	"pg_enum": {
		rows: func(env Env) Rows { return each(flat(collect(env.Database().Types), enumRows), fillRow) },
		size: typeCount,
		by: finder{
			"enumtypid": func(env Env, key value) Rows {
				return each(flat(found(env.Database().TypeByOID(keyOID(key))), enumRows), fillRow)
			},
		},
	},
	"pg_depend": {rows: dependRows, size: func(env Env) int { return 4 * relationCount(env) },
		by: finder{"objid": dependsOf, "refobjid": dependants}},

	"pg_namespace": {
		rows: func(env Env) Rows { return schemas(env, collect(env.Database().Schemas)) },
		size: schemaCount,
		by: finder{
			"oid": func(env Env, key value) Rows {
				return schemas(env, found(env.Database().SchemaByOID(keyOID(key))))
			},
			"nspname": func(env Env, key value) Rows { return schemas(env, found(env.Database().Schema(key.Text()))) },
		},
	},
	"pg_extension": {
		rows: func(env Env) Rows { return extensionRows(env, collect(env.Database().Extensions)) },
		by: finder{
			"oid": func(env Env, key value) Rows {
				return extensionRows(env, found(env.Database().ExtensionByOID(keyOID(key))))
			},
			"extname": func(env Env, key value) Rows {
				return extensionRows(env, found(env.Database().Extension(key.Text())))
			},
		},
	},
	"pg_opclass":  extensionClassRows(opClassRow),
	"pg_opfamily": extensionClassRows(opFamilyRow),
	"pg_proc": {rows: allFunctions, size: func(env Env) int { return env.Database().FunctionCount() },
		by: functionFinders},
	"pg_language": {rows: languageRows, by: finder{
		"oid":     languageByOID,
		"lanname": func(env Env, key value) Rows { return withText(languageRows(env), 1, key.Text()) },
	}},
	"pg_init_privs": {rows: initialPrivileges, by: finder{
		"objoid": func(env Env, key value) Rows { return withOID(initialPrivileges(env), 0, keyOID(key)) },
	}},
	"pg_default_acl": {rows: defaultACLRows},
	"pg_description": {
		rows: func(env Env) Rows { return each(collect(env.Database().Comments), commentRow) },
		size: perTable(1),
		by: finder{
			"objoid": commentsOf,
		},
	},
	"pg_seclabel": {
		rows: func(env Env) Rows { return each(securityLabels(env), labelRow) },
		size: sequenceCount, // A scan examines every sequence, even if few have a label.
		by:   finder{"objoid": labelsOf},
	},

	"pg_authid": {
		rows: func(env Env) Rows { return each(inInitdbOrder(collect(env.Catalog().Roles), roleOID), roleRow) },
		by: finder{
			"oid": func(env Env, key value) Rows {
				return each(found(env.Catalog().RoleByOID(keyOID(key))), roleRow)
			},
			"rolname": func(env Env, key value) Rows { return each(found(env.Catalog().Role(key.Text())), roleRow) },
		},
	},
	"pg_auth_members": {
		rows: func(env Env) Rows { return each(collect(env.Catalog().Memberships), memberRow) },
		by: finder{
			"roleid": func(env Env, key value) Rows {
				return each(collect(func(yield func(*engine.Membership) bool) {
					env.Catalog().MembersOf(keyOID(key), yield)
				}), memberRow)
			},
			"member": func(env Env, key value) Rows {
				list := collect(func(yield func(*engine.Membership) bool) { env.Catalog().RolesOf(keyOID(key), yield) })
				return each(inInitdbOrder(list, func(m *engine.Membership) engine.OID { return m.Role }), memberRow)
			},
		},
	},
	"pg_database": {
		rows: func(env Env) Rows { return databases(env, collect(env.Catalog().Databases)) },
		by:   finder{"oid": databaseByOID, "datname": databaseByName},
	},
	"pg_db_role_setting": {rows: func(env Env) Rows { return each(collect(env.Catalog().Settings), settingRow) }},
	"pg_shdescription":   {rows: func(env Env) Rows { return each(collect(env.Catalog().Comments), sharedCommentRow) }},
	"pg_shseclabel": {rows: func(env Env) Rows {
		return each(collect(env.Catalog().SecurityLabels), sharedLabelRow)
	}},
	"pg_shdepend": {rows: sharedDependRows},
}

func keyOID(key value) engine.OID { return engine.OID(key.OID()) }

func sequenceCount(env Env) int { return env.Database().SequenceCount() }

func schemaCount(env Env) int { return env.Database().SchemaCount() }

func typeCount(env Env) int { return env.Database().TypeCount() }

// perTable estimates the size of a catalog that has about the given number of rows for each table.
func perTable(rows int) func(Env) int {
	return func(env Env) int { return rows * env.Database().TableCount() }
}

// tablesNaming returns the tables whose definitions contain the OID key, such as the table of a constraint.
func tablesNaming(env Env, key value) []*engine.Table {
	return collect(env.Database().TablesNaming(keyOID(key)))
}

// tableOf returns a list that contains the table with the OID key, or nil if there is no such table.
func tableOf(env Env, key value) []*engine.Table {
	return found(env.Database().TableByOID(keyOID(key)))
}

// flat concatenates the rows of all objects in list.
func flat[T, R any](list []T, rows func(T) []R) []R {
	var out []R
	for _, x := range list {
		out = append(out, rows(x)...)
	}
	return out
}

func fillRow(row, values []value) { copy(row, values) }
