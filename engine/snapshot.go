package engine

import (
	"fmt"

	"seqd/protocol/sqlstate"
)

// Positions yields the replicated positions of all sequences, ordered by SequenceID.
func (s *Store) Positions(yield func(SequenceID, Position) bool) {
	tableAll(s.positions, func(db OID, t dense[packed]) bool {
		more := true
		denseAll(t, func(seq OID, p packed) bool {
			more = yield(SequenceID{db, seq}, p.unpack())
			return more
		})
		return more
	})
}

// Shared yields all shared objects except databases. Roles come first, and objects of the same kind are in key
// order.
func (c *Catalog) Shared(yield func(Object) bool) {
	objects(yield,
		func(y func(Object) bool) { c.Roles(func(o *Role) bool { return y(o) }) },
		func(y func(Object) bool) { c.Memberships(func(o *Membership) bool { return y(o) }) },
		func(y func(Object) bool) { c.Settings(func(o *Setting) bool { return y(o) }) },
		func(y func(Object) bool) { c.notes.each(y) },
	)
}

// Objects yields all objects in the database. Schemas come first and sequences last, and objects of the same kind
// are in key order.
func (d *Database) Objects(yield func(Object) bool) {
	objects(yield,
		func(y func(Object) bool) { d.Schemas(func(o *Schema) bool { return y(o) }) },
		func(y func(Object) bool) { d.DefaultACLs(func(o *DefaultACL) bool { return y(o) }) },
		func(y func(Object) bool) { d.Types(func(o *Type) bool { return y(o) }) },
		func(y func(Object) bool) { d.Functions(func(o *Function) bool { return y(o) }) },
		func(y func(Object) bool) { d.Tables(func(o *Table) bool { return y(o) }) },
		func(y func(Object) bool) { d.Indexes(func(o *Index) bool { return y(o) }) },
		func(y func(Object) bool) { d.notes.each(y) },
		func(y func(Object) bool) { d.Sequences(func(o *Sequence) bool { return y(o) }) },
	)
}

func objects(yield func(Object) bool, each ...func(func(Object) bool)) {
	more := true
	for _, kind := range each {
		kind(func(o Object) bool {
			more = yield(o)
			return more
		})
		if !more {
			return
		}
	}
}

// Restore builds a Store from the records of a snapshot. The records must be added in this order: roles, databases,
// the objects in the databases, and positions. Restore also checks that the state is consistent. A corrupt snapshot
// is therefore detected immediately, and not by a later command.
type Restore struct {
	store *Store
	// bare is set by NewRestoreBare, for an old snapshot format that lacks some of the initial objects (see
	// NewCatalog). All initial objects are then created in advance, and the snapshot's own records for them are
	// ignored.
	bare bool
	open map[OID]*draft // databases added so far, to which objects can be added

	// The remaining fields are used for snapshots that store databases as tree nodes (Parts). See the method Fill.
	parts   []Part
	filled  map[OID]bool     // databases that the method Fill has populated and validated
	matched map[[2]Part]bool // cache for Restore.matches: the pairs of tree nodes that it has already validated
	lineage
}

// SetLastTransaction restores Contents.LastTransaction.
func (r *Restore) SetLastTransaction(id uint64) { r.store.lastTransaction = id }

// NewRestore returns a Restore that starts from an empty Store with the given next OID.
func NewRestore(nextOID OID) *Restore {
	return &Restore{
		store:   &Store{catalog: &Catalog{nextOID: nextOID}},
		open:    map[OID]*draft{},
		filled:  map[OID]bool{},
		matched: map[[2]Part]bool{},
		lineage: lineage{map[Part]*Database{}},
	}
}

// NewRestoreBare is like NewRestore, but for snapshots of old seqd releases. Those snapshots lack the template
// databases and the predefined roles. NewRestoreBare therefore starts from NewCatalog, which contains these
// objects. The result is the same as on a node that applied the Raft log from the beginning.
func NewRestoreBare(nextOID OID) *Restore {
	r := NewRestore(nextOID)
	r.bare = true
	c := NewCatalog()
	c.nextOID = nextOID
	r.store.catalog = c

	for d := range c.Databases {
		r.open[d.OID] = &draft{c, d}
	}

	return r
}

