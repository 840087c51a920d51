package raftfsm

import (
	"slices"

	"seqd/engine"
)

// DDL, and changes that invalidate cached values, must be visible on every node before they are acknowledged to the
// client. The leader waits until each node has applied such a change or its cache lease has expired (see
// raftfsm/lease).

// ChangesCatalog reports whether c counts as DDL if it succeeds. Worker IDs and allocation records are also stored
// in the catalog, but changing them does not count, because sessions read them through the leader.
func ChangesCatalog(c engine.Command) bool {
	switch c := c.(type) {
	case *engine.CreateDatabase, *engine.DropDatabase, *engine.SkipAll:
		return true
	case *engine.Commit:
		return slices.ContainsFunc(c.Writes, func(w engine.Write) bool { return !engine.KeyOf(w).Bookkeeping() })
	}
	return false
}

// invalidates reports whether the leader must wait for the other nodes to apply a command before acknowledging it.
// before is the catalog to which the command was applied.
func invalidates(before *engine.Catalog, index uint64, c engine.Command, r engine.Result) bool {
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
