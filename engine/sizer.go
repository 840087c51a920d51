package engine

import (
	"cmp"
	"maps"
	"reflect"
)

// references counts the references to the nodes of radix trees. Databases share nodes with their templates, and each
// version of a tree shares nodes with the previous one. The counts let a sizer visit only the nodes that differ.
type references[V any] map[*node[V]]int

// adjustReferences adds (by = +1) or removes (by = -1) a reference to n. If n thereby becomes referenced or
// unreferenced, the same applies to its children, and entry is called for each entry of a leaf.
func adjustReferences[V any](r *references[V], n *node[V], by int, entry func(v V, by int)) {
	if n == nil || !adjustCount((*map[*node[V]]int)(r), n, by) {
		return
	}

	for _, child := range n.children {
		adjustReferences(r, child, by, entry)
	}

	for _, v := range n.items {
		entry(v, by)
	}
}

// adjustCount adds by to the count of key, and reports whether the count has changed from or to zero.
func adjustCount[K comparable](counts *map[K]int, key K, by int) bool {
	if *counts == nil {
		*counts = map[K]int{}
	}

	n := (*counts)[key] + by
	if n == 0 {
		delete(*counts, key)
	} else {
		(*counts)[key] = n
	}

	return n == 0 || n == by
}

// remeasure moves a sizer from the version that it measured last to the next one. It adds the references of the new
// version first, so that the nodes that both share stay referenced, and are not visited.
func remeasure[T any](last **T, next *T, adjust func(version *T, by int)) {
	if next != *last {
		adjust(next, +1)
		adjust(*last, -1)
		*last = next
	}
}

// RowSizer measures the memory used by table rows. Rows that databases share are counted once. A measurement takes
// time in proportion to the changes since the previous one, whose Contents the sizer keeps alive. The zero value is
// ready for use. A RowSizer is not safe for concurrent use.
type RowSizer struct {
	last      *Contents
	bytes     int64
	databases references[dense[*Rows]]
	tables    references[*Rows]
	visited   int // Number of databases that all measurements have visited, for tests.
	rows      references[Row]
}

// Measure returns the approximate size of all rows in c, in bytes.
func (s *RowSizer) Measure(c *Contents) int64 {
	remeasure(&s.last, c, s.adjust)
	return s.bytes
}

func (s *RowSizer) adjust(c *Contents, by int) {
	if c == nil {
		return
	}

	row := func(r Row, by int) { s.bytes += int64(by * RowSize(r.Values)) }
	table := func(r *Rows, by int) { adjustReferences(&s.rows, r.root(), by, row) }
	adjustReferences(&s.databases, c.rows.root, by, func(tables dense[*Rows], by int) {
		s.visited++
		adjustReferences(&s.tables, tables.root, by, table)
	})
}

// CatalogSizer is like RowSizer, but measures the objects of a catalog. It omits audit pages, which have their own
// limit (see AuditSizer).
//
// Worker ID leases count in full for every database that has them. The leader indexes each database's leases
// separately, and ends the sharing with the template when it removes the expired ones.
type CatalogSizer struct {
	last        *Catalog
	bytes       int64
	visited     int // Number of databases that all measurements have visited, for tests.
	list        references[*Database]
	databases   map[*Database]int
	schemas     references[*Schema]
	defaultACLs references[*DefaultACL]
	tables      references[*Table]
	indexes     references[*Index]
	sequences   references[*Sequence]
	types       references[*Type]
	functions   references[*Function]
	notes       references[[]Object]
	owners      map[OID]int64 // Bytes by owner; nil unless the sizer was created by BytesByOwner.
}

// Measure returns the approximate size of all objects in c, in bytes.
func (s *CatalogSizer) Measure(c *Catalog) int64 {
	remeasure(&s.last, c, s.adjust)
	return s.bytes
}

func (s *CatalogSizer) adjust(c *Catalog, by int) {
	if c == nil {
		return
	}

	notesOf := func(d *Database) func([]Object, int) {
		return func(list []Object, by int) {
			for _, o := range list {
				if auditPageOf(o) == nil && leaseFootprint(o) == 0 {
					s.count(d, o, by)
				}
			}
		}
	}

	s.bytes += int64(by) * c.roleBytes
	adjustReferences(&s.notes, c.notes.root, by, notesOf(nil))

	adjustReferences(&s.list, c.databases.root, by, func(d *Database, by int) {
		s.visited++
		if !adjustCount(&s.databases, d, by) {
			return
		}

		s.count(d, &d.DatabaseInfo, by)
		s.countLeases(d, by)
		adjustReferences(&s.notes, d.notes.root, by, notesOf(d))
		adjustObjects(s, d, &s.schemas, d.schemas, by)
		adjustObjects(s, d, &s.defaultACLs, d.defaultACLs, by)
		adjustObjects(s, d, &s.tables, d.tables, by)
		adjustObjects(s, d, &s.indexes, d.indexes, by)
		adjustObjects(s, d, &s.sequences, d.sequences, by)
		adjustObjects(s, d, &s.types, d.types, by)
		adjustObjects(s, d, &s.functions, d.functions, by)
	})
}

func adjustObjects[V Object](s *CatalogSizer, d *Database, r *references[V], objects dense[V], by int) {
	adjustReferences(r, objects.root, by, func(o V, by int) { s.count(d, o, by) })
}

