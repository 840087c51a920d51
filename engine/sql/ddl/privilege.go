package ddl

import (
	"seqd/engine"
	"seqd/engine/acl"
	"seqd/engine/sql/namespace"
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

// mayGiveTo refuses to make a role the owner of an object in a schema in which it may not create
// one. The session's role must be a member of the new owner.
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

// mustBeMember refuses unless the session's role is a member of another, which it wants to make the
// owner of something.
func (s *executor) mustBeMember(owner *engine.Role) error {
	if s.Authority().IsMember(s.CurrentRole().OID, owner.OID) {
		return nil
	}
	return namespace.Denied("must be member of role \"%s\"", owner.Name)
}

// mustOwnRole refuses unless the session's role may comment on a role and the like. Roles have no
// owner: CREATEROLE is enough, but for a superuser's it takes a superuser.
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
