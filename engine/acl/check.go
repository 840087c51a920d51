package acl

// Has returns those of the requested privileges ("want") that the list grants to the role. It corresponds to
// PostgreSQL's aclmask. Privileges granted to PUBLIC or inherited from other roles count too. The caller must
// handle superusers, who have all privileges.
func (a ACL) Has(roles Roles, role OID, want Privileges) (have Privileges) {
	for _, i := range a {
		if i.Grantee == Public || i.Grantee == role {
			have |= i.Granted & want
		}
	}

	for _, i := range a {
		if i.Granted&want&^have != 0 && i.Grantee != Public && roles.Inherits(role, i.Grantee) {
			have |= i.Granted & want
		}
	}

	return have
}

// Options returns those of the requested privileges ("want") for which the role has the grant option.
func (a ACL) Options(roles Roles, owner, role OID, want Privileges) Privileges {
	return a.options(roles, owner, role, want)
}

type inheritance interface{ Inherits(member, role OID) bool }

// noInheritance implements the inheritance interface by ignoring role memberships, so a role has only its own
// privileges.
type noInheritance struct{}

func (noInheritance) Inherits(member, role OID) bool { return member == role }

func (a ACL) options(roles inheritance, owner, role OID, want Privileges) (have Privileges) {
	if roles.Inherits(role, owner) {
		return want // the owner implicitly has all grant options
	}

	for _, i := range a {
		if i.Option&want&^have != 0 && i.Grantee != Public && roles.Inherits(role, i.Grantee) {
			have |= i.Option & want
		}
	}

	return have
}

// BestGrantor chooses the grantor to record when the given role runs GRANT, like PostgreSQL's select_best_grantor.
// If the role has the owner's privileges, the grantor is the object's owner. Otherwise the candidates are the role
// itself and the roles that it inherits from. The candidate that can grant the most of the requested privileges
// wins. The second result holds the requested privileges that it can grant.
func (a ACL) BestGrantor(roles Roles, owner, role OID, want Privileges) (grantor OID, can Privileges) {
	if role == owner || roles.Superuser(role) {
		return owner, want
	}

	grantor = role
	for _, r := range roles.Inherited(role) {
		have := a.options(noInheritance{}, owner, r, want)
		if have == want {
			return r, have
		}
		if have.Count() > can.Count() {
			grantor = r
			can = have
		}
	}

	return grantor, can
}
