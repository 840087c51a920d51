package identity

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// FindSchema looks up a schema by name. pg_temp refers to the session's temporary schema, if it has one.
func (id *Identity) FindSchema(name string) (*engine.Schema, bool) {
	if own := id.tempSchema(); name == namespace.TempSchema && own != engine.InvalidOID {
		return id.db().SchemaByOID(own)
	}
	return id.db().Schema(name)
}

// CheckDatabaseName rejects a three-part name that refers to another database.
func (id *Identity) CheckDatabaseName(name parser.RangeVar) error {
	if name.Catalog == "" || name.Catalog == id.databaseName {
		return nil
	}
	if db := id.db(); db != nil && namespace.NamesDatabase(name.Catalog, db) {
		return nil
	}

	return namespace.ErrOtherDatabase(`"` + name.Catalog + "." + name.Schema + "." + name.Name + `"`)
}

// FindRelation looks up a relation, like PostgreSQL's RangeVarGetRelid. It returns nil if the relation does not
// exist. A nonexistent schema is an error unless missingOK is true.
func (id *Identity) FindRelation(name parser.RangeVar, missingOK bool) (engine.Relation, error) {
	seen := id.catalogs.Catalog()
	found, err := id.lookUp(name, missingOK)
	if found != nil {
		return found, err
	}

	missing := err
	if missing == nil {
		missing = sqlstate.New(sqlstate.UndefinedTable, "")
	}

	again, lookErr := id.catalogs.LookAgain(seen, missing)
	switch {
	case again:
		return id.lookUp(name, missingOK)
	case lookErr != missing:
		return nil, lookErr
	}

	return nil, err
}

// lookUp is like FindRelation, but it does not catch up with the leader if the lookup fails.
func (id *Identity) lookUp(name parser.RangeVar, missingOK bool) (engine.Relation, error) {
	if err := id.CheckDatabaseName(name); err != nil {
		return nil, err
	}

	if name.Schema == "" {
		for _, schema := range id.resolvedPath().effective {
			if found, ok := id.db().Relation(schema, name.Name); ok {
				id.noteUse(schema)
				return found, nil
			}
		}
		return nil, nil
	}

	schema, ok := id.FindSchema(name.Schema)
	if !ok {
		if missingOK {
			return nil, nil
		}
		return nil, namespace.NoSchema(name.Schema)
	}

	if !id.mayUse(schema) {
		return nil, namespace.DeniedSchema(schema.Name)
	}

	id.noteUse(schema.OID)
	found, ok := id.db().Relation(schema.OID, name.Name)
	if !ok {
		return nil, nil
	}

	return found, nil
}

// noteUse records that a lookup has used a schema.
func (id *Identity) noteUse(schema engine.OID) {
	if engine.IsTemporary(schema) {
		id.catalogs.UseTemp()
	}
}

// DisplayName returns a relation's name for messages about dependencies. The name is schema-qualified unless the
// relation is visible in the search path.
func (id *Identity) DisplayName(r engine.Relation) string {
	schema, name := r.Where()
	for _, oid := range id.resolvedPath().effective {
		if found, ok := id.db().Relation(oid, name); ok {
			if found.Key() == r.Key() {
				return parser.QuoteIdent(name)
			}
			break
		}
	}

	n, _ := id.db().SchemaByOID(schema)
	return parser.QuoteIdent(n.Name) + "." + parser.QuoteIdent(name)
}

// RequireRelationByParts looks up a relation of any kind, given the parts of its qualified name. It returns an error if
// the relation does not exist.
func (id *Identity) RequireRelationByParts(names []string) (engine.Relation, error) {
	name, err := parser.MakeRangeVar(names)
	if err != nil {
		return nil, err
	}

	return namespace.WithRetry(id.catalogs, func() (engine.Relation, error) {
		if err := id.CheckDatabaseName(name); err != nil {
			return nil, err
		}
		if err := id.checkSchemaUsage(name.Schema); err != nil {
			return nil, err
		}
		if r, ok := id.LookUpRelation(name); ok {
			return r, nil
		}

		if name.Schema != "" {
			if _, ok := id.FindSchema(name.Schema); !ok {
				return nil, namespace.NoSchema(name.Schema)
			}
		}

		if r, ok := query.SystemRelation(name.Schema, name.Name); ok {
			return nil, sqlstate.Errorf(sqlstate.InsufficientPrivilege,
				"permission denied: \"%s\" is a system catalog", r.Name)
		}

		return nil, sqlstate.Errorf(sqlstate.UndefinedTable, "relation \"%s\" does not exist", name.Qualified())
	})
}

