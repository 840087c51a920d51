package engine

import (
	"slices"

	"seqd/engine/sequence"
)

// SequenceRate is the recorded allocation rate of a sequence. It is not part of the replicated state. seqd needs it
// when restoring a backup or recovering a cluster from old data. The rate gives an estimate of how many values were
// allocated since that data was written.
type SequenceRate struct {
	ID       SequenceID
	PerDay   uint64 // values per day, using the highest of the minute, hour and day averages
	Burst    uint64 // number of values allocated in about one day; that day ends at the sequence's last use
	Observed uint64 // length of the observation period, in seconds
}

// SkipCount decides how many values a locked sequence skips from the given position.
type SkipCount func(*Sequence, sequence.State) (uint64, error)

// SkipEach advances every sequence by the number of values that steps returns for it, and makes index its epoch, even
// if that number is 0. The change is not replicated, so use SkipEach only to prepare the initial state of a new
// cluster. A hold continues, and the new epochs do not count as the operator's advance.
//
// A database and its template can share the memory that holds their sequence positions. They keep sharing it where
// the new positions are equal.
func (s *Store) SkipEach(index uint64, steps func(*Database, *Sequence, sequence.State) uint64) {
	latest := map[*node[packed]]*node[packed]{} // most recent result for each input node
	var skip func(db *Database, p *node[packed]) *node[packed]
	skip = func(db *Database, p *node[packed]) *node[packed] {
		next := *p
		next.owner = nil
		next.children = make([]*node[packed], len(p.children))
		next.items = make([]packed, 0, len(p.items))
		for i, c := range p.children {
			next.children[i] = skip(db, c)
		}

		if p.level == 0 {
			nodeAll(p, func(oid OID, pos packed) bool {
				if seq, ok := db.SequenceByOID(oid); ok {
					at := pos.unpack().State
					state := sequence.Skip(seq.Params, at, steps(db, seq, at))
					pos = pack(Position{State: state, Epoch: index, Serial: index})
				}
				next.items = append(next.items, pos)
				return true
			})
		}

		last := latest[p]
		reusable := last != nil && slices.Equal(last.items, next.items) && slices.Equal(last.children, next.children)
		if !reusable {
			latest[p] = &next
		}
		return latest[p]
	}

	for db := range s.catalog.Databases {
		if old, _ := tableGet(s.positions, db.OID); old.root != nil {
			tablePut(&s.positions, db.OID, dense[packed]{root: skip(db, old.root)})
		}
	}

	if hold := s.catalog.holdID(); hold != "" {
		s.Hold(index, hold)
	}
}

// applySkipAll advances every sequence by c.Steps, plus Sequence.OfflineSkip for an offline sequence, and starts a new
// epoch for it. It rebuilds the radix trees that hold the sequence positions node by node, which is much faster than
// setting each position separately. A tree node that several databases share is processed only once.
func (s *Store) applySkipAll(index uint64, c *SkipAll) {
	k := skipper{index: index, steps: c.Steps, offlineCache: c.OfflineCache, nodes: map[skipKey]*node[packed]{}}
	s.catalog.Databases(func(db *Database) bool {
		old, _ := tableGet(s.positions, db.OID)
		if old.root != nil {
			tablePut(&s.positions, db.OID, dense[packed]{root: k.skip(old.root, db.sequences.root)})
		}
		return true
	})
}

// skipper holds the arguments of one SkipAll, and the results for the tree nodes that it has processed.
type skipper struct {
	index        uint64 // Raft log index of the command, which becomes the new epoch
	steps        uint64
	offlineCache uint64
	nodes        map[skipKey]*node[packed]
}

// skipKey is the key of a skipper's result cache. It consists of two tree nodes for the same sequences: one with
// their positions and one with their definitions. Both are needed, because two databases can share positions but
// have different definitions.
type skipKey struct {
	positions *node[packed]
	sequences *node[*Sequence]
}

// skip returns a copy of the subtree p in which every sequence has advanced. The subtree s holds their definitions.
func (k *skipper) skip(p *node[packed], s *node[*Sequence]) *node[packed] {
	// Descend to the definitions that belong to p.
	for s != nil && s.level > p.level {
		i, _, found := slotOf(s, p.first)
		if !found || !covers(s, p.first) {
			s = nil
			break
		}
		s = s.children[i]
	}

	if next := k.nodes[skipKey{p, s}]; next != nil {
		return next
	}

	next := *p
	next.owner = nil
	next.children = make([]*node[packed], len(p.children))
	next.items = make([]packed, 0, len(p.items))
	for i, c := range p.children {
		next.children[i] = k.skip(c, s)
	}

	if p.level == 0 {
		table := dense[*Sequence]{root: s}
		nodeAll(p, func(oid OID, pos packed) bool {
			if seq, ok := denseGet(table, oid); ok {
				at := pos.unpack().State
				steps := sequence.AddSaturated(k.steps, seq.OfflineSkip(at, k.offlineCache))
				state := sequence.Skip(seq.Params, at, steps)
				pos = pack(Position{State: state, Epoch: k.index, Serial: k.index})
			}
			next.items = append(next.items, pos)
			return true
		})
	}

	k.nodes[skipKey{p, s}] = &next
	return &next
}
