package query

import (
	"cmp"
	"slices"
	"strings"

	"seqd/engine"
	"seqd/engine/acl"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/function"
)

// readRelation is a relation that a statement reads. source is nil for a view.
type readRelation struct {
	relation engine.OID
	source   *relationSource
	view     *subquerySource // Set for a user-defined view.
	// changed is set if the statement modifies the table. It then needs SELECT only if it reads a column.
	changed bool
	// as is the owner of the view that names the relation, or 0 if the current user needs the privilege.
	as engine.OID
	// use lists the columns that are read from a view or by a view. It is nil if source lists them.
	use *columnUse
	// when, if not nil, lists the columns that a statement reads from the view that it modifies. If there are none, no
	// privilege is needed.
	when *columnUse
}

// columnUse collects the columns of a relation that a query refers to.
type columnUse struct {
	columns []int16
	whole   bool // the whole row, whichever columns it has
}

func (u *columnUse) watch(r *namespaceItem) {
	for _, list := range [][]relColumn{r.columns, r.system} {
		for i := range list {
			list[i].use = u
		}
	}
}

func (u *columnUse) note(column int16) {
	if u != nil && !slices.Contains(u.columns, column) {
		u.columns = append(u.columns, column)
	}
}

// allowAs returns an error if a role lacks a privilege on a relation. Role 0 means the current user.
func allowAs(s function.Session, role, relation engine.OID, p acl.Privileges) error {
	if _, ok := s.Database().RelationByOID(relation); ok && role == 0 {
		return s.Allow(relation, p)
	}
	return function.AllowRelation(s, cmp.Or(role, function.CurrentRole(s)), relation, p)
}

// checkOpen calls engine.Access.CheckOpen. Role 0 means the current user.
func checkOpen(s function.Session, role, relation engine.OID) error {
	db := s.Database()
	if !db.IsClosed(relation) {
		return nil
	}
	return engine.Access{Catalog: s.Catalog(), Database: db}.CheckOpen(cmp.Or(role, function.CurrentRole(s)), relation)
}

// Allowed returns an error if the current user lacks a privilege that the plan requires. It does not run the plan.
func (p *Plan) Allowed(s Session) error {
	r := &execution{Session: s}
	if err := mayChange(r, p.changes); err != nil {
		return err
	}
	return p.mayStart(r)
}

// ForNewTable marks the INSERT with which CREATE TABLE AS fills its table. That needs no INSERT privilege, and does
// not count as a change of rows for Session.AllowRowChanges.
func (p *Plan) ForNewTable() {
	p.change.newTable = true
	p.changes = slices.DeleteFunc(p.changes, func(c rowAccess) bool { return c.privilege == acl.Insert })
}

// mayUseViews rejects access to user-defined views if the setting restrict_nonsystem_relation_kind forbids it.
func mayUseViews(s function.Session, reads []readRelation) error {
	for _, r := range reads {
		if r.source != nil {
			continue
		}

		if t, ok := s.Database().TableByOID(r.relation); ok && t.View != nil {
			kinds, _ := s.Setting("restrict_nonsystem_relation_kind")
			if !strings.Contains(strings.ToLower(kinds), "view") {
				return nil
			}
			return sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState,
				"access to non-system view \"%s\" is restricted", t.Name)
		}
	}

	return nil
}

// mayRead returns an error if the user lacks the SELECT privilege on a relation. Most importantly, this protects the
// passwords in pg_authid.
func mayRead(s function.Session, reads []readRelation) error {
	for _, r := range reads {
		if (r.changed && len(r.source.used) == 0 && r.source.unusedSystem) || (r.when != nil && r.when.columns == nil) {
			continue
		}
		if err := allowAs(s, r.as, r.relation, acl.Select); err != nil && !mayReadColumns(s, r) {
			return err
		}
		if err := checkOpen(s, r.as, r.relation); err != nil {
			return err
		}
	}

	return nil
}

