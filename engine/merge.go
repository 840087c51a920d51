package engine

import "reflect"

// Applying a large commit can take seconds. To avoid blocking other commands, the commit can be applied to a copy
// of the Store. Meanwhile the original Store applies later commands that are independent of the commit. The
// function Conflicts detects the commands that are not independent, and Store.Merge combines the two results.

// Conflicts reports whether a command that changes the position of the given sequence must wait until an earlier
// command has been applied, because their order affects the result. If the earlier command is a Commit, the map
// writes must hold its writes, keyed by relation OID. The argument c is the catalog before either command.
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
		return !ok || old.Params != put.Sequence.Params || !put.definesOnly()
	case *CreateDatabase:
		return id.Database == earlier.Template || id.Database == earlier.Database.OID
	case *DropDatabase:
		return id.Database == earlier.OID
	}
	return true
}

// definesOnly reports whether w changes the definition of an existing sequence without affecting its position.
func (w *PutSequence) definesOnly() bool {
	rest := *w
	rest.Sequence, rest.Expect = Sequence{}, 0
	return w.Expect != 0 && reflect.ValueOf(rest).IsZero()
}

// Merge incorporates into s the effects of commands that were applied to a copy of s. The argument start is the
// state at the time of copying, and the argument next is the copy after those commands.
//
// Invariant: since the copy was made, only sequence positions have changed in s, and only those for which Conflicts
// returned false. The result is then the same as if s had applied all commands in Raft log order.
func (s *Store) Merge(start, next *Store) {
	s.catalog, s.rows, s.contents = next.catalog, next.rows.fork(), nil
	positions := next.positions.fork()
	s.owner = &owner{}
	s.positions.all(func(db OID, now dense[packed]) bool {
		was, _ := start.positions.get(db)
		then, there := next.positions.get(db)
		if now.root == was.root || !there {
			return true
		}
		if then.root == was.root {
			positions.put(db, now)
			return true
		}
		then.owner = s.owner
		changed(was.root, now.root, func(oid OID, p packed) { then.put(oid, p) })
		positions.put(db, then)
		return true
	})
	s.positions = positions
}

// changed compares an older and a newer version of a tree of positions, and yields the entries that were added or
// modified in the newer one. The newer version must still contain every OID of the older one.
func changed(was, now *node[packed], yield func(OID, packed)) {
	if was == now {
		return
	}
	before := dense[packed]{root: was}
	for i, c := range now.children {
		var old *node[packed]
		if was != nil && was.first == now.first && was.level == now.level {
			old = was.children[i]
		}
		changed(old, c, yield)
	}
	if now.level > 0 {
		return
	}
	now.all(func(oid OID, p packed) bool {
		if old, ok := before.get(oid); !ok || old != p {
			yield(oid, p)
		}
		return true
	})
}
