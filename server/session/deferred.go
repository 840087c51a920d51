package session

import (
	"maps"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/query"
)

// deferredConstraints holds a transaction's pending constraint checks and the modes chosen with SET CONSTRAINTS. A
// savepoint keeps a shallow copy of this struct, so existing slice elements and maps must never be modified in
// place.
type deferredConstraints struct {
	checks query.DeferredChecks
	// These fields hold the modes chosen with SET CONSTRAINTS; true means DEFERRED. modeByConstraint covers the
	// constraints that were listed by name. modeForAll covers the rest, and is nil until SET CONSTRAINTS ALL has run.
	modeByConstraint map[engine.OID]bool
	modeForAll       *bool
}

// isDeferred reports whether a constraint is currently checked at the end of the transaction.
func (p *deferredConstraints) isDeferred(c *engine.Constraint) bool {
	if !c.Deferrable {
		return false
	}
	if d, named := p.modeByConstraint[c.OID]; named {
		return d
	}
	if p.modeForAll != nil {
		return *p.modeForAll
	}

	return c.Deferred
}

// Deferred implements query.Session. It reports whether the constraint is checked at the end of the transaction.
func (e evaluator) Deferred(c *engine.Constraint) bool { return e.s.tx.deferred.isDeferred(c) }

// DeferredChecks implements query.Session.
func (e evaluator) DeferredChecks() *query.DeferredChecks { return &e.s.tx.deferred.checks }

// checkDeferred runs the pending checks of constraints that are no longer deferred. If atEnd is true, it runs all
// pending checks.
func (s *state) checkDeferred(atEnd bool) error {
	p := &s.tx.deferred
	if p.checks.Len() == 0 {
		return nil
	}

	keep := func(c *engine.Constraint) bool { return !atEnd && p.isDeferred(c) }
	if err := p.checks.Run(s.session.evaluator(), keep); err != nil {
		return s.clientError(err)
	}

	return nil
}

// CheckTableNotInUse returns an error if a table has pending constraint checks or is used by a running query, like
// PostgreSQL's CheckTableNotInUse. Otherwise the table is in use until the DDL statement ends.
func (x ddlSession) CheckTableNotInUse(r engine.Relation, statement string) error {
	s := x.s
	oid := r.Key().OID
	if s.usedByActiveQuery(func(table engine.OID) bool { return table == oid }) ||
		s.session.evaluator().Running().Changes(oid) {
		_, name := r.Where()
		return query.ErrInUse(statement, name)
	}
	if statement != "TRUNCATE" { // Its triggers can write to the table, and query.Running protects it from DDL.
		s.tx.altered = append(s.tx.altered, alteredTable{oid, s.tx.frame.level()})
	}
	if s.tx.deferred.checks.HasTable(oid) {
		_, name := r.Where()
		return sqlstate.Errorf(sqlstate.ObjectInUse, "cannot %s \"%s\" because it has pending trigger events",
			statement, name)
	}

	return nil
}

// setConstraints executes SET CONSTRAINTS. Making a constraint IMMEDIATE runs its pending checks.
func (s *state) setConstraints(c *parser.ConstraintsSetStmt) (string, error) {
	const tag = "SET CONSTRAINTS"
	s.warnOutsideBlock(tag)
	p := &s.tx.deferred
	if c.Constraints == nil {
		p.modeForAll = &c.Deferred
		p.modeByConstraint = nil
		return tag, s.checkDeferred(false)
	}

	named := maps.Clone(p.modeByConstraint)
	if named == nil {
		named = map[engine.OID]bool{}
	}

	for _, name := range c.Constraints {
		found, err := s.constraintsNamed(name)
		if err != nil {
			return "", err
		}

		for _, x := range found {
			switch {
			case x.Deferrable:
				named[x.OID] = c.Deferred
			case c.Deferred:
				return "", sqlstate.Errorf(sqlstate.WrongObjectType, "constraint \"%s\" is not deferrable", name.Name)
			}
		}
	}

	p.modeByConstraint = named
	return tag, s.checkDeferred(false)
}

// constraintsNamed returns the constraints with the given name. The search stops at the first schema in the search
// path that has a match. There can be several matches, because tables in one schema can use the same constraint
// name.
func (s *state) constraintsNamed(name parser.RangeVar) (found []*engine.Constraint, err error) {
	if err := s.identity.CheckDatabaseName(name); err != nil {
		return nil, err
	}

	schemas := s.identity.SearchPath()
	if name.Schema != "" {
		schema, ok := s.identity.FindSchema(name.Schema)
		if !ok {
			return nil, namespace.NoSchema(name.Schema)
		}
		schemas = []engine.OID{schema.OID}
	}

	for _, schema := range schemas {
		s.db().RelationsIn(schema, func(r engine.Relation) bool {
			if t, ok := r.(*engine.Table); ok {
				if c := t.Constraint(name.Name); c != nil {
					found = append(found, c)
				}
			}
			return true
		})

		if len(found) > 0 {
			return found, nil
		}
	}

	return nil, sqlstate.Errorf(sqlstate.UndefinedObject, "constraint \"%s\" does not exist", name.Name)
}

// rollbackTo restores an earlier copy of p. Later copies become invalid.
func (p *deferredConstraints) rollbackTo(saved deferredConstraints) {
	*p = saved
	p.checks.DropLater()
}
