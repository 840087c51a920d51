package function

import (
	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/syscat"
)

func init() {
	register(map[string]Func{"pg_describe_object": describeObject})
	registerSets(map[string]SetFunc{"ts_token_type_byid": tokenTypes, "ts_token_type_byname": tokenTypes,
		"pg_available_extensions": availableExtensions, "pg_available_extension_versions": availableVersions})
}

// plainObjects lists the catalogs whose objects are described in messages by a fixed word and the object's name.
var plainObjects = map[uint32]struct{ catalog, word string }{
	3079: {"pg_extension", "extension "},
	2612: {"pg_language", "language "},
	3456: {"pg_collation", "collation "},
	2601: {"pg_am", "access method "},
	1213: {"pg_tablespace", "tablespace "},
	3600: {"pg_ts_dict", "text search dictionary "},
	3601: {"pg_ts_parser", "text search parser "},
	3602: {"pg_ts_config", "text search configuration "},
	3764: {"pg_ts_template", "text search template "},
	2607: {"pg_conversion", "conversion "},
}

// describeObject implements pg_describe_object. It describes an object as messages about dependencies do. The result is
// NULL for unsupported kinds of objects, such as the parts of an index access method.
func describeObject(s Session, _ *Call, a []Value) (Value, error) {
	class := a[0].OID()
	oid := a[1].OID()
	part := a[2].Int()
	if text := objectText(s, class, oid, part); text != "" {
		return pgtypes.NewText(text), nil
	}
	return Value{}, nil
}

func objectText(s Session, class, oid uint32, part int64) string {
	if plain, ok := plainObjects[class]; ok {
		if name := plainName(s, plain.catalog, oid); name != "" {
			return plain.word + name
		}
		return ""
	}

	switch class {
	case 1259:
		return relationText(s, engine.OID(oid), part)
	case 1255:
		if f, ok := s.Database().FunctionByOID(engine.OID(oid)); ok {
			return "function " + s.Style().Name(namespace.FunctionSignature(s, f))
		}
		if p, ok := namespace.FunctionByOID(s, oid); ok {
			return "function " + s.Style().Name(namespace.ProcedureName(s, p))
		}
	case 1247:
		if name := namespace.TableTypeName(s, oid); name != "" {
			return "type " + s.Style().Name(name)
		}
		if _, ok := pgtypes.TypeByOID(oid); ok {
			return "type " + s.Style().Name(namespace.NameTypes(s, pgtypes.Format(oid)))
		}
	case 2617:
		if o, ok := builtin.OperatorByOID(oid); ok {
			return "operator " + s.Style().Name(namespace.OperatorName(pgtypes.Regoperator, o))
		}
	case 2616, 2753:
		return namespace.DescribeOpClass(s, oid)
	case 2615:
		if name, ok := namespace.SchemaName(s, engine.OID(oid)); ok {
			return "schema " + name
		}
	case 1260:
		if name, ok := namespace.RoleName(s, engine.OID(oid)); ok {
			return "role " + name
		}
	case 1262:
		if db, ok := syscat.ListedDatabase(s.Catalog(), engine.OID(oid)); ok {
			return "database " + db.Name
		}
	case 2606:
		if t, c := findConstraint(s, engine.OID(oid)); c != nil {
			return "constraint " + parser.QuoteIdent(c.Name) + " on " + relationText(s, t.OID, 0)
		}
	case uint32(engine.ClassTrigger):
		if t, x := findUserTrigger(s.Database(), engine.OID(oid)); x != nil {
			return "trigger " + x.Name + " on " + relationText(s, t.OID, 0)
		}
	case 2604:
		return defaultOwner(s, engine.OID(oid))
	case 2618:
		if t := viewOfRule(s, oid); t != nil {
			return "rule _RETURN on " + relationText(s, t.OID, 0)
		}
		if r, row := builtin.Row("pg_rewrite", "oid", oid); row != nil {
			return "rule " + row[r.ColumnAt("rulename")].Text() +
				" on " + relationText(s, engine.OID(row[r.ColumnAt("ev_class")].OID()), 0)
		}
	}

	return ""
}

// plainName returns the name of an object of a catalog in plainObjects, or "".
func plainName(s Session, catalog string, oid uint32) string {
	if x, ok := s.Database().ExtensionByOID(engine.OID(oid)); ok && catalog == "pg_extension" {
		return parser.QuoteIdent(x.Name)
	}
	return builtin.ObjectName(catalog, oid)
}

