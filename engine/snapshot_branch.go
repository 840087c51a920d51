package engine

import (
	"errors"
	"fmt"
)

// Fill populates a database from the nodes of its radix trees, as read from a snapshot. The database and the nodes
// must already have been added (see Restore.Part). The last parameter holds the number of each tree's root node, or
// 0 if the tree is empty.
//
// Snapshots do not contain lookup indexes, so Fill must build them. It copies the indexes of the most similar
// database restored so far, and then applies the differences. Databases created from the same template therefore
// share most of their indexes again, which saves time and memory.
func (r *Restore) Fill(database OID, roots [PartKinds]int) error {
	v := r.open[database]
	if v == nil || r.filled[database] {
		return fmt.Errorf("database with OID %d does not exist or has already been restored", database)
	}

	r.filled[database] = true
	info := v.d.DatabaseInfo

	next, positions, err := r.buildDatabase(roots)
	if err != nil {
		return err
	}

	base := r.nearest(next)
	*v.d = *base.fork()
	v.d.DatabaseInfo = info

	if err := v.switchTo(base, next); err != nil {
		return fmt.Errorf("database %q: %w", info.Name, err)
	}
	if err := r.matches(next.sequences.root, positions.root); err != nil {
		return fmt.Errorf("database %q: %w", info.Name, err)
	}

	tablePut(&r.store.positions, database, positions)
	if err := r.attachRows(v.d, roots[HeapParts]); err != nil {
		return fmt.Errorf("database %q: %w", info.Name, err)
	}

	r.remember(v.d)
	return nil
}

// buildDatabase builds a Database from the root nodes of the radix trees that store it. It does not build the lookup
// indexes. The second result holds the positions of the database's sequences.
func (r *Restore) buildDatabase(roots [PartKinds]int) (d *Database, positions dense[packed], err error) {
	d = &Database{}
	for _, ok := range []bool{
		root(r, roots[SchemaParts], &d.schemas),
		root(r, roots[DefaultACLParts], &d.defaultACLs),
		root(r, roots[TableParts], &d.tables),
		root(r, roots[IndexParts], &d.indexes),
		root(r, roots[NoteParts], &d.notes.dense),
		root(r, roots[SequenceParts], &d.sequences),
		root(r, roots[TypeParts], &d.types),
		root(r, roots[PositionParts], &positions),
		root(r, roots[FunctionParts], &d.functions),
	} {
		if !ok {
			err = errPartBase
		}
	}

	return d, positions, err
}

// attachRows sets the table rows of a database. They come from a HeapParts tree, whose root node has the given
// number.
func (r *Restore) attachRows(d *Database, number int) error {
	var tables dense[*Rows]
	if !root(r, number, &tables) {
		return errPartBase
	}
	if tables.root == nil {
		return nil
	}

	lost := false
	denseAll(tables, func(table OID, _ *Rows) bool {
		_, ok := denseGet(d.tables, table)
		lost = !ok
		return ok
	})

	if lost {
		return errors.New("the snapshot contains rows of a table that does not exist")
	}

	densePut(&r.store.rows, d.OID, tables)
	return nil
}

func root[V any](r *Restore, number int, t *dense[V]) (ok bool) {
	if number == 0 {
		return true
	}
	t.root, ok = nodeOf[V](r.part(number))
	return ok
}

// switchTo updates the database being restored so that it contains the objects of "next". The database must start
// as a copy of "base", which is a similar database that has already been restored. Only the objects that differ
// between the two are indexed and checked for dangling references. All others were checked when "base" was
// restored.
func (v *draft) switchTo(base, next *Database) error {
	var failed error
	unlink := v.unlink
	link := func(o Object) {
		if failed == nil {
			failed = v.linkNew(o)
		}
	}
	check := func(o Object) {
		if err := v.checkObject(o); failed == nil && err != nil {
			failed = fmt.Errorf("object %+v has an invalid reference: %w", o.Key(), err)
		}
	}

	base.diff(next, unlink, func(Object) {})
	v.d.schemas = next.schemas
	v.d.defaultACLs = next.defaultACLs
	v.d.tables = next.tables
	v.d.indexes = next.indexes
	v.d.notes = next.notes
	v.d.sequences = next.sequences
	v.d.types = next.types
	v.d.functions = next.functions
	v.d.notes.leaseBytes = base.notes.leaseBytes + leaseGrowth(base, next)
	base.diff(next, func(Object) {}, link)

	if failed != nil {
		return failed
	}

	base.diff(next, func(was Object) {
		if failed == nil && v.hasDanglingRefs(was) {
			failed = fmt.Errorf("dangling reference to object %+v", was.Key())
		}
	}, check)

	return failed
}

