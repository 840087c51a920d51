package raftfsm

import (
	"slices"

	"seqd/engine"
)

// Some changes must be visible on every node before they are acknowledged: DDL, and changes that
// invalidate cached values. The leader waits until each node has applied such a change or has lost its
// grant (see lease.Grants).

// ChangesCatalog reports whether a command that has succeeded is DDL. Worker IDs and audit records are
// stored in the catalog as well, but they do not count, because sessions ask the leader for them.
func ChangesCatalog(c engine.Command) bool {
	switch c := c.(type) {
	case *engine.CreateDatabase, *engine.DropDatabase, *engine.SkipAll:
		return true
	case *engine.Commit:
		return slices.ContainsFunc(c.Writes, func(w engine.Write) bool { return !engine.KeyOf(w).Bookkeeping() })
	}
	return false
}

// voids reports whether the leader must wait for the other nodes after a command. before is the catalog
// to which the command was applied.
func voids(before *engine.Catalog, index uint64, c engine.Command, r engine.Result) bool {
	if r.Err == nil && ChangesCatalog(c) {
		return true
	}
	return slices.ContainsFunc(r.Effects, func(e engine.Effect) bool {
		if !e.EndsEpoch(index) {
			return false
		}
		db, ok := before.DatabaseByOID(e.ID.Database)
		if !ok {
			return false
		}
		s, ok := db.SequenceByOID(e.ID.Sequence)
		return ok && (s.Params.Cache > 1 || s.Order != engine.OrderStrict) // Sessions or nodes may have cached values.
	})
}