// relationKind returns the word for a relation's kind, or "" if there is no such relation.
func relationKind(s Session, oid engine.OID) string {
	if r, ok := s.Database().RelationByOID(oid); ok {
		switch r.(type) {
		case *engine.Sequence:
			return "sequence"
		case *engine.Table:
			if r.Kind() == engine.KindView {
				return "view"
			}
			return "table"
		case *engine.Index:
			return "index"
		}
	} else if r, ok := builtin.RelationByOID(uint32(oid)); ok {
		return map[byte]string{'r': "table", 'v': "view", 'i': "index", 't': "toast table"}[r.Kind]
	}

	return ""
}

// relationText describes a relation or one of its columns.
func relationText(s Session, oid engine.OID, column int64) string {
	kind := relationKind(s, oid)
	if kind == "" {
		return ""
	}

	text := kind + " " + s.Style().Name(namespace.RelationName(s, oid))
	if t, ok := s.Database().TableByOID(oid); ok && t.ColumnAt(int16(column)) != nil {
		return "column " + parser.QuoteIdent(t.ColumnAt(int16(column)).Name) + " of " + text
	}
	if names := columnNames(s, oid); column > 0 && int(column) <= len(names) {
		return "column " + parser.QuoteIdent(names[column-1]) + " of " + text
	}

	return text
}

// defaultOwner describes a column's default.
func defaultOwner(s Session, oid engine.OID) (text string) {
	s.Database().TablesNaming(oid)(func(t *engine.Table) bool {
		for i := range t.Columns {
			if d := t.Columns[i].Default; d != nil && d.OID == oid {
				text = "default value for " + relationText(s, t.OID, int64(i+1))
			}
		}
		return text == ""
	})

	return text
}

// tokens lists the token types of the text search parser "default".
var tokens = [][2]string{
	{"asciiword", "Word, all ASCII"}, {"word", "Word, all letters"},
	{"numword", "Word, letters and digits"}, {"email", "Email address"},
	{"url", "URL"}, {"host", "Host"}, {"sfloat", "Scientific notation"}, {"version", "Version number"},
	{"hword_numpart", "Hyphenated word part, letters and digits"}, {"hword_part", "Hyphenated word part, all letters"},
	{"hword_asciipart", "Hyphenated word part, all ASCII"}, {"blank", "Space symbols"},
	{"tag", "XML tag"}, {"protocol", "Protocol head"},
	{"numhword", "Hyphenated word, letters and digits"}, {"asciihword", "Hyphenated word, all ASCII"},
	{"hword", "Hyphenated word, all letters"},
	{"url_path", "URL path"}, {"file", "File or path name"}, {"float", "Decimal notation"}, {"int", "Signed integer"},
	{"uint", "Unsigned integer"}, {"entity", "XML entity"},
}

// tokenTypes implements ts_token_type. It ignores its argument, because there is only one parser.
func tokenTypes(_ Session, c *Call, _ []Value) (Set, error) {
	var rows []Value
	for i, t := range tokens {
		rows = append(rows, RecordOf(c.Out, []Value{
			pgtypes.NewInt(int64(i + 1)),
			pgtypes.NewText(t[0]),
			pgtypes.NewText(t[1]),
		}))
	}
	return fromList(rows, nil)
}

// availableExtensions implements pg_available_extensions. It lists the extensions that CREATE EXTENSION can install.
func availableExtensions(_ Session, c *Call, _ []Value) (Set, error) {
	var rows []Value
	for _, x := range builtin.Extensions() {
		if x.Supported() {
			rows = append(rows, RecordOf(c.Out, []Value{
				pgtypes.NewText(x.Name),
				pgtypes.NewText(x.Version),
				pgtypes.NewText(x.Comment),
			}))
		}
	}

	return fromList(rows, nil)
}

func availableVersions(_ Session, c *Call, _ []Value) (Set, error) {
	var rows []Value
	for _, x := range builtin.Extensions() {
		if !x.Supported() {
			continue
		}

		var schema Value
		if x.Schema != "" {
			schema = pgtypes.NewText(x.Schema)
		}

		for _, version := range x.Versions {
			rows = append(rows, RecordOf(c.Out, []Value{
				pgtypes.NewText(x.Name), pgtypes.NewText(version), pgtypes.NewBool(x.Superuser),
				pgtypes.NewBool(x.Trusted), pgtypes.NewBool(x.Relocatable), schema, {}, pgtypes.NewText(x.Comment),
			}))
		}
	}

	return fromList(rows, nil)
}