// leaseGrowth returns the number of bytes by which the worker ID leases of next exceed those of base.
func leaseGrowth(base, next *Database) (bytes int64) {
	count := func(by int64) func([]Object) {
		return func(list []Object) {
			for _, o := range list {
				bytes += by * leaseFootprint(o)
			}
		}
	}

	differences(base.notes.root, next.notes.root, nil, count(-1), count(+1))
	return bytes
}

// diff compares the objects of two databases. It calls before() for each object that is only in d, and now() for
// each object that is only in the other database. Schemas are reported before the relations that they contain.
func (d *Database) diff(next *Database, before, now func(Object)) {
	diffTable(&d.schemas, &next.schemas, before, now)
	diffTable(&d.types, &next.types, before, now)
	diffTable(&d.functions, &next.functions, before, now)
	diffTable(&d.defaultACLs, &next.defaultACLs, before, now)
	diffTable(&d.tables, &next.tables, before, now)
	diffTable(&d.indexes, &next.indexes, before, now)
	diffTable(&d.sequences, &next.sequences, before, now)

	all := func(yield func(Object)) func([]Object) {
		return func(list []Object) {
			for _, o := range list {
				yield(o)
			}
		}
	}

	differences(d.notes.root, next.notes.root, nil, all(before), all(now))
}

func diffTable[V interface {
	comparable
	Object
}](a, b *dense[V], before, now func(Object)) {
	differences(a.root, b.root, func(x, y V) bool { return x == y }, func(o V) { before(o) }, func(o V) { now(o) })
}

// linkNew adds an object to the lookup indexes, like draft.link. The object comes from a snapshot that may be
// corrupt, so linkNew first rejects a duplicate OID, key or name.
func (v *draft) linkNew(o Object) error {
	twice := false
	switch o := o.(type) {
	case Relation:
		n := 0
		for _, there := range []bool{has(&v.d.sequences, o), has(&v.d.tables, o), has(&v.d.indexes, o)} {
			if there {
				n++
			}
		}
		twice = n > 1
	case *DefaultACL:
		_, twice = tableGet(v.d.defaultKeys, defaultKey(o.Key()))
	}

	if twice {
		return fmt.Errorf("duplicate object %+v", o.Key())
	}
	if err := v.checkInsert(o); err != nil {
		return fmt.Errorf("object %+v: %w", o.Key(), restoreError(err))
	}

	v.link(o)
	return nil
}

func has[V any](t *dense[V], r Relation) bool {
	_, ok := denseGet(*t, r.Key().OID)
	return ok
}

// hasDanglingRefs is called after the given object has been removed or replaced. It reports whether a reference to
// that object, or to one of its columns, no longer resolves.
func (v *draft) hasDanglingRefs(was Object) (dangles bool) {
	k := was.Key()
	if v.get(k) == nil && v.used(k, was) {
		return true
	}

	if k.Class == ClassSchema && v.get(k) == nil {
		v.d.DefaultACLs(func(d *DefaultACL) bool {
			dangles = d.Schema == k.OID
			return !dangles
		})
	}

	if k.Class == ClassSchema || k.Class == ClassRelation {
		notes, _ := denseGet(v.d.notes.dense, k.OID)
		for _, o := range notes {
			dangles = dangles || v.checkObject(o) != nil
		}
	}

	return dangles
}

var errPositions = errors.New(
	"the current values of sequences in the snapshot do not match the database's list of sequences")

// matches checks that the sequence definitions under the radix tree node s agree with the sequence positions under
// the node p. Every sequence must have a position within its bounds, and every position must have a sequence. The
// result is cached for each pair of nodes, because databases created from the same template share most nodes.
func (r *Restore) matches(s *node[*Sequence], p *node[packed]) error {
	if (s == nil && p == nil) || r.matched[[2]Part{partOf(s), partOf(p)}] {
		return nil
	}
	if s == nil || p == nil || s.first != p.first || s.level != p.level || s.occupied != p.occupied {
		return errPositions
	}

	for i, c := range s.children {
		if err := r.matches(c, p.children[i]); err != nil {
			return err
		}
	}

	for i, seq := range s.items {
		if last := p.items[i].lastValue; !seq.Params.InBounds(last) {
			return fmt.Errorf("position %d of sequence %q is out of bounds", last, seq.Name)
		}
	}

	r.matched[[2]Part{partOf(s), partOf(p)}] = true
	return nil
}
