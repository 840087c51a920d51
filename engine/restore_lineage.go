package engine

// lineage finds the already restored database that is most similar to a new one. Similarity is measured by shared
// tree nodes. The map records, for each tree node, the most recently restored database that contains it. The search
// does not descend into a shared node, because the node's whole subtree is shared too.
type lineage struct{ last map[Part]*Database }

// definitions returns the roots of the trees that hold the database's objects. The lookup indexes are derived from
// these trees.
func (d *Database) definitions() [SequenceParts + 2]Part {
	return [...]Part{partOf(d.schemas.root), partOf(d.defaultACLs.root), partOf(d.tables.root), partOf(d.indexes.root),
		partOf(d.notes.root), partOf(d.sequences.root), partOf(d.types.root)}
}

// nearest returns the previously restored database that shares the most tree entries with d. If d shares no entries
// with any of them, it returns an empty database.
func (l *lineage) nearest(d *Database) *Database {
	best, shared := &Database{}, map[*Database]int{}
	for _, root := range d.definitions() {
		l.known(root, func(p Part) {
			x := l.last[p]
			if shared[x] += p.size(); shared[x] > shared[best] {
				best = x
			}
		})
	}
	return best
}

// known yields the topmost nodes in the subtree p that also occur in a previously restored database.
func (l *lineage) known(p Part, yield func(Part)) {
	if p == nil {
		return
	}
	if l.last[p] != nil {
		yield(p)
		return
	}
	for i := range p.childCount() {
		l.known(p.Child(i), yield)
	}
}

// remember records that d is the most recently restored database that contains its tree nodes. It does not descend
// into nodes that an earlier database also contains.
func (l *lineage) remember(d *Database) {
	for _, root := range d.definitions() {
		l.mark(root, d)
	}
}

func (l *lineage) mark(p Part, d *Database) {
	if p == nil {
		return
	}
	met := l.last[p] != nil
	l.last[p] = d
	if met {
		return
	}
	for i := range p.childCount() {
		l.mark(p.Child(i), d)
	}
}
