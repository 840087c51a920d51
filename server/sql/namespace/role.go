package namespace

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// RoleName returns a role's name.
func RoleName(s Session, oid engine.OID) (string, bool) {
	r, ok := s.Catalog().RoleByOID(oid)
	if !ok {
		return "", false
	}
	return r.Name, true
}

// Role returns the OID of the named role.
func Role(s Session, name string) (engine.OID, bool) {
	r, ok := s.Catalog().Role(name)
	if !ok {
		return 0, false
	}
	return r.OID, true
}

func resolveRole(s Session, text string) (uint32, error) {
	names, err := parser.ParseNameList(text)
	if err != nil {
		return 0, err
	}
	if len(names) != 1 {
		return 0, sqlstate.New(sqlstate.InvalidName, "invalid name syntax")
	}

	oid, ok := Role(s, names[0])
	if !ok {
		return 0, sqlstate.Errorf(sqlstate.UndefinedObject, `role "%s" does not exist`, names[0])
	}

	return uint32(oid), nil
}
