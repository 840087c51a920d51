package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
)

// pg_dump and pg_dumpall treat seqd as PostgreSQL 15, so they cannot write the privileges of later versions. They fail
// if the copy would have other privileges than the source.

// checkDumpedMemberships returns an error if a GRANT without the options INHERIT and SET would change a membership.
func checkDumpedMemberships(c *engine.Catalog) (err error) {
	c.Memberships(func(m *engine.Membership) bool {
		role, roleExists := c.RoleByOID(m.Role)
		member, memberExists := c.RoleByOID(m.Member)
		if !roleExists || !memberExists || (!m.NoSet && m.Inherits(member) == member.Inherit) {
			return true
		}

		err = sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"cannot dump the membership of role \"%s\" in role \"%s\"", member.Name, role.Name).
			WithDetail("It has INHERIT %t and SET %t, which pg_dumpall would omit.", m.Inherits(member), !m.NoSet).
			WithHint("Use seqd backup. Or revoke the membership, and grant it again in both servers after the dump.")
		return false
	})

	return err
}

// checkDumpedMaintain returns an error if a dump with privileges would lose a grant of MAINTAIN. t is a dumped table
// that has such a grant, or nil.
func checkDumpedMaintain(s Session, t *engine.Table) error {
	const hint = "Revoke the privilege, pass --no-privileges, or use seqd backup."
	if t != nil {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"cannot dump the MAINTAIN privilege on table \"%s\"", t.Name).WithHint(hint)
	}

	for o := range s.Database().Objects {
		if d, ok := o.(*engine.DefaultACL); ok && grantsMaintain(d.ACL, d.Role) {
			return sqlstate.New(sqlstate.FeatureNotSupported, "cannot dump default privileges that include MAINTAIN").
				WithDetail("The catalog pg_default_acl lists them.").WithHint(hint)
		}
	}

	return nil
}

// grantsMaintain reports whether list grants MAINTAIN to a role other than the owner, who does not need it.
func grantsMaintain(list acl.ACL, owner engine.OID) bool {
	return slices.ContainsFunc(list, func(i acl.Item) bool { return i.Granted&acl.Maintain != 0 && i.Grantee != owner })
}
