package raftfsm

import (
	"slices"

	"seqd/engine"
)

// Two kinds of changes must be visible on every node before they are acknowledged to the client: DDL, and changes
// that invalidate cached sequence values. A node may use cached data only while it holds a cache lease (see
// raftfsm/lease). The leader therefore waits until each node has applied the change or lost its cache lease.

// ChangesCatalog reports whether the command c is DDL that all nodes must see if it succeeds. Changes to worker IDs
// and allocation records do not count as DDL, although they are stored in the catalog. Sessions always read those
// objects from the leader, so a stale copy on another node does no harm.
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
// The parameter "before" is the catalog as it was before the command.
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
