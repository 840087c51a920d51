package engine

import "reflect"

// Applying a large commit can take seconds. To avoid blocking other commands, the commit can be applied to a copy
// of the Store. Meanwhile the original Store applies later commands, as long as they are independent of the commit.
// The function Conflicts tests for that. Finally, Store.Merge combines the two Stores.

// Conflicts reports whether a change to a sequence's position must wait until an earlier command has been applied.
// It must wait if applying the two in the opposite order could give a different result.
//
// The parameter c is the catalog as it was before the earlier command. If that command is a Commit, the parameter
// "writes" must hold the Commit's writes, keyed by relation OID.
func Conflicts(earlier Command, writes map[OID]Write, c *Catalog, id SequenceID) bool {
	switch earlier := earlier.(type) {
	case *Commit:
		w, ok := writes[id.Sequence]
		if !ok || earlier.Database != id.Database {
			return false
		}

		put, ok := w.(*PutSequence)
		if !ok {
			return true
		}

		d, ok := c.DatabaseByOID(id.Database)
		if !ok {
			return true
		}

		old, ok := d.SequenceByOID(id.Sequence)
		if !ok {
			return true
		}

		return !allocatesLike(old, &put.Sequence) || !put.definesOnly()

	case *CreateDatabase:
		return id.Database == earlier.Template || id.Database == earlier.Database.OID

	case *DropDatabase:
		return id.Database == earlier.OID

	case *Allocate, *Tick:
		return false
	}

	return true
}

// allocatesLike reports whether two definitions of a sequence agree in everything that can affect a reservation, or
// what the state machine records about it.
func allocatesLike(a, b *Sequence) bool {
	return a.Params == b.Params && a.Offline() == b.Offline() && a.ValueOptions() == b.ValueOptions()
}

// ReplacesPosition reports whether a write drops an existing sequence, or stores a position for it.
func ReplacesPosition(w Write) bool {
	switch w := w.(type) {
	case *DropSequence:
		return true
	case *PutSequence:
		return w.Expect != 0 && !w.definesOnly()
	}

	return false
}

// definesOnly reports whether w changes the definition of an existing sequence without affecting its position.
func (w *PutSequence) definesOnly() bool {
	rest := *w
	rest.Sequence = Sequence{}
	rest.Expect = 0
	return w.Expect != 0 && reflect.ValueOf(rest).IsZero()
}

// Merge adds to s the changes that were made in a copy of s. The first argument is the copy before those changes,
// and the second is the copy after them. The result is the same as if s had applied all commands in Raft log order.
//
// Invariant: since the copy was made, nothing but sequence positions and keys has changed in s. Conflicts returned
// false for each of those positions, and KeyScope.Overlaps for each Allocate.
func (s *Store) Merge(start, next *Store) {
	s.catalog = next.catalog
	s.rows = denseFork(next.rows)
	s.contents = nil
	s.lastTransaction = next.lastTransaction

	// Start from the positions of the copy, and add the positions that have changed in s.
	positions := tableFork(next.positions)
	s.owner = &owner{}
	tableAll(s.positions, func(db OID, own dense[packed]) bool {
		base, _ := tableGet(start.positions, db)
		merged, exists := tableGet(next.positions, db)
		if own.root == base.root || !exists {
			return true
		}
		if merged.root == base.root { // Only s has changed positions of this database.
			tablePut(&positions, db, own)
			return true
		}

		merged.owner = s.owner
		changed(base.root, own.root, func(oid OID, p packed) { densePut(&merged, oid, p) })
		tablePut(&positions, db, merged)
		return true
	})
	s.positions = positions

	s.mergeKeys(start, next)
}

// changed compares two versions of a radix tree. It yields the entries that were added or modified in
// the newer version. The newer version must still contain every OID of the older one.
func changed[V comparable](was, now *node[V], yield func(OID, V)) {
	if was == now {
		return
	}

	for _, c := range now.children {
		changed(within(was, c), c, yield)
	}

	if now.level > 0 {
		return
	}

	before := dense[V]{root: was}
	nodeAll(now, func(oid OID, p V) bool {
		if old, ok := denseGet(before, oid); !ok || old != p {
			yield(oid, p)
		}
		return true
	})
}

// within descends from n to the first node whose level is at most that of other, following the range of other. It
// returns nil if n has no entries in that range. n may be nil.
func within[V any](n *node[V], other *node[V]) *node[V] {
	for n != nil && n.level > other.level {
		i, _, found := slotOf(n, other.first)
		if !found || !covers(n, other.first) {
			return nil
		}
		n = n.children[i]
	}

	return n
}
