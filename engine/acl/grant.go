package acl

import "seqd/protocol/sqlstate"

// Grant holds the arguments of a GRANT or REVOKE statement.
type Grant struct {
	Grantees   []OID
	Privileges Privileges
	// All is set for ALL PRIVILEGES. It suppresses the warning that only some of the privileges could be granted.
	All     bool
	Revoke  bool
	Option  bool // WITH GRANT OPTION or GRANT OPTION FOR
	Cascade bool
}

// Outcome describes how much of a GRANT or REVOKE took effect.
type Outcome byte

// Values of Outcome.
const (
	Whole   Outcome = iota
	Part            // PostgreSQL warns that not all privileges were granted
	Nothing         // PostgreSQL warns that no privileges were granted
	Denied          // the statement fails with 42501 (insufficient_privilege)
)

// Execute returns an object's ACL after a role ("actor") runs the GRANT or REVOKE statement g. The receiver is the
// object's current ACL and can be nil. The result can be nil only if there is an error or the outcome is Denied.
func (a ACL) Execute(roles Roles, kind Kind, owner, actor OID, g Grant) (ACL, Outcome, error) {
	list := a.Or(kind, owner)
	next, outcome, err := list.execute(roles, kind, list, owner, actor, g)
	if outcome == Denied {
		next = a
	}
	return next, outcome, err
}

// ExecuteOnColumn is like Execute, but for a column. Grant options on the whole relation also apply. The result is
// nil if no grants remain.
func (a ACL) ExecuteOnColumn(roles Roles, kind Kind, relation ACL, owner, actor OID, g Grant) (ACL, Outcome, error) {
	effective := append(append(ACL{}, relation.Or(kind, owner)...), a...)
	g.All = g.Privileges == All(Column) // as in PostgreSQL, listing every column privilege counts as ALL PRIVILEGES

	next, outcome, err := a.execute(roles, Column, effective, owner, actor, g)
	if len(next) == 0 {
		next = nil
	}

	return next, outcome, err
}

// execute returns the list after a role ("actor") runs a GRANT or REVOKE. The parameter "effective" is the ACL that
// determines which privileges this role may grant. It can differ from the receiver: for a column, the grant options
// on the whole relation count too.
func (a ACL) execute(roles Roles, kind Kind, effective ACL, owner, actor OID, g Grant) (ACL, Outcome, error) {
	grantor, can := effective.BestGrantor(roles, owner, actor, g.Privileges)
	if can == None && !roles.Superuser(grantor) && roles.Everywhere(grantor, kind) == None &&
		effective.Has(roles, grantor, Valid(kind)) == None &&
		effective.Options(roles, owner, grantor, Valid(kind)) == None {
		return a, Denied, nil
	}

	list := a
	outcome := Whole
	switch {
	case can == None:
		outcome = Nothing
	case !g.All && can != g.Privileges:
		outcome = Part
	}

	for _, grantee := range g.Grantees {
		if !g.Revoke && g.Option && grantee == Public {
			return nil, outcome, sqlstate.New(sqlstate.InvalidGrantOperation,
				"grant options can only be granted to roles")
		}

		var err error
		list, err = list.Apply(roles, owner, Change{
			Grantee:    grantee,
			Grantor:    grantor,
			Privileges: can,
			Revoke:     g.Revoke,
			Option:     g.Option,
			Cascade:    g.Cascade,
		})
		if err != nil {
			return nil, outcome, err
		}
	}

	return list, outcome, nil
}

// Warning returns PostgreSQL's warning for a GRANT or REVOKE that took effect only partly (Part) or not at all
// (Nothing). For other outcomes it returns nil. The last argument is the quoted name of the object.
func (o Outcome) Warning(g Grant, about string) *sqlstate.Error {
	code := sqlstate.PrivilegeNotGranted
	verb := "were granted"
	if g.Revoke {
		code = sqlstate.PrivilegeNotRevoked
		verb = "could be revoked"
	}

	switch o {
	case Part:
		return sqlstate.Warningf(code, "not all privileges %s for %s", verb, about)
	case Nothing:
		return sqlstate.Warningf(code, "no privileges %s for %s", verb, about)
	}

	return nil
}
