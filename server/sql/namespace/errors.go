package namespace

import (
	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
)

// NoSchema returns the error for a schema that does not exist.
func NoSchema(name string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.InvalidSchemaName, `schema "%s" does not exist`, name)
}

// NoRelation returns the error for a relation that does not exist. If the name was not qualified,
// schema is "".
func NoRelation(schema, name string) *sqlstate.Error {
	if builtin.IsOwnTable(schema, name) {
		return NoRelation("", schema+"."+name).WithHint("This is a function. Call it as %s.%s().", schema, name)
	}
	if schema != "" {
		name = schema + "." + name
	}

	return sqlstate.Errorf(sqlstate.UndefinedTable, `relation "%s" does not exist`, name)
}

// NoRelationOID returns the error for an OID that identifies no relation.
func NoRelationOID(oid engine.OID) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.InternalError, "could not open relation with OID %d", oid)
}

// Denied returns an error with SQLSTATE 42501 (insufficient_privilege).
func Denied(format string, args ...any) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.InsufficientPrivilege, format, args...)
}

// DeniedSchema returns the error for a missing privilege on a schema.
func DeniedSchema(name string) *sqlstate.Error {
	return Denied("permission denied for schema %s", name)
}

// ErrOtherDatabase returns the error for a name that refers to another database. PostgreSQL quotes
// the name only for relations, so the caller passes it as it must be shown.
func ErrOtherDatabase(shown string) *sqlstate.Error {
	return sqlstate.New(sqlstate.FeatureNotSupported, "cross-database references are not implemented: "+shown)
}

// ErrMoveTemporary returns the error for a SET SCHEMA that involves a temporary schema.
func ErrMoveTemporary() *sqlstate.Error {
	return sqlstate.New(sqlstate.FeatureNotSupported, "cannot move objects into or out of temporary schemas")
}