// count adds or removes an object of database d, which is nil for a shared object.
func (s *CatalogSizer) count(d *Database, o Object, by int) {
	bytes := int64(by) * Footprint(o)
	s.bytes += bytes
	if s.owners != nil && d != nil {
		s.owners[d.payer(o)] += bytes
	}
}

// countLeases adds or removes the worker ID leases of a database.
func (s *CatalogSizer) countLeases(d *Database, by int) {
	bytes := int64(by) * d.LeaseBytes()
	s.bytes += bytes
	if s.owners != nil && bytes != 0 {
		s.owners[LeasePayer] += bytes
	}
}

// unknownPayer is the key of BytesByOwner for comments and labels whose owner is not determined, such as those on
// constraints. They are kept apart from the roles, so that they cannot block CREATE ROLE.
const unknownPayer = ^OID(0)

// LeasePayer is the key of BytesByOwner for worker ID leases.
const LeasePayer = unknownPayer - 1

// BytesByOwner returns the approximate size in bytes of the objects that each role owns, in two versions of a
// catalog. Indexes, comments and labels count for the owner of their object, and settings for their role or the owner
// of their database. The key 0 stands for the roles themselves. BytesByOwner visits the whole catalog.
func BytesByOwner(old, next *Catalog) (before, after map[OID]int64) {
	s := CatalogSizer{owners: map[OID]int64{}}
	s.Measure(old)
	before = maps.Clone(s.owners)
	s.Measure(next)
	old.addSharedBytes(before)
	next.addSharedBytes(s.owners)

	return before, s.owners
}

// addSharedBytes adds the objects that belong to no database to a result of BytesByOwner.
func (c *Catalog) addSharedBytes(owners map[OID]int64) {
	databaseOwner := func(oid OID) OID {
		if d, ok := c.DatabaseByOID(oid); ok {
			return d.Owner
		}
		return 0
	}

	owners[0] += c.roleBytes
	for s := range c.Settings {
		owners[0] -= Footprint(s)
		owners[cmp.Or(s.Role, databaseOwner(s.Database))] += Footprint(s)
	}

	c.notes.each(func(o Object) bool {
		owners[databaseOwner(o.Key().OID)] += Footprint(o)
		return true
	})
}

// payer returns the role for which an object of d counts in BytesByOwner.
func (d *Database) payer(o Object) OID {
	switch o := o.(type) {
	case *Sequence:
		return o.Owner
	case *Table:
		return o.Owner
	case *Type:
		return o.Owner
	case *Function:
		return o.Owner
	case *Schema:
		return o.Owner
	case *DatabaseInfo:
		return o.Owner
	case *DefaultACL:
		return o.Role
	case *Index:
		return d.payerOf(o.Table)
	}

	if Class(o.Key().Second) == ClassWorkerID {
		return LeasePayer
	}

	return d.payerOf(o.Key().OID) // A comment or a label has the OID of its object.
}

func (d *Database) payerOf(oid OID) OID {
	if r, ok := d.RelationByOID(oid); ok {
		return d.payer(r.(Object))
	}
	if t, ok := denseGet(d.types, oid); ok {
		return t.Owner
	}
	if f, ok := denseGet(d.functions, oid); ok {
		return f.Owner
	}
	if s, ok := denseGet(d.schemas, oid); ok {
		return s.Owner
	}

	return unknownPayer
}

// RowBytesByOwner returns the approximate size in bytes of the rows in each role's tables. A table that databases
// share is counted once. It visits every table that has rows.
func (c *Contents) RowBytesByOwner() map[OID]int64 {
	owned := map[OID]int64{}
	counted := map[*Rows]bool{}
	c.EachTable(func(database OID, r *Rows) {
		if d, ok := c.Catalog.DatabaseByOID(database); ok && !counted[r] {
			if t, ok := d.TableByOID(r.Table); ok {
				counted[r] = true
				owned[t.Owner] += r.size()
			}
		}
	})

	return owned
}

// Footprint returns the approximate memory that an object uses in a catalog, in bytes, including its entries in the
// lookup indexes. TestFootprintIsRealistic compares the estimates with the heap.
func Footprint(o Object) int64 {
	fixed := uintptr(256)
	switch o := o.(type) {
	case *Sequence:
		fixed = 180 // The definition, the position and the name index.
	case *Table:
		fixed += sizeOf[Table]() + uintptr(len(o.Columns))*sizeOf[Column]() +
			uintptr(len(o.Constraints))*sizeOf[Constraint]()
		fixed += uintptr(len(o.Triggers)) * sizeOf[Trigger]()
	case *Function:
		fixed += uintptr(len(o.Params)) * sizeOf[FunctionParam]()
	case *Index:
		fixed += uintptr(len(o.Columns)) * sizeOf[IndexColumn]()
	case *Type:
		fixed += uintptr(len(o.Labels)) * sizeOf[Label]()
	case *DatabaseInfo:
		fixed += sizeOf[Database]()
	}

	return int64(fixed) + int64(o.size())
}

func sizeOf[T any]() uintptr { return reflect.TypeFor[T]().Size() }

// countRoleBytes keeps Catalog.roleBytes up to date when o is added (by = +1) or removed (by = -1).
func (c *Catalog) countRoleBytes(o Object, by int64) {
	switch o.(type) {
	case *Role, *Membership, *Setting:
		c.roleBytes += by * Footprint(o)
	}
}
