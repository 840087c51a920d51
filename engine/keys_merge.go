package engine

import (
	"slices"

	"seqd/engine/counters"
)

// KeyScope describes the sequences whose keyed calls can have a different outcome depending on whether they are
// applied before or after a command. It plays the role for keys that Conflicts plays for positions.
type KeyScope struct {
	all       bool
	databases [2]OID // the databases that are affected as a whole; unused elements are InvalidOID
	sequences map[SequenceID]bool
	list      []SequenceID // the keys of sequences
	// writes holds the relations that a Commit changes in the given database.
	writes   map[OID]Write
	database OID
	onlyKeys bool
}

// OnlyKeys reports whether the command changes nothing but the keys and requests of some sequences.
func (k *KeyScope) OnlyKeys() bool { return k.onlyKeys }

func (k *KeyScope) add(id SequenceID) {
	if !k.sequences[id] {
		k.sequences[id] = true
		k.list = append(k.list, id)
	}
}

// KeyScopeOf returns the scope of a command. If the command is a Commit, the second argument must hold its writes,
// keyed by relation OID.
func KeyScopeOf(c Command, writes map[OID]Write) KeyScope {
	k := KeyScope{sequences: map[SequenceID]bool{}}
	switch c := c.(type) {
	case *Commit:
		k.writes = writes
		k.database = c.Database
		k.onlyKeys = changesOnlyKeys(c)
		for i := range c.Keys {
			k.add(SequenceID{c.Database, c.Keys[i].Sequence})
		}
		if changesKeysExtension(c) {
			k.databases[0] = c.Database
		}
	case *Allocate:
		k.onlyKeys = true
		for i := range c.Calls {
			k.add(c.Calls[i].ID)
		}
	case *CreateDatabase:
		k.databases = [2]OID{c.Template, c.Database.OID}
	case *DropDatabase:
		k.databases[0] = c.OID
	default:
		k.all = true
	}

	return k
}

// changesOnlyKeys reports whether c changes nothing but the keys and requests of the sequences that c.Keys lists.
func changesOnlyKeys(c *Commit) bool {
	otherChanges := len(c.Writes) + len(c.Rows) + len(c.Notifications)
	return otherChanges == 0 && !c.ClearKeys && c.TransactionID == 0
}

// changesKeysExtension reports whether c writes the extension KeysExtension, or discards all keys of its database.
func changesKeysExtension(c *Commit) bool {
	for _, w := range c.Writes {
		if _, sequence := w.(*PutSequence); !sequence && w.key() == keysExtensionKey {
			return true
		}
	}
	return c.ClearKeys
}

// Covers reports whether the keyed calls on a sequence must be applied after the command that k describes.
func (k *KeyScope) Covers(id SequenceID) bool {
	if k.all || k.sequences[id] {
		return true
	}
	if id.Database == k.databases[0] || id.Database == k.databases[1] {
		return true
	}
	return id.Database == k.database && k.writes[id.Sequence] != nil
}

// Overlaps reports whether c must be applied after the command that k describes.
func (k *KeyScope) Overlaps(c *Allocate) bool {
	return slices.ContainsFunc(c.Calls, func(call KeyCall) bool { return k.Covers(call.ID) })
}

// MayOvertake reports whether the command that k describes can be applied before an earlier command. That requires that
// the earlier command changes only keys, and that k covers none of that command's sequences.
func (k *KeyScope) MayOvertake(earlier *KeyScope) bool {
	return earlier.onlyKeys && !slices.ContainsFunc(earlier.list, k.Covers)
}

// The amounts of work that take a few milliseconds.
const (
	manyRequests  = 1 << 16
	manySets      = 1 << 13
	manyPositions = 1 << 13
)

// Slow reports whether a command without chunks can take long. That is the case for a deletion and for
// ChangeKeys.Unique, which can read millions of requests of a key, for a Tick, which visits every set, and for the copy
// of a template in which many sequences are in use.
func (s *Store) Slow(c Command) bool {
	switch c := c.(type) {
	case *CreateDatabase:
		return len(c.Exact) > manyPositions
	case *Commit:
		return s.requestsToRead(c) > manyRequests
	case *Tick:
		sets := 0
		denseAll(s.keys, func(_ OID, d databaseKeys) bool {
			if hasRequests(d.usage) {
				sets += denseLen(d.sets)
			}
			return true
		})
		return sets > manySets
	}

	return false
}

// requestsToRead estimates the number of stored requests that applying a commit reads.
func (s *Store) requestsToRead(c *Commit) (count int) {
	type key struct {
		sequence OID
		name     string
	}

	read := map[key]bool{}
	deletes := slices.ContainsFunc(c.Keys, func(change ChangeKeys) bool {
		return len(change.Delete)+len(change.DeleteRequests) > 0
	})

	for i := range c.Keys {
		change := &c.Keys[i]
		id := SequenceID{c.Database, change.Sequence}
		seq, exists := s.sequence(id)
		set, _ := s.set(id)
		if !exists || set.Usage().Requests == 0 {
			continue
		}

		for _, k := range change.Delete {
			count += set.RequestsNear(k.Key)
		}

		for _, q := range change.Requests {
			k := key{seq.OID, q.Key}
			if !change.Unique || read[k] {
				continue
			}

			// A deletion drops the index that MayHaveValue uses.
			if deletes || set.MayHaveValue(seq.Params.Increment > 0, q) {
				read[k] = true
				count += set.RequestsNear(q.Key)
			}
		}
	}

	return count
}

// MergeKeys is used instead of Merge for a command whose scope k has OnlyKeys. It copies into s the sets of k's
// sequences that differ between start and next. Since the copy start was made, s can also have applied the commands for
// which MayOvertake is true.
func (s *Store) MergeKeys(start, next *Store, k *KeyScope) {
	for _, id := range k.list {
		was := start.storedSet(id)
		now := next.storedSet(id)
		if was == now {
			continue
		}

		old, _ := s.set(id)
		if now == nil {
			s.putSet(id, nil, old.Usage())
		} else {
			s.putSet(id, now.set.Fork(), old.Usage())
		}
	}
}

// storedSet returns the set that is stored for a sequence, or nil. Unlike Store.set, it ignores suspendedBelow.
func (s *Store) storedSet(id SequenceID) *ownedSet {
	d, _ := denseGet(s.keys, id.Database)
	o, _ := denseGet(d.sets, id.Sequence)
	return o
}

// mergeKeys is the part of Merge that concerns keys. It starts from the keys of next, and adds the sets that Allocate
// commands have changed in s since start. An Allocate never removes a set.
func (s *Store) mergeKeys(start, next *Store) {
	own := denseFork(s.keys)
	s.keys = denseFork(next.keys)
	s.keyUsage = next.keyUsage

	denseAll(own, func(database OID, now databaseKeys) bool {
		was, _ := denseGet(start.keys, database)
		if now.sets.root != nil {
			changed(was.sets.root, now.sets.root, func(oid OID, o *ownedSet) {
				id := SequenceID{database, oid}
				old, _ := s.set(id)
				s.putSet(id, o.set.Fork(), old.Usage()) // a snapshot may share o.set
			})
		}
		return true
	})
}

func hasKeys(u counters.Usage) bool     { return u.Keys > 0 }
func hasRequests(u counters.Usage) bool { return u.Requests > 0 }
