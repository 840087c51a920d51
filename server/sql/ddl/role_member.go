package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
)

// memberOptions maps each membership option that a statement names (admin, inherit or set) to its value.
type memberOptions map[string]bool

// memberOptionsOf validates the options of GRANT or REVOKE. If an option is repeated, the last value wins.
func memberOptionsOf(g *parser.GrantRoleStmt) (memberOptions, error) {
	options := memberOptions{}
	for _, o := range g.Options {
		if o.Name != "admin" && o.Name != "inherit" && o.Name != "set" {
			return nil, sqlstate.Errorf(sqlstate.SyntaxError, "unrecognized role option \"%s\"", o.Name).At(int(o.Pos))
		}
		options[o.Name] = o.Value
	}

	return options, nil
}

// apply returns m with the options set.
func (o memberOptions) apply(m engine.Membership) *engine.Membership {
	if admin, ok := o["admin"]; ok {
		m.Admin = admin
	}
	if set, ok := o["set"]; ok {
		m.NoSet = !set
	}

	if inherit, ok := o["inherit"]; ok {
		m.Inherit = engine.InheritFalse
		if inherit {
			m.Inherit = engine.InheritTrue
		}
	}

	return &m
}

// grantRole executes GRANT and REVOKE of roles.
func (s *executor) grantRole(g *parser.GrantRoleStmt) (string, error) {
	tag := "GRANT ROLE"
	if g.Revoke {
		tag = "REVOKE ROLE"
	}
	if err := s.CheckWritable(tag); err != nil {
		return "", err
	}

	options, err := memberOptionsOf(g)
	if err != nil {
		return "", err
	}

	var grantor *engine.Role
	if g.GrantedBy != nil && !g.Revoke { // PostgreSQL 15 ignores GRANTED BY in a REVOKE.
		if grantor, err = s.role(*g.GrantedBy); err != nil {
			return "", err
		}
	}

	members := make([]*engine.Role, len(g.Grantees))
	for i, spec := range g.Grantees {
		if members[i], err = s.roleInGrant(spec); err != nil {
			return "", err
		}
	}

	for _, granted := range g.Granted {
		if granted.Name == "" || granted.Columns != nil {
			return "", sqlstate.New(sqlstate.InvalidGrantOperation,
				"column names cannot be included in GRANT/REVOKE ROLE")
		}

		role, err := s.roleInGrant(parser.RoleSpec{Name: granted.Name})
		if err != nil {
			return "", err
		}

		for _, member := range members {
			if g.Revoke {
				err = s.dropMember(role, member, options)
			} else {
				err = s.addMember(role, member, options, grantor)
			}
			if err != nil {
				return "", err
			}
		}
	}

	return tag, nil
}

// laterRoles lists the predefined roles that PostgreSQL 16 to 18 added.
var laterRoles = []string{
	engine.PgMaintain,
	"pg_create_subscription",
	"pg_use_reserved_connections",
	"pg_signal_autovacuum_worker",
}

// roleInGrant finds a role that a grant names. It creates one of the laterRoles on first use, so that the catalog
// has only the roles of PostgreSQL 15 until then.
func (s *executor) roleInGrant(spec parser.RoleSpec) (*engine.Role, error) {
	role, err := s.role(spec)
	if sqlstate.CodeOf(err) != sqlstate.UndefinedObject || !slices.Contains(laterRoles, spec.Name) {
		return role, err
	}

	role = &engine.Role{Name: spec.Name, Inherit: true, ConnectionLimit: -1}
	if role.OID, err = s.NewOID(engine.Permanent); err != nil {
		return nil, err
	}

	return role, s.Changes().Put(role)
}

// mayChangeMembers returns an error unless the current role has permission to add and remove members of a role.
func (s *executor) mayChangeMembers(role *engine.Role) error {
	me := s.CurrentRole()
	switch {
	case me.Superuser:
		return nil
	case role.Superuser:
		return namespace.Denied("must be superuser to alter superusers")
	case !me.CreateRole && !s.Authority().IsAdmin(me.OID, role.OID):
		return namespace.Denied("must have admin option on role \"%s\"", role.Name)
	}

	return nil
}

// addMember grants a role, or changes the options of an existing membership. grantor is the role after GRANTED BY,
// or nil. Only a superuser can record a grantor other than the current role.
func (s *executor) addMember(role, member *engine.Role, options memberOptions, grantor *engine.Role) error {
	if err := s.mayChangeMembers(role); err != nil {
		return err
	}
	if role.OID == engine.PgDatabaseOwner {
		return sqlstate.Errorf(sqlstate.InternalError, "role \"%s\" cannot have explicit members", role.Name)
	}
	if member.OID == engine.PgDatabaseOwner {
		return sqlstate.Errorf(sqlstate.InternalError, "role \"%s\" cannot be a member of any role", member.Name)
	}
	if (engine.Access{Catalog: s.Catalog()}).IsMemberNotSuper(role.OID, member.OID) {
		return s.Catalog().ErrCircularMembership(role.OID, member.OID)
	}

	old, exists := s.Catalog().Membership(role.OID, member.OID)
	next := options.apply(engine.Membership{Role: role.OID, Member: member.OID, Grantor: s.CurrentRole().OID})
	if grantor != nil && s.CurrentRole().Superuser {
		next.Grantor = grantor.OID
	}
	if !exists {
		return s.Changes().Put(next)
	}
	if grantor != nil && next.Grantor != old.Grantor {
		options = combine(old, next, member)
	}

	changed := options.apply(*old)
	if *changed == *old {
		s.Notice(sqlstate.Noticef(sqlstate.SuccessfulCompletion, "role \"%s\" is already a member of role \"%s\"",
			member.Name, role.Name))
		return nil
	}

	changed.Grantor = next.Grantor
	return s.Changes().Put(changed)
}

// combine returns the options that a grant from another grantor adds to an existing membership. PostgreSQL 16 and
// later store one membership for each grantor, and the member has every option that one of them has. seqd stores a
// single membership with the same effect.
func combine(old, added *engine.Membership, member *engine.Role) memberOptions {
	options := memberOptions{"admin": old.Admin || added.Admin, "set": !old.NoSet || !added.NoSet}
	if added.Inherits(member) && !old.Inherits(member) {
		options["inherit"] = true
	}
	return options
}

// dropMember revokes a membership. If there are options, it turns them off and keeps the membership.
func (s *executor) dropMember(role, member *engine.Role, options memberOptions) error {
	if err := s.mayChangeMembers(role); err != nil {
		return err
	}

	old, is := s.Catalog().Membership(role.OID, member.OID)
	if !is {
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "role \"%s\" is not a member of role \"%s\"",
			member.Name, role.Name))
		return nil
	}
	if len(options) == 0 {
		return s.Changes().Drop(old)
	}

	return s.Changes().Put(options.apply(*old))
}
