package ddl

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Functions are locked like types (see concurrent.go): useType for a new dependency, extendType for a new
// definition, and redefineType for DROP.

// lockFunction locks a function, unless no other session can see it.
func (s *executor) lockFunction(oid engine.OID, mode engine.LockModes) error {
	if db, ok := s.Session.Changes().Base().DatabaseByOID(s.DatabaseOID()); ok {
		if _, committed := db.FunctionByOID(oid); !committed || engine.IsTemporary(oid) {
			return nil
		}
	}
	return s.LockType(oid, mode)
}

// lockFoundFunction is like lockFound, for a function.
func (s *executor) lockFoundFunction(f *engine.Function, mode engine.LockModes) (again bool, err error) {
	if err := s.lockFunction(f.OID, mode); err != nil {
		return false, err
	}
	now, ok := s.Database().FunctionByOID(f.OID)
	return !ok || now.Version != f.Version, nil
}

// storedExpressions returns the stored expressions of an object. o may be nil.
func storedExpressions(o engine.Object) (texts []string) {
	var checks []engine.Constraint
	switch o := o.(type) {
	case *engine.Table:
		checks = o.Constraints
		for i := range o.Columns {
			if d := o.Columns[i].Default; d != nil {
				texts = append(texts, d.Pieces...)
			}
		}

		for i := range o.Triggers {
			texts = append(texts, o.Triggers[i].When)
		}

	case *engine.Index:
		texts = append(texts, o.Predicate)
		for _, c := range o.Columns {
			texts = append(texts, c.Expression)
		}

	case *engine.Type:
		if o.Domain != nil {
			checks = o.Domain.Checks
			texts = []string{o.Domain.Default}
		}

	case *engine.Function:
		for i := range o.Params {
			texts = append(texts, o.Params[i].Default)
		}
	}

	for i := range checks {
		texts = append(texts, checks[i].Check)
	}

	return texts
}

// functionsCalledBy returns the user-defined functions on which an object depends, in OID order. o may be nil.
func functionsCalledBy(o engine.Object) []engine.OID {
	list := engine.FunctionsIn(storedExpressions(o)...)
	if t, ok := o.(*engine.Table); ok {
		for i := range t.Triggers {
			if oid := t.Triggers[i].Function; engine.IsFunctionOID(oid) {
				list = append(list, oid)
			}
		}

		if t.View != nil {
			for _, u := range t.View.Uses {
				if u.Class == engine.ClassFunction {
					list = append(list, u.OID)
				}
			}
		}
	}

	if f, ok := o.(*engine.Function); ok {
		for _, u := range f.BodyUses() {
			if u.Class == engine.ClassFunction {
				list = append(list, u.OID)
			}
		}
	}

	slices.Sort(list)
	return slices.Compact(list)
}

// lockUsedFunctions locks the functions on which o depends and its previous definition did not. It also rejects a
// permanent object that depends on a temporary function or type, which other sessions cannot see.
func (s *executor) lockUsedFunctions(old, o engine.Object) error {
	permanent := !engine.IsTemporary(o.Key().OID)
	if f, ok := o.(*engine.Function); ok && permanent && usesTemporaryRelation(f) {
		return errTemporaryDependency("table or sequence")
	}

	used := functionsCalledBy(o)
	if len(used) == 0 {
		return nil
	}

	before := functionsCalledBy(old)
	for _, oid := range used {
		_, existed := s.atStart.FunctionByOID(oid)
		if _, exists := s.Database().FunctionByOID(oid); (!exists && !existed) || slices.Contains(before, oid) {
			continue // A literal can contain text that looks like a mark.
		}
		if permanent && engine.IsTemporary(oid) {
			return errTemporaryDependency("function")
		}
		if err := s.lockFunction(oid, useType); err != nil {
			return err
		}
		if _, exists := s.Database().FunctionByOID(oid); !exists {
			return errConcurrentChange()
		}
	}

	return nil
}

func usesTemporaryRelation(f *engine.Function) bool {
	return slices.ContainsFunc(f.Types(), func(typ engine.OID) bool {
		table, _ := engine.TypedTable(typ)
		return engine.IsTemporary(table)
	}) || slices.ContainsFunc(f.Params, func(p engine.FunctionParam) bool {
		return slices.ContainsFunc(engine.RelationsNamed(p.Default), engine.IsTemporary)
	}) || slices.ContainsFunc(f.BodyUses(), func(u engine.Use) bool {
		return u.Class == engine.ClassRelation && engine.IsTemporary(u.OID)
	})
}

func errTemporaryDependency(kind string) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported,
		"seqd does not support permanent objects that depend on a temporary %s", kind).
		WithHint("Make both objects temporary, or both permanent.")
}
