package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
)

// warnOfIncompleteDump warns pg_dump and pg_dumpall about privileges that they omit, because they treat seqd as
// PostgreSQL 15. It is called when a system catalog is scanned. pg_dumpall scans pg_auth_members once, and pg_dump
// scans pg_default_acl once. pg_dumpall always prints the warnings, but pg_dump prints them only in verbose mode.
func warnOfIncompleteDump(s Session, catalog string) {
	if catalog != "pg_auth_members" && catalog != "pg_default_acl" {
		return
	}
	switch program, _ := s.Setting("application_name"); {
	case program == "pg_dumpall" && catalog == "pg_auth_members":
		s.Catalog().Memberships(func(m *engine.Membership) bool {
			warnOfMembership(s, m)
			return true
		})
	case program == "pg_dump" && catalog == "pg_default_acl" && grantsMaintain(s.Database()):
		s.Notice(sqlstate.Warningf(sqlstate.Warning, "the dump omits grants of the MAINTAIN privilege").
			WithHint("Grant the privilege again after you restore the dump, or use seqd backup."))
	}
}

// warnOfMembership sends a warning if a GRANT without INHERIT and SET options would have another effect than m.
func warnOfMembership(s Session, m *engine.Membership) {
	role, ok := s.Catalog().RoleByOID(m.Role)
	member, exists := s.Catalog().RoleByOID(m.Member)
	if !ok || !exists || !m.NoSet && m.Inherits(member) == member.Inherit {
		return
	}
	s.Notice(sqlstate.Warningf(sqlstate.Warning, "the dump omits the INHERIT and SET options for the membership of role \"%s\" in role \"%s\"", member.Name, role.Name).
		WithHint("After you restore the dump, grant the role again WITH INHERIT %t, SET %t.", m.Inherits(member), !m.NoSet))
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
		if slices.ContainsFunc(list, func(i acl.Item) bool { return i.Held&acl.Maintain != 0 }) {
			return true
		}
	}
	return false
}
