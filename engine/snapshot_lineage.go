package engine

// lineage is used while a snapshot is loaded. Given the next database to restore, it finds the most similar
// database restored so far. Two databases are similar if they share nodes of the radix trees that store their
// objects (see Part). The map records, for each node, the most recently restored database that contains it.
//
// The descendants of a shared node are not examined, because they are necessarily shared too.
type lineage struct{ last map[Part]*Database }

// definitions returns the root nodes of the radix trees that hold the database's schemas, relations and other
// catalog objects. The lookup indexes are derived from these objects.
func (d *Database) definitions() [SequenceParts + 3]Part {
	return [...]Part{partOf(d.schemas.root), partOf(d.defaultACLs.root), partOf(d.tables.root), partOf(d.indexes.root),
		partOf(d.notes.root), partOf(d.sequences.root), partOf(d.types.root), partOf(d.functions.root)}
}

// nearest returns the previously restored database that shares the most catalog objects with d. If d shares no
// objects with any of them, it returns an empty database.
func (l *lineage) nearest(d *Database) *Database {
	best := &Database{}
	shared := map[*Database]int{}
	for _, root := range d.definitions() {
		l.known(root, func(p Part) {
			x := l.last[p]
			shared[x] += p.size()
			if shared[x] > shared[best] {
				best = x
			}
		})
	}

	return best
}

// known walks the radix tree below p and yields the nodes that also occur in a previously restored database. It
// does not yield the descendants of such a node.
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

// remember adds the nodes of d's radix trees to the map, so that databases restored later can be matched with d. If
// an earlier database also contains a node, that node's descendants are not visited.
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