// pgSubscription is the only system catalog with privileges on columns. Every role can read all of its columns except
// subconninfo, and pg_dump relies on that.
const pgSubscription engine.OID = 6100

// mayReadColumns reports whether the role has the SELECT privilege on all columns of a table that a statement uses. If
// the statement uses none, as count(*) does, the privilege on any column is sufficient.
func mayReadColumns(s function.Session, r readRelation) bool {
	if r.relation == pgSubscription && r.use == nil && r.source.unusedSystem {
		return !slices.ContainsFunc(r.source.used, func(c int) bool {
			return r.source.rel.Columns()[c].Name == "subconninfo"
		})
	}

	t, ok := s.Database().TableByOID(r.relation)
	if !ok || (r.use == nil && (r.source.used == nil || !r.source.unusedSystem)) {
		return false
	}

	access := engine.Access{Catalog: s.Catalog(), Database: s.Database()}
	user := cmp.Or(r.as, function.CurrentRole(s))
	may := func(c *engine.Column) bool {
		return c != nil && c.ACL != nil && access.Has(user, acl.Column, t.Owner, c.ACL, acl.Select) != 0
	}

	use := r.use
	if use == nil {
		use = &columnUse{}
		for _, c := range r.source.used {
			use.note(r.source.rel.Columns()[c].Attnum)
		}
	}

	if slices.ContainsFunc(use.columns, func(n int16) bool { return !may(t.ColumnAt(n)) }) ||
		(use.whole && slices.ContainsFunc(t.Columns, func(c engine.Column) bool { return !c.Dropped && !may(&c) })) {
		return false
	}

	return len(use.columns) > 0 ||
		slices.ContainsFunc(t.Columns, func(c engine.Column) bool { return !c.Dropped && may(&c) })
}

// readable reports whether an error message may show the values of a key, which could come from columns that a view
// hides.
func (k *indexKey) readable(s function.Session) bool {
	use := &columnUse{}
	for _, c := range k.index.Columns {
		use.note(c.Number)
	}
	return mayRead(s, []readRelation{{relation: k.rel.t.OID, use: use}}) == nil
}

// mayChange returns an error if the user lacks a privilege that the changes require.
func mayChange(s function.Session, changes []rowAccess) error {
	access := engine.Access{Catalog: s.Catalog(), Database: s.Database()}
	user := function.CurrentRole(s)
	for _, c := range changes {
		if c.catalog != "" {
			if err := requireSuperuser(s, c.catalog); err != nil {
				return err
			}
			continue
		}

		if err := checkOpen(s, c.as, c.table); err != nil {
			return err
		}

		refused := allowAs(s, c.as, c.table, c.privilege)
		if refused == nil {
			continue
		}

		t, ok := s.Database().TableByOID(c.table)
		if !ok {
			return refused
		}

		may := func(column engine.Column) bool {
			return !column.Dropped && column.ACL != nil &&
				access.Has(cmp.Or(c.as, user), acl.Column, t.Owner, column.ACL, c.privilege) != 0
		}

		lacks := func(n int16) bool { return t.ColumnAt(n) == nil || !may(*t.ColumnAt(n)) }
		if (len(c.columns) == 0 && !(c.anyColumn && slices.ContainsFunc(t.Columns, may))) ||
			slices.ContainsFunc(c.columns, lacks) {
			return refused
		}
	}

	return nil
}

// mayExecute returns an error if the current user lacks the EXECUTE privilege on one of the functions.
func mayExecute(s function.Session, functions []uint32) error {
	for _, oid := range functions {
		if fn, ok := s.Database().FunctionByOID(engine.OID(oid)); ok {
			if err := mayCall(s, fn); err != nil {
				return err
			}
		} else if f, ok := builtin.FunctionByOID(oid); ok &&
			!function.HasPrivilege(s, acl.Function, engine.OID(oid), acl.Execute) {
			return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied for function %s", f.Name)
		}
	}

	return nil
}
