package namespace

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// TempSchema is the alias by which every session refers to its own temporary schema.
const TempSchema = "pg_temp"

// Schema returns the OID of the named schema.
func Schema(s Session, name string) (engine.OID, bool) {
	sch, ok := s.Database().Schema(ownTemp(s, name))
	if !ok {
		return 0, false
	}
	return sch.OID, true
}

// ownTemp translates pg_temp to the real name of the session's temporary schema, and returns any other name unchanged.
// If the session has a temporary schema, that schema is in the search path.
func ownTemp(s Session, name string) string {
	if name != TempSchema {
		return name
	}

	for _, oid := range s.SearchPath() {
		if sch, ok := s.Database().SchemaByOID(oid); ok && engine.IsTemporary(oid) {
			return sch.Name
		}
	}

	return name
}

// SchemaName returns a schema's name.
func SchemaName(s Session, oid engine.OID) (string, bool) {
	n, ok := s.Database().SchemaByOID(oid)
	if !ok {
		return "", false
	}
	return n.Name, true
}

// checkSchema rejects a name with a schema that does not exist (LookupExplicitNamespace).
func checkSchema(s Session, names []string) error {
	if len(names) != 2 {
		return nil
	}
	if _, ok := s.Database().Schema(ownTemp(s, names[0])); !ok {
		return NoSchema(names[0])
	}

	return nil
}

func resolveNamespace(s Session, text string) (uint32, error) {
	names, err := parser.ParseNameList(text)
	if err != nil {
		return 0, err
	}
	if len(names) != 1 {
		return 0, sqlstate.New(sqlstate.InvalidName, "invalid name syntax")
	}

	oid, ok := Schema(s, names[0])
	if !ok {
		return 0, NoSchema(names[0])
	}

	return uint32(oid), nil
}
