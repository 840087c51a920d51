package ddl

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/server/sql/namespace"
)

// mustOwn returns an error unless the session's role has the privileges of owner. what and name are the object's
// kind and name, for the error message.
func (s *executor) mustOwn(owner engine.OID, what, name string) error {
	if s.Authority().Owns(s.CurrentRole().OID, owner) {
		return nil
	}
	return namespace.Denied("must be owner of %s %s", what, name)
}

// mustOwnRelation returns an error unless the session's role has the privileges of the relation's owner.
func (s *executor) mustOwnRelation(r engine.Relation) error {
	_, name := r.Where()
	return s.mustOwn(s.OwnerOf(r), namespace.KindName(r.Kind()), name)
}

// mayMaintain reports whether the current role owns a relation, or has the MAINTAIN privilege on it. For an index,
// the privilege on its table counts.
func (s *executor) mayMaintain(r engine.Relation) bool {
	oid := r.Key().OID
	if i, ok := r.(*engine.Index); ok {
		oid = i.Table
	}

	var list acl.ACL
	if t, ok := s.Database().TableByOID(oid); ok {
		list = t.ACL
	}

	return s.Authority().Has(s.CurrentRole().OID, acl.Relation, s.OwnerOf(r), list, acl.Maintain) != 0
}

// mustMaintain returns an error unless mayMaintain is true. The error is that of PostgreSQL 15.
func (s *executor) mustMaintain(r engine.Relation) error {
	if s.mayMaintain(r) {
		return nil
	}
	return s.mustOwnRelation(r)
}

// mayGiveTo checks that the current role can make owner the owner of an object in a schema. Unless the current role is
// a superuser, it must be a member of owner, and owner must have the CREATE privilege on the schema.
func (s *executor) mayGiveTo(owner *engine.Role, schema engine.OID) error {
	me := s.CurrentRole()
	if me.Superuser {
		return nil
	}
	if err := s.mustBeMember(owner); err != nil {
		return err
	}

	in, ok := s.Database().SchemaByOID(schema)
	if ok && s.Authority().Has(owner.OID, acl.Schema, in.Owner, in.ACL, acl.Create) == 0 {
		return namespace.DeniedSchema(in.Name)
	}

	return nil
}

const deniedDatabase = "permission denied for database %s"

// mustBeMember returns an error unless the current role can SET ROLE to owner. This is required to make that role
// the owner of an object.
func (s *executor) mustBeMember(owner *engine.Role) error {
	switch me := s.CurrentRole().OID; {
	case s.Authority().CanSetRole(me, owner.OID):
		return nil
	case s.Authority().IsMember(me, owner.OID):
		return namespace.Denied("must be able to SET ROLE \"%s\"", owner.Name)
	}

	return namespace.Denied("must be member of role \"%s\"", owner.Name)
}

// mustOwnRole checks the permission for statements such as COMMENT ON ROLE. Roles have no owner, so CREATEROLE is
// sufficient. If r is a superuser, the current role must be a superuser too.
func (s *executor) mustOwnRole(r *engine.Role) error {
	switch me := s.CurrentRole(); {
	case me.Superuser:
	case r.Superuser:
		return namespace.Denied("must be superuser")
	case !me.CreateRole:
		return namespace.Denied("must have CREATEROLE privilege")
	}

	return nil
}

// mayDropRelation returns an error unless the session's role has the privileges of the owner of the relation or of
// its schema.
func (s *executor) mayDropRelation(r engine.Relation) error {
	oid, _ := r.Where()
	if schema, ok := s.Database().SchemaByOID(oid); ok && s.Authority().Owns(s.CurrentRole().OID, schema.Owner) {
		return nil
	}
	return s.mustOwnRelation(r)
}

// ownsSchema reports whether the current role owns a schema. It returns false if the schema has just been dropped.
func (s *executor) ownsSchema(oid engine.OID) bool {
	schema, ok := s.Database().SchemaByOID(oid)
	return ok && s.Authority().Owns(s.CurrentRole().OID, schema.Owner)
}
