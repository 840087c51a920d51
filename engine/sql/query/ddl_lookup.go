package query

import (
	"seqd/engine"
	"seqd/engine/sql/builtin"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/pgtypes"
)

// ParseStored parses an expression that the catalog keeps as text.
func ParseStored(s Session, text string) (parser.Expr, error) { return parseExpression(s, text) }

// HasOpClass tells whether an access method has a default operator class for a type.
func HasOpClass(method string, typ pgtypes.OID) bool {
	am, _ := builtin.ObjectByName("pg_am", method)
	return builtin.DefaultOpClass(am, typ) != 0
}

// Recorded tells whether a catalog of what initdb makes has an object of a name.
func Recorded(catalog, name string) bool {
	_, ok := builtin.ObjectByName(catalog, name)
	return ok
}

// SystemRelation is builtin.FindRelation.
func SystemRelation(schema, name string) (*builtin.Relation, bool) {
	return builtin.FindRelation(schema, name)
}

// SystemRelationByOID is builtin.RelationByOID.
func SystemRelationByOID(oid engine.OID) (*builtin.Relation, bool) {
	return builtin.RelationByOID(uint32(oid))
}