// Shared adds an object that all databases share, such as a role. If the object is a DatabaseInfo, it adds an empty
// database.
func (r *Restore) Shared(o Object) error {
	if r.bare && ownOID(o) < FirstNormalObjectID {
		return nil
	}

	c := r.store.catalog
	if info, ok := o.(*DatabaseInfo); ok {
		if _, there := denseGet(c.databases, info.OID); !there {
			d := &Database{DatabaseInfo: *info}
			densePut(&c.databases, info.OID, d)
			r.open[info.OID] = &draft{c, d}
			return r.add(&draft{c, d}, o, true)
		}
	}

	if !o.Key().Class.Shared() {
		return fmt.Errorf("a per-database catalog object (object type %d) is stored outside any database",
			o.Key().Class)
	}

	return r.add(&draft{c, &Database{}}, o, false)
}

// In adds an object to a database. The database must already have been added.
func (r *Restore) In(database OID, o Object) error {
	v := r.open[database]
	if v == nil {
		return fmt.Errorf("database with OID %d does not exist", database)
	}
	if o.Key().Class.Shared() {
		return fmt.Errorf("a cluster-wide catalog object (object type %d) is stored inside a database", o.Key().Class)
	}
	if _, schema := o.(*Schema); r.bare && schema && ownOID(o) < FirstNormalObjectID {
		return nil
	}

	return r.add(v, o, false)
}

func (r *Restore) add(v *draft, o Object, fresh bool) error {
	k := o.Key()
	oid := ownOID(o)
	if !fresh && v.get(k) != nil {
		return fmt.Errorf("duplicate object %+v", k)
	}
	if oid >= r.store.catalog.nextOID {
		return fmt.Errorf("object has OID %d, but only OIDs below %d have been assigned", oid, r.store.catalog.nextOID)
	}
	if err := v.checkInsert(o); err != nil {
		return fmt.Errorf("object %+v: %w", k, restoreError(err))
	}

	v.put(o)
	return nil
}

func restoreError(err *sqlstate.Error) error {
	if err.Code == sqlstate.SerializationFailure {
		return fmt.Errorf("the object's schema or database does not exist")
	}
	return err
}

// Position sets the position of a sequence. The sequence must already have been added.
func (r *Restore) Position(id SequenceID, p Position) error {
	seq, ok := r.store.sequence(id)
	if !ok {
		return fmt.Errorf("a current value is stored for sequence %d, which does not exist", id.Sequence)
	}
	if _, set := r.store.Position(id); set {
		return fmt.Errorf("more than one current value is stored for sequence %d", id.Sequence)
	}
	if !seq.Params.InBounds(p.State.LastValue) {
		return fmt.Errorf("position %d of sequence %q is out of bounds", p.State.LastValue, seq.Name)
	}
	if p.Epoch > maxIndex {
		return fmt.Errorf("epoch %d of sequence %q is out of range", p.Epoch, seq.Name)
	}

	r.store.setPosition(id, p)
	return nil
}

// Store returns the restored Store. It fails if a sequence has no position or an object has a dangling reference.
func (r *Restore) Store() (*Store, error) {
	c := r.store.catalog
	for d := range c.Databases {
		v := &draft{c, d}
		if err := v.checkObject(&d.DatabaseInfo); err != nil {
			return nil, fmt.Errorf("database %q: %w", d.Name, err)
		}
		if r.filled[d.OID] {
			continue
		}

		t, _ := tableGet(r.store.positions, d.OID)
		if denseLen(t) != d.SequenceCount() {
			return nil, fmt.Errorf("database %q has %d sequences but %d stored sequence values",
				d.Name, d.SequenceCount(), denseLen(t))
		}

		for o := range d.Objects {
			if err := v.checkObject(o); err != nil {
				return nil, fmt.Errorf("object %+v of database %q has an invalid reference: %w", o.Key(), d.Name, err)
			}
		}
	}

	v := &draft{c, &Database{}}
	for o := range c.Shared {
		if err := v.checkObject(o); err != nil {
			return nil, fmt.Errorf("object %+v has an invalid reference: %w", o.Key(), err)
		}
	}

	return r.store, nil
}
