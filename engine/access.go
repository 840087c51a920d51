package engine

import (
	"slices"
	"strings"

	"seqd/engine/acl"
)

// Access answers questions about roles and role memberships from the point of view of one database. It implements
// acl.Roles. It has no state of its own and is cheap to construct.
type Access struct {
	Catalog *Catalog
	// Database is needed to resolve the role pg_database_owner, whose only member is the owner of this database. If
	// Database is nil, that role has no members.
	Database *Database
}

// Superuser reports whether role is a superuser.
func (a Access) Superuser(role OID) bool {
	r, ok := a.Catalog.RoleByOID(role)
	return ok && r.Superuser
}

// Inherits reports whether member has the privileges of role, like PostgreSQL's has_privs_of_role. The result is
// true if the two are the same role, if member is a superuser, or if member belongs to role through a chain of
// memberships that all inherit.
func (a Access) Inherits(member, role OID) bool {
	return member == role || a.Superuser(member) || slices.Contains(a.Inherited(member), role)
}

// Inherited returns the roles whose privileges member has, starting with member itself.
func (a Access) Inherited(member OID) []OID { return a.closure(member, (*Membership).Inherits) }

// IsMember reports whether member belongs to role, like PostgreSQL's is_member_of_role. The result is true if
// the two are the same role, if member is a superuser, or if member belongs to role directly or indirectly. The
// options of the memberships do not matter.
func (a Access) IsMember(member, role OID) bool {
	return a.Superuser(member) || a.IsMemberNotSuper(member, role)
}

// IsMemberNotSuper is like IsMember but does not treat superusers as members of every role (PostgreSQL's
// is_member_of_role_nosuper). It is used to reject circular memberships.
func (a Access) IsMemberNotSuper(member, role OID) bool {
	return member == role || slices.Contains(a.closure(member, func(*Membership, *Role) bool { return true }), role)
}

// ShareGroup reports whether two roles are members of a common role, or one is a member of the other. Predefined roles
// such as pg_monitor do not count, and superusers are not treated specially.
func (a Access) ShareGroup(x, y OID) bool {
	return slices.ContainsFunc(a.closure(x, func(*Membership, *Role) bool { return true }), func(group OID) bool {
		r, ok := a.Catalog.RoleByOID(group)
		return ok && !strings.HasPrefix(r.Name, "pg_") && a.IsMemberNotSuper(y, group)
	})
}

// CanSetRole reports whether member can SET ROLE to role, like member_can_set_role in PostgreSQL 16. It is like
// IsMember, but ignores memberships that were granted WITH SET FALSE.
func (a Access) CanSetRole(member, role OID) bool {
	return member == role || a.Superuser(member) ||
		slices.Contains(a.closure(member, func(m *Membership, _ *Role) bool { return !m.NoSet }), role)
}

// IsAdmin reports whether member can grant role to other roles, like PostgreSQL's is_admin_of_role.
func (a Access) IsAdmin(member, role OID) bool {
	if a.Superuser(member) {
		return true
	}
	if member == role {
		return false // a role never has ADMIN OPTION on itself
	}

	admin := false
	a.closure(member, func(m *Membership, _ *Role) bool {
		admin = admin || (m.Role == role && m.Admin)
		return true
	})

	return admin
}

// ofDatabaseOwner represents the implicit membership of a database's owner in pg_database_owner.
var ofDatabaseOwner = Membership{Role: PgDatabaseOwner}

// closure returns member and all roles that member directly or indirectly belongs to, in breadth-first order. It
// uses only the memberships for which follow returns true. The second argument of follow is the membership's member.
func (a Access) closure(member OID, follow func(*Membership, *Role) bool) []OID {
	list := []OID{member}
	add := func(role OID) {
		if !slices.Contains(list, role) {
			list = append(list, role)
		}
	}
	for i := 0; i < len(list); i++ {
		at := list[i]
		r, ok := a.Catalog.RoleByOID(at)
		if !ok {
			continue
		}

		a.Catalog.RolesOf(at, func(m *Membership) bool {
			if follow(m, r) {
				add(m.Role)
			}
			return true
		})

		if a.Database != nil && a.Database.Owner == at && follow(&ofDatabaseOwner, r) {
			add(PgDatabaseOwner)
		}
	}

	return list
}

// Has returns those of the requested privileges ("want") that the role holds on an object. The object is described
// by its kind, owner and ACL. Superusers hold all privileges.
func (a Access) Has(role OID, kind acl.Kind, owner OID, list acl.ACL, want acl.Privileges) acl.Privileges {
	if a.Superuser(role) {
		return want
	}

	have := list.Or(kind, owner).Has(a, role, want)
	if have == want {
		return have
	}
	if want&acl.Maintain != 0 && a.maintains(role, owner) {
		have |= acl.Maintain
	}

	return have | want&a.Everywhere(role, kind)
}

// maintains reports whether role has the MAINTAIN privilege on a table without a grant. The owner always has it,
// because the owner's default privileges are those of PostgreSQL 15 and do not list it.
func (a Access) maintains(role, owner OID) bool {
	all, ok := a.Catalog.Role(PgMaintain)
	return a.Owns(role, owner) || (ok && a.Inherits(role, all.OID))
}

// Everywhere returns the privileges that role holds on every object of the given kind. Such privileges come from
// membership in pg_read_all_data or pg_write_all_data. See pg_class_aclmask and pg_namespace_aclmask in PostgreSQL.
func (a Access) Everywhere(role OID, kind acl.Kind) (have acl.Privileges) {
	reads := acl.Privileges(acl.Select)
	writes := acl.Insert | acl.Update | acl.Delete
	switch kind {
	case acl.Relation, acl.Column:
	case acl.Sequence:
		writes = acl.Update
	case acl.Schema:
		reads = acl.Usage
		writes = acl.Usage
	default:
		return acl.None
	}

	for _, r := range a.Inherited(role) {
		switch r {
		case PgReadAllData:
			have |= reads
		case PgWriteAllData:
			have |= writes
		}
	}

	return have
}

// Owns reports whether role passes an ownership check on an object with the given owner. As in PostgreSQL, a role
// passes if it has the owner's privileges.
func (a Access) Owns(role, owner OID) bool { return a.Inherits(role, owner) }
