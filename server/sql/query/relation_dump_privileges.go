package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
)

// pg_dump and pg_dumpall treat seqd as PostgreSQL 15, so they cannot write the privileges of later versions.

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

// warnOfMaintain sends a warning if the database has a grant of the MAINTAIN privilege. A copy without it only rejects
// more statements, whereas an error would let any owner block the database's dumps.
func warnOfMaintain(s Session) {
	if grantsMaintain(s.Database()) {
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "the dump omits grants of the MAINTAIN privilege").
			WithHint("Grant the privilege again after you restore the dump, or use seqd backup."))
	}
}

// grantsMaintain reports whether a table's privileges or the default privileges of a database include MAINTAIN.
func grantsMaintain(d *engine.Database) bool {
	for o := range d.Objects {
		var list acl.ACL
		switch o := o.(type) {
		case *engine.Table:
			list = o.ACL
		case *engine.DefaultACL:
			list = o.ACL
		}

		if slices.ContainsFunc(list, func(i acl.Item) bool { return i.Granted&acl.Maintain != 0 }) {
			return true
		}
	}

	return false
}
