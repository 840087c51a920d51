package ddl

import (
	"maps"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/query"
)

// A statement sees the changes that other transactions commit while it runs, above all while it waits for
// a lock. Three rules keep it from acting on an outdated definition:
//
//   - After a statement has locked an object, it looks the object up again (lockFound, lockFoundSequence,
//     lockFoundType, lockDropPlan).
//   - engine.Tx rejects a write that was derived from an outdated version.
//   - changes.Put locks the types that an object starts to depend on.
//
// Stored expressions name enum labels by their text, and rows are checked against a domain only when they
// are written. So a transaction that starts to depend on a type excludes one that changes the type.
const (
	// useType is held by a transaction that adds an expression that names the type, or a column of the domain.
	useType = engine.RowShare
	// extendType is held for a change that cannot invalidate a dependent object, such as ADD VALUE.
	extendType = engine.ShareUpdateExclusive
	// redefineType is held for RENAME VALUE, ALTER DOMAIN and DROP.
	redefineType = engine.Exclusive
)

// changes is the transaction's private catalog as a statement writes to it.
type changes struct {
	*engine.Tx
	s *executor
}

// Changes returns the transaction's private catalog.
func (s *executor) Changes() changes { return changes{s.Session.Changes(), s} }

// Put is engine.Tx.Put with protection against concurrent transactions.
func (c changes) Put(o engine.Object) error {
	old := c.Get(o.Key())
	if err := c.s.protectKeyTables(old, o); err != nil {
		return err
	}
	if err := c.s.lockUsedTypes(old, o); err != nil {
		return err
	}
	if err := c.s.lockUsedFunctions(old, o); err != nil {
		return err
	}
	if err := c.pinSequences(old, o); err != nil {
		return err
	}
	if err := c.s.rejectTemporaryConstants(old, o); err != nil {
		return err
	}
	if err := c.s.rejectRoleConstants(old, o); err != nil {
		return err
	}
	if err := c.s.rejectGoPatterns(old, o); err != nil {
		return err
	}

	return c.Tx.Put(o)
}

func errConcurrentChange() *sqlstate.Error {
	return engine.ErrConcurrentUpdate().
		WithDetail("Another transaction changed or dropped an object that this statement depends on.").
		WithHint("Retry the transaction.")
}

// pinSequences rewrites, unchanged, the sequences in the new defaults of a domain or a function. The
// commit does not check this dependency, but it checks the version of every object that is written. So either
// this transaction or a concurrent DROP SEQUENCE fails, and nextval does not have to wait for a lock.
func (c changes) pinSequences(old, o engine.Object) error {
	before := defaultRelations(old)
	for _, oid := range defaultRelations(o) {
		if seq, ok := c.Database().SequenceByOID(oid); ok && !slices.Contains(before, oid) {
			if err := c.Tx.Put(seq); err != nil {
				return err
			}
		}
	}

	return nil
}

// defaultRelations returns the relations in the defaults of a domain or a function. o may be nil.
func defaultRelations(o engine.Object) (list []engine.OID) {
	switch o := o.(type) {
	case *engine.Type:
		if o.Domain != nil {
			list = engine.RelationsNamed(o.Domain.Default)
		}
	case *engine.Function:
		for i := range o.Params {
			list = append(list, engine.RelationsNamed(o.Params[i].Default)...)
		}
	}

	return list
}

// typeUse is a dependency of an object on an enum or a domain.
type typeUse struct {
	typ    engine.OID
	text   string // the stored expression that names the type, if any
	column int    // otherwise the number of the column that has the domain
}

// typeUses returns the dependencies of an object that the commit does not check. o may be nil.
func typeUses(o engine.Object) map[typeUse]bool {
	uses := map[typeUse]bool{}
	add := func(texts ...string) {
		for _, text := range texts {
			pgtypes.ReplaceMarks(text, func(oid pgtypes.OID) string {
				if typ := engine.DefinedType(engine.OID(oid)); typ != engine.InvalidOID {
					uses[typeUse{typ: typ, text: text}] = true
				}
				return ""
			})
		}
	}

	add(storedExpressions(o)...)
	if t, ok := o.(*engine.Table); ok && t.View == nil {
		for i, c := range t.Columns {
			if c.Domain != engine.InvalidOID {
				uses[typeUse{typ: engine.DefinedType(c.Domain), column: i + 1}] = true
			}
		}
	}

	return uses
}

// lockUsedTypes locks the types on which o depends in a way that its previous definition did not. It fails
// if one was dropped, or a label that o names was renamed, since the statement began.
func (s *executor) lockUsedTypes(old, o engine.Object) error {
	uses := typeUses(o)
	before := typeUses(old)
	maps.DeleteFunc(uses, func(u typeUse, _ bool) bool { return before[u] })

	for _, u := range slices.SortedFunc(maps.Keys(uses), func(a, b typeUse) int { return int(a.typ) - int(b.typ) }) {
		seen, ok := s.atStart.TypeByOID(u.typ)
		if !ok {
			seen, _ = s.Database().TypeByOID(u.typ)
		}

		now, err := s.lockWithBaseDomains(u.typ)
		if err != nil {
			return err
		}
		if seen != nil && seen.Version != now.Version && !engine.IsPrivate(now.Version) &&
			namesRenamedLabel(u.text, seen, now) {
			return errConcurrentChange()
		}
	}

	return nil
}

// lockWithBaseDomains takes the useType lock on a type and on the domains that it is based on. It returns
// the type's current definition.
func (s *executor) lockWithBaseDomains(oid engine.OID) (*engine.Type, error) {
	if err := s.lockType(oid, useType); err != nil {
		return nil, err
	}

	t, ok := s.Database().TypeByOID(oid)
	if !ok {
		return nil, errConcurrentChange()
	}
	if t.Domain == nil || t.Domain.Over == engine.InvalidOID {
		return t, nil
	}

	_, err := s.lockWithBaseDomains(engine.DefinedType(t.Domain.Over))
	return t, err
}

// namesRenamedLabel reports whether a stored expression names a label that differs between two versions
// of an enum.
func namesRenamedLabel(text string, before, after *engine.Type) bool {
	return slices.ContainsFunc(before.Labels, func(l engine.Label) bool {
		at := labelAt(after, l.Name)
		return (at < 0 || after.Labels[at].OID != l.OID) &&
			query.RenamedLabel(text, pgtypes.OID(before.OID), l.Name, l.Name+"x") != text
	})
}

// lockType locks a type, unless the transaction has created it.
func (s *executor) lockType(oid engine.OID, mode engine.LockModes) error {
	if db, ok := s.Session.Changes().Base().DatabaseByOID(s.DatabaseOID()); ok {
		if _, committed := db.TypeByOID(oid); !committed {
			return nil
		}
	}
	return s.LockType(oid, mode)
}

// lockFoundType is like lockFound, for a type.
func (s *executor) lockFoundType(t *engine.Type, mode engine.LockModes) (again bool, err error) {
	if err := s.lockType(t.OID, mode); err != nil {
		return false, err
	}
	now, ok := s.Database().TypeByOID(t.OID)
	return !ok || now.Version != t.Version, nil
}