// HidesCatalog reports whether an unqualified name matches a relation that comes before pg_catalog in the search
// path. Such a relation hides the system catalog of the same name.
func (id *Identity) HidesCatalog(name parser.RangeVar) bool {
	for _, schema := range id.resolvedPath().effective {
		if name.Schema != "" || schema == engine.PgCatalogNamespace {
			break
		}
		if _, ok := id.db().Relation(schema, name.Name); ok {
			return true
		}
	}

	return false
}

// LookUpRelation looks up a relation of any kind. It uses the search path if the name is not schema-qualified.
func (id *Identity) LookUpRelation(name parser.RangeVar) (engine.Relation, bool) {
	if name.Schema != "" {
		schema, ok := id.FindSchema(name.Schema)
		if !ok {
			return nil, false
		}
		return id.db().Relation(schema.OID, name.Name)
	}

	for _, schema := range id.resolvedPath().effective {
		if r, ok := id.db().Relation(schema, name.Name); ok {
			return r, true
		}
	}

	return nil, false
}

// RequireRelation is like RequireRelationByParts, for a name that the parser has already split.
func (id *Identity) RequireRelation(name parser.RangeVar) (engine.Relation, error) {
	var parts []string
	for _, p := range []string{name.Catalog, name.Schema, name.Name} {
		if p != "" {
			parts = append(parts, p)
		}
	}

	return id.RequireRelationByParts(parts)
}

// CreationSchema returns the schema and persistence of a relation that is created with the given name. Every
// relation in the temporary schema is temporary.
func (id *Identity) CreationSchema(
	name parser.RangeVar, persistence parser.Persistence,
) (engine.OID, engine.Persistence, error) {
	schema, err := id.chooseSchema(name, persistence == parser.Temporary)
	if err != nil {
		return schema, 0, err
	}
	if temp := id.tempSchema(); temp == engine.InvalidOID || schema != temp {
		return schema, engine.Persistence(persistence), nil
	}
	if persistence == parser.Unlogged {
		return schema, 0, sqlstate.New(sqlstate.InvalidTableDefinition,
			"only temporary relations may be created in temporary schemas")
	}

	return schema, engine.Temporary, nil
}

// chooseSchema returns the schema in which to create a relation, like PostgreSQL's RangeVarGetCreationNamespace.
func (id *Identity) chooseSchema(name parser.RangeVar, temporary bool) (engine.OID, error) {
	if err := id.CheckDatabaseName(name); err != nil {
		return engine.InvalidOID, err
	}

	switch {
	case temporary && name.Schema != "" && name.Schema != namespace.TempSchema && !id.isOwnTemp(name.Schema):
		return engine.InvalidOID, sqlstate.New(sqlstate.InvalidTableDefinition,
			"cannot create temporary relation in non-temporary schema")
	case temporary, name.Schema == namespace.TempSchema, name.Schema == "" && id.resolvedPath().temporary:
		return id.makeTemp()
	case name.Schema != "":
		found, ok := id.db().Schema(name.Schema)
		if !ok {
			return engine.InvalidOID, namespace.NoSchema(name.Schema)
		}
		return found.OID, id.CheckCreateInSchema(found.OID)
	}

	if schema := id.resolvedPath().creation; schema != engine.InvalidOID {
		return schema, id.CheckCreateInSchema(schema)
	}

	return engine.InvalidOID, sqlstate.New(sqlstate.InvalidSchemaName, "no schema has been selected to create in")
}

// makeTemp returns the session's temporary schema, which it creates on first use.
func (id *Identity) makeTemp() (engine.OID, error) {
	if id.tempSchema() == engine.InvalidOID {
		err := id.CheckDatabasePrivilege(acl.Temporary,
			"permission denied to create temporary tables in database \"%s\"")
		if err != nil {
			return engine.InvalidOID, err
		}
	}

	id.catalogs.UseTemp()
	return id.catalogs.MakeTemp(), nil
}

// isOwnTemp reports whether a name is the real name of the session's temporary schema, such as pg_temp_3.
func (id *Identity) isOwnTemp(schema string) bool {
	temp := id.catalogs.Temp()
	return temp != nil && temp.Name() == schema
}

// CheckSetSchema rejects moving an object into or out of the temporary schema or pg_toast, like PostgreSQL's
// CheckSetNamespace.
func (id *Identity) CheckSetSchema(from engine.OID, to *engine.Schema) error {
	temp := id.tempSchema()
	switch {
	case temp != engine.InvalidOID && from != to.OID && (from == temp || to.OID == temp):
		return namespace.ErrMoveTemporary()
	case from == engine.PgToastNamespace || to.OID == engine.PgToastNamespace:
		return sqlstate.New(sqlstate.FeatureNotSupported, "cannot move objects into or out of TOAST schema")
	}

	return nil
}
