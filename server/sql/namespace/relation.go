package namespace

import (
	"strings"

	"seqd/engine"
	"seqd/server/sql/builtin"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// RelationName returns a relation's name as regclass displays it. The name is schema-qualified unless the relation
// is visible in the search path.
func RelationName(s Session, oid engine.OID) string {
	schema, name, ok := RelationByOID(s, oid)
	if !ok {
		return ""
	}
	if RelationVisible(s, oid, schema, name) {
		return parser.QuoteIdent(name)
	}

	in, ok := SchemaName(s, schema)
	if !ok {
		return parser.QuoteIdent(name)
	}

	return parser.QuoteIdent(in) + "." + parser.QuoteIdent(name)
}

// RelationByOID returns the schema and the name of a relation.
func RelationByOID(s Session, oid engine.OID) (schema engine.OID, name string, ok bool) {
	if r, ok := s.Database().RelationByOID(oid); ok {
		schema, name = r.Where()
		return schema, name, true
	}
	if r, ok := builtin.RelationByOID(uint32(oid)); ok {
		return engine.OID(r.SchemaOID), r.Name, true
	}

	return 0, "", false
}

// RelationIn returns the OID of the named relation in a schema.
func RelationIn(s Session, schema engine.OID, name string) (engine.OID, bool) {
	if r, ok := s.Database().Relation(schema, name); ok {
		return r.Key().OID, true
	}

	in, ok := builtin.SchemaName(uint32(schema))
	if !ok {
		return 0, false
	}

	r, ok := builtin.FindRelation(in, name)
	if !ok {
		return 0, false
	}

	return engine.OID(r.OID), true
}

// RelationVisible reports whether the search path finds a relation by its unqualified name.
func RelationVisible(s Session, oid, schema engine.OID, name string) bool {
	for _, in := range s.SearchPath() {
		if found, ok := RelationIn(s, in, name); ok {
			return found == oid
		}
	}
	return false
}

// Relation resolves the name of a relation as regclassin does.
func Relation(s Session, text string) (engine.OID, error) {
	return WithRetry(s, func() (engine.OID, error) { return KnownRelation(s, text) })
}

// SequenceNamed returns the sequence that a cast of a name to regclass finds, without looking in a newer catalog. It
// fails if the cast would fail, find another kind of relation, or not treat the text as a name.
func SequenceNamed(s Session, text string) (engine.OID, bool) {
	if text == noObject || pgtypes.IsRegNumber(text) {
		return 0, false
	}

	oid, err := KnownRelation(s, text)
	if err != nil {
		return 0, false
	}

	_, isSequence := s.Database().SequenceByOID(oid)
	return oid, isSequence
}

// KnownRelation is like Relation, but does not look for a missing name in a newer catalog.
func KnownRelation(s Session, text string) (engine.OID, error) {
	names, err := parser.ParseNameList(text)
	if err != nil {
		return 0, err
	}

	schema, name, err := splitRelationName(s, names)
	if err != nil {
		return 0, err
	}

	path := s.SearchPath()
	if schema != "" {
		in, ok := Schema(s, schema)
		if !ok {
			return 0, NoSchema(schema)
		}
		if !s.MayUse(in) {
			return 0, DeniedSchema(schema)
		}
		path = []engine.OID{in}
	}

	for _, in := range path {
		if oid, ok := RelationIn(s, in, name); ok {
			return oid, nil
		}
	}

	return 0, NoRelation(schema, name)
}

// splitRelationName splits a qualified name as PostgreSQL's makeRangeVarFromNameList does, and rejects a name that
// refers to another database.
func splitRelationName(s Session, names []string) (schema, name string, err error) {
	r, err := parser.MakeRangeVar(names)
	if err != nil {
		return "", "", err
	}
	if len(names) == 3 && !NamesDatabase(r.Catalog, s.Database()) {
		return "", "", ErrOtherDatabase(`"` + strings.Join(names, ".") + `"`)
	}

	return ownTemp(s, r.Schema), r.Name, nil
}

// KindName returns the word that messages use for a kind of relation.
func KindName(k engine.RelationKind) string {
	switch k {
	case engine.KindView:
		return "view"
	case engine.KindTable:
		return "table"
	case engine.KindIndex:
		return "index"
	}

	return "sequence"
}
