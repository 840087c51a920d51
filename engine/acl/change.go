package acl

import (
	"slices"

	"seqd/protocol/sqlstate"
)

// Roles provides the role membership information that this package needs. engine.Access implements it.
type Roles interface {
	// Inherits reports whether member has the privileges of role. The result is true if the two are the same role,
	// if member is a superuser, or if member belongs to role through a chain of roles that all have INHERIT.
	Inherits(member, role OID) bool
	Superuser(role OID) bool
	// Inherited returns the roles whose privileges member has: member first, then the others
	// in breadth-first order.
	Inherited(member OID) []OID
	// Everywhere returns the privileges that role holds on every object of a kind, regardless of the object's ACL,
	// through pg_read_all_data or pg_write_all_data.
	Everywhere(role OID, kind Kind) Privileges
}

// Change is the part of a GRANT or REVOKE statement that applies to one grantee.
type Change struct {
	Grantee, Grantor OID
	Privileges       Privileges
	// Revoke is set for REVOKE and unset for GRANT.
	Revoke bool
	// Option is set for GRANT … WITH GRANT OPTION. It is also set for REVOKE GRANT OPTION FOR, which revokes only
	// the grant option and keeps the privilege. A plain REVOKE always revokes both.
	Option bool
	// Cascade is set for REVOKE … CASCADE. If the grantee has passed the privileges on to other roles, those
	// grants are revoked too. Without Cascade, such dependent grants make the REVOKE fail.
	Cascade bool
}

// Apply returns the list that results from applying the change c. The receiver must not be nil; call ACL.Or first
// to replace a nil list with the default ACL.
func (a ACL) Apply(roles Roles, owner OID, c Change) (ACL, error) {
	item := Item{Grantee: c.Grantee, Grantor: c.Grantor}
	if !c.Revoke || !c.Option {
		item.Granted = c.Privileges
	}
	if c.Revoke || c.Option {
		item.Option = c.Privileges
	}

	return a.update(roles, owner, item, c.Revoke, c.Cascade)
}

// update returns a copy of the list with one item changed, like PostgreSQL's aclupdate. The changed item is the one
// with the same grantee and grantor as the parameter "mod". It is appended if it does not exist, and removed if it
// has no privileges left.
func (a ACL) update(roles Roles, owner OID, mod Item, revoke, cascade bool) (ACL, error) {
	if !revoke && mod.Option != None {
		if err := a.checkCircularity(roles, owner, mod); err != nil {
			return nil, err
		}
	}

	next := append(make(ACL, 0, len(a)+1), a...)
	i := slices.IndexFunc(next, func(x Item) bool { return x.Grantee == mod.Grantee && x.Grantor == mod.Grantor })
	if i < 0 {
		i = len(next)
		next = append(next, Item{Grantee: mod.Grantee, Grantor: mod.Grantor})
	}

	before := next[i].Option
	if revoke {
		next[i].Granted &^= mod.Granted
		next[i].Option &^= mod.Option
	} else {
		next[i].Granted |= mod.Granted
		next[i].Option |= mod.Option
	}

	lost := before &^ next[i].Option
	if next[i].Granted == None && next[i].Option == None {
		next = slices.Delete(next, i, i+1)
	}
	if lost == None {
		return next, nil
	}

	return next.revokeDependent(roles, owner, mod.Grantee, lost, cascade)
}

// revokeDependent is called when a role has lost grant options. It revokes the privileges that the role granted to
// others by using those options. It corresponds to PostgreSQL's recursive_revoke.
func (a ACL) revokeDependent(roles Roles, owner, grantee OID, lost Privileges, cascade bool) (ACL, error) {
	if grantee == owner {
		return a, nil // the owner always keeps its grant options
	}

	// The role may still have the option from another grantor.
	lost &^= a.options(roles, owner, grantee, lost)
	for lost != None {
		i := slices.IndexFunc(a, func(x Item) bool { return x.Grantor == grantee && x.Granted&lost != 0 })
		if i < 0 {
			break
		}
		if !cascade {
			return nil, sqlstate.New(sqlstate.DependentObjectsStillExist, "dependent privileges exist").
				WithHint("Use CASCADE to revoke them too.")
		}

		var err error
		a, err = a.update(roles, owner,
			Item{Grantee: a[i].Grantee, Grantor: grantee, Granted: lost, Option: lost}, true, true)
		if err != nil {
			return nil, err
		}
	}

	return a, nil
}

// checkCircularity rejects a circular grant, in which a role passes a grant option back to the role that it came
// from. The two roles would then hold the option from each other. They would keep it even after the original grant
// was revoked.
func (a ACL) checkCircularity(roles Roles, owner OID, mod Item) error {
	if mod.Grantor == owner {
		return nil
	}

	// Check whether the grantor would still have the option if the grantee's grant options were revoked with
	// CASCADE.
	without := slices.Clone(a)
	for {
		i := slices.IndexFunc(without, func(x Item) bool { return x.Grantee == mod.Grantee && x.Option != None })
		if i < 0 {
			break
		}
		var err error
		if without, err = without.update(roles, owner, without[i], true, true); err != nil {
			return err
		}
	}

	if mod.Option&^without.options(roles, owner, mod.Grantor, mod.Option) != None {
		return sqlstate.New(sqlstate.InvalidGrantOperation, "grant options cannot be granted back to your own grantor")
	}

	return nil
}

// NewOwner returns the list after a change of ownership, like PostgreSQL's aclnewowner. The new owner replaces the
// old one as both grantee and grantor.
func (a ACL) NewOwner(old, owner OID) ACL {
	if a == nil {
		return nil
	}

	next := make(ACL, 0, len(a))
	for _, i := range a {
		if i.Grantee == old {
			i.Grantee = owner
		}
		if i.Grantor == old {
			i.Grantor = owner
		}

		same := slices.IndexFunc(next, func(x Item) bool { return x.Grantee == i.Grantee && x.Grantor == i.Grantor })
		if same < 0 {
			next = append(next, i)
			continue
		}

		next[same].Granted |= i.Granted
		next[same].Option |= i.Option
	}

	return next
}

// Without returns the list with all grants made by or to role removed, for DROP OWNED.
func (a ACL) Without(roles Roles, owner, role OID) (ACL, error) {
	for a != nil {
		i := slices.IndexFunc(a, func(x Item) bool { return x.Grantee == role || x.Grantor == role })
		if i < 0 {
			break
		}

		next, err := a.update(roles, owner, a[i], true, true)
		if err != nil {
			return nil, err
		}

		a = next
	}

	return a, nil
}
