package identity

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/server/sql/namespace"
)

// mayUse reports whether the current role has the USAGE privilege on a schema.
func (id *Identity) mayUse(schema *engine.Schema) bool {
	return id.HasSchemaPrivilege(schema, acl.Usage)
}

// HasSchemaPrivilege reports whether the current role has any of the privileges p on a schema.
func (id *Identity) HasSchemaPrivilege(schema *engine.Schema, p acl.Privileges) bool {
	role := id.CurrentRole()
	return role.Superuser || schema.OID == id.tempSchema() ||
		id.Authority().Has(role.OID, acl.Schema, schema.Owner, schema.ACL, p) != 0
}

// MayUse reports whether the current role has the USAGE privilege on a schema, or the schema does not exist.
func (id *Identity) MayUse(oid engine.OID) bool {
	schema, ok := id.db().SchemaByOID(oid)
	return !ok || id.mayUse(schema)
}

// CheckCreateInSchema returns an error if the current role lacks the CREATE privilege on a schema.
func (id *Identity) CheckCreateInSchema(oid engine.OID) error {
	schema, ok := id.db().SchemaByOID(oid)
	if !ok || id.HasSchemaPrivilege(schema, acl.Create) {
		return nil
	}
	return namespace.DeniedSchema(schema.Name)
}

// OwnerOf returns the owner of a relation. An index belongs to the owner of its table.
func (id *Identity) OwnerOf(r engine.Relation) engine.OID {
	switch r := r.(type) {
	case *engine.Sequence:
		return r.Owner
	case *engine.Table:
		return r.Owner
	case *engine.Index:
		if t, ok := id.db().TableByOID(r.Table); ok {
			return t.Owner
		}
	}

	return engine.InvalidOID
}

// CheckDatabasePrivilege returns an error if the current role lacks a privilege on the session's database. format
// is the error message, with %s for the database name.
func (id *Identity) CheckDatabasePrivilege(p acl.Privileges, format string) error {
	db := id.db()
	if id.Authority().Has(id.CurrentRole().OID, acl.Database, db.Owner, db.ACL, p) != 0 {
		return nil
	}
	return namespace.Denied(format, db.Name)
}

// checkSchemaUsage returns an error if the current role lacks the USAGE privilege on the named schema. If the
// schema does not exist, it returns nil and leaves that error to the caller.
func (id *Identity) checkSchemaUsage(name string) error {
	if name == "" {
		return nil
	}
	if schema, ok := id.FindSchema(name); ok && !id.mayUse(schema) {
		return namespace.DeniedSchema(schema.Name)
	}

	return nil
}

// CheckRelationPrivilege returns an error unless the current role has at least one of the given privileges on a
// sequence or table.
func (id *Identity) CheckRelationPrivilege(relation engine.OID, any acl.Privileges) error {
	r, ok := id.db().RelationByOID(relation)
	if !ok {
		return nil // The caller reports that the relation does not exist.
	}

	kind := acl.Sequence
	list := acl.ACL(nil)
	switch r := r.(type) {
	case *engine.Sequence:
		list = r.ACL
	case *engine.Table:
		kind = acl.Relation
		list = r.ACL
	default:
		return nil
	}

	if id.Authority().Has(id.CurrentRole().OID, kind, id.OwnerOf(r), list, any) != 0 {
		return nil
	}

	_, name := r.Where()
	return namespace.Denied("permission denied for %s %s", namespace.KindName(r.Kind()), name)
}

// Authority returns a checker for role memberships and privileges in the session's current catalog.
func (id *Identity) Authority() engine.Access {
	return engine.Access{Catalog: id.catalogs.Catalog(), Database: id.db()}
}

// publicRole has only the privileges that are granted to PUBLIC.
var publicRole = &engine.Role{Name: "public"}

// LeastPrivileged returns the role for a function that isolated code calls (see Isolate).
// PostgreSQL would not make the call, so it must give neither the function's owner nor the current role a privilege of
// the other.
func (id *Identity) LeastPrivileged(functionOwner engine.OID) *engine.Role {
	covers := func(a, b *engine.Role) bool {
		return a.Superuser || (!b.Superuser && id.Authority().Inherits(a.OID, b.OID))
	}

	current := id.CurrentRole()
	switch owner, ok := id.catalogs.Catalog().RoleByOID(functionOwner); {
	case ok && covers(owner, current):
		return current
	case ok && covers(current, owner):
		return owner
	}

	return publicRole
}

// Owns reports whether the current role has the privileges of the given role, and therefore owns its objects.
func (id *Identity) Owns(owner engine.OID) bool {
	return id.Authority().Owns(id.CurrentRole().OID, owner)
}
