package engine

import "seqd/engine/counters"

// KeyScope describes the sequences whose keyed calls can have a different outcome depending on whether they are
// applied before or after a command. It plays the role for keys that Conflicts plays for positions.
type KeyScope struct {
	all       bool
	databases [2]OID // the databases that are affected as a whole; unused elements are InvalidOID
	sequences map[SequenceID]bool
	// writes holds the relations that a Commit changes in the given database.
	writes   map[OID]Write
	database OID
}

// KeyScopeOf returns the scope of a command. If the command is a Commit, the second argument must hold its writes,
// keyed by relation OID.
func KeyScopeOf(c Command, writes map[OID]Write) KeyScope {
	k := KeyScope{sequences: map[SequenceID]bool{}}
	switch c := c.(type) {
	case *Commit:
		k.writes, k.database = writes, c.Database
		for i := range c.Keys {
			k.sequences[SequenceID{c.Database, c.Keys[i].Sequence}] = true
		}
		if changesKeysExtension(c) {
			k.databases[0] = c.Database
		}
	case *Allocate:
		for i := range c.Calls {
			k.sequences[c.Calls[i].ID] = true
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

func changesKeysExtension(c *Commit) bool {
	for _, w := range c.Writes {
		if _, sequence := w.(*PutSequence); !sequence && w.key() == keysExtensionKey {
			return true
		}
	}
	return c.ClearKeys
}

// Overlaps reports whether c must be applied after the command that k describes.
func (k *KeyScope) Overlaps(c *Allocate) bool {
	for i := range c.Calls {
		id := c.Calls[i].ID
		if k.all || k.sequences[id] || id.Database == k.databases[0] || id.Database == k.databases[1] ||
			id.Database == k.database && k.writes[id.Sequence] != nil {
			return true
		}
	}
	return false
}

// The amounts of work that take a few milliseconds.
const (
	manyRequests = 1 << 16
	manySets     = 1 << 13
)

// SlowOnKeys reports whether a small command can take long because of the keys and requests that are stored. That
// is the case for a deletion and for ChangeKeys.Unique, which can read millions of requests of a key, and for a Tick,
// which visits every set.
func (s *Store) SlowOnKeys(c Command) bool {
	switch c := c.(type) {
	case *Commit:
		for i := range c.Keys {
			if set, _ := s.set(SequenceID{c.Database, c.Keys[i].Sequence}); (len(c.Keys[i].Delete) > 0 || c.Keys[i].Unique) && set.Usage().Requests > manyRequests {
				return true
			}
		}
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

// mergeKeys is the part of Merge that concerns keys. It starts from the keys of next, and adds the sets that Allocate
// commands have changed in s since start. An Allocate never removes a set.
func (s *Store) mergeKeys(start, next *Store) {
	own := denseFork(s.keys)
	s.keys, s.keyUsage = denseFork(next.keys), next.keyUsage
	denseAll(own, func(database OID, now databaseKeys) bool {
		if was, _ := denseGet(start.keys, database); now.sets.root != nil {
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
