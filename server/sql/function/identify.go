package function

import (
	"strings"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

func init() { register(map[string]Func{"pg_identify_object": identifyObject}) }

// identity identifies an object uniquely. Names are quoted where SQL requires it. If the object does not exist, only
// the kind is set.
type identity struct {
	kind, schema, name string
	full               string
}

// identifyObject implements pg_identify_object. It supports the objects that seqd can create, and the objects that are
// identified by a name alone.
func identifyObject(s Session, c *Call, a []Value) (Value, error) {
	id, err := identify(s, a[0].OID(), engine.OID(a[1].OID()), a[2].Int())
	if err != nil {
		return Value{}, err
	}

	row := make([]Value, 4)
	shown := s.Style().Name
	for i, text := range []string{id.kind, shown(id.schema), shown(id.name), shown(id.full)} {
		if text != "" {
			row[i] = pgtypes.NewText(text)
		}
	}

	return RecordOf(c.Out, row), nil
}

func identify(s Session, class uint32, oid engine.OID, part int64) (identity, error) {
	if plain, ok := plainObjects[class]; ok {
		name := plainName(s, plain.catalog, uint32(oid))
		id := identity{kind: strings.TrimSpace(plain.word), name: name, full: name}
		switch plain.catalog {
		case "pg_extension", "pg_language", "pg_am", "pg_tablespace":
			return id, nil
		}
		return id.in("pg_catalog"), nil
	}

	switch class {
	case 1259:
		return identifyRelation(s, oid, part), nil
	case 1255:
		return identifyFunction(s, oid), nil
	case 2615:
		name, _ := namespace.SchemaName(s, oid)
		return named("schema", name), nil
	case 1260:
		name, _ := namespace.RoleName(s, oid)
		return named("role", name), nil
	case 1262:
		if db, ok := syscat.ListedDatabase(s.Catalog(), oid); ok {
			return named("database", db.Name), nil
		}
		return identity{kind: "database"}, nil
	case 2606:
		t, constraint := findConstraint(s, oid)
		if constraint == nil {
			return identity{kind: "constraint"}, nil
		}
		of := identifyRelation(s, t.OID, 0)
		return identity{
			kind:   "table constraint",
			schema: of.schema,
			full:   parser.QuoteIdent(constraint.Name) + " on " + of.full,
		}, nil
	}

	return identity{}, sqlstate.Errorf(sqlstate.FeatureNotSupported,
		"pg_identify_object is not supported for objects in the system catalog with OID %d", class)
}

// named identifies an object by its name alone. An empty name means that the object does not exist.
func named(kind, name string) identity {
	if name == "" {
		return identity{kind: kind}
	}
	name = parser.QuoteIdent(name)
	return identity{kind: kind, name: name, full: name}
}

// in qualifies the identity with a schema, unless the object does not exist.
func (id identity) in(schema string) identity {
	if id.full != "" {
		id.schema = schema
		id.full = schema + "." + id.full
	}
	return id
}

// identifyFunction identifies a function or procedure. The names of its input types are qualified unless they have
// a special syntax in SQL.
func identifyFunction(s Session, oid engine.OID) identity {
	kind := "function"
	schema := ""
	name := ""
	var inputs []engine.OID
	if f, ok := s.Database().FunctionByOID(oid); ok {
		kind, name, inputs = f.Noun(), f.Name, f.InputTypes()
		schema, _ = namespace.SchemaName(s, f.Schema)
	} else if f, ok := namespace.FunctionByOID(s, uint32(oid)); ok {
		schema = f.Schema
		name = f.Name
		if f.Kind == 'a' {
			kind = "aggregate"
		}
		for _, typ := range f.Args {
			inputs = append(inputs, engine.OID(typ))
		}
	} else {
		return identity{kind: "routine"}
	}

	types := make([]string, len(inputs))
	for i, typ := range inputs {
		types[i] = namespace.DeclaredTypeName(withoutPath{s}, typ)
		t, ok := pgtypes.TypeByOID(pgtypes.OID(typ))
		if ok && typ < engine.FirstNormalObjectID && t.Schema == "pg_catalog" {
			if t.IsArray {
				t, _ = pgtypes.TypeByOID(t.Elem)
			}
			if t.Format == t.Name && parser.QuoteIdent(t.Name) == t.Name {
				types[i] = "pg_catalog." + types[i]
			}
		}
	}

	return identity{
		kind: kind,
		full: parser.QuoteIdent(name) + "(" + strings.Join(types, ",") + ")",
	}.in(parser.QuoteIdent(schema))
}

// withoutPath is a session in which every name needs its schema.
type withoutPath struct{ Session }

func (withoutPath) SearchPath() []engine.OID { return nil }

// identifyRelation identifies a relation, or a column of it.
func identifyRelation(s Session, oid engine.OID, column int64) identity {
	kind := relationKind(s, oid)
	if kind == "" {
		return identity{kind: "relation"}
	}

	schema, name, _ := namespace.RelationByOID(s, oid)
	in, _ := namespace.SchemaName(s, schema)
	id := named(kind, name).in(parser.QuoteIdent(in))
	if column == 0 {
		return id
	}

	id.kind += " column"
	of := columnName(s, oid, column)
	if of == "" {
		return identity{kind: id.kind}
	}

	id.full += "." + parser.QuoteIdent(of)
	return id
}

// columnName returns the name of a relation's column, or "" if there is none. Negative numbers
// are those of system columns.
func columnName(s Session, oid engine.OID, column int64) string {
	for _, c := range syscat.SystemColumns {
		if int64(c.Number) == column {
			return c.Name
		}
	}

	if t, ok := s.Database().TableByOID(oid); ok {
		if c := t.ColumnAt(int16(column)); c != nil && !c.Dropped {
			return c.Name
		}
		return ""
	}

	if names := columnNames(s, oid); column > 0 && int(column) <= len(names) {
		return names[column-1]
	}

	return ""
}
