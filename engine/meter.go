package engine

import "reflect"

// references counts the references to the nodes of radix trees. Databases share nodes with their templates, and each
// version of a tree shares nodes with the previous one. The counts let a meter visit only the nodes that differ.
type references[V any] map[*node[V]]int

// adjust adds (by = +1) or removes (by = -1) a reference to n. If n thereby becomes referenced or unreferenced, the
// same applies to its children, and entry is called for each entry of a leaf.
func (r *references[V]) adjust(n *node[V], by int, entry func(v V, by int)) {
	if n == nil || !adjustCount((*map[*node[V]]int)(r), n, by) {
		return
	}
	for _, child := range n.children {
		r.adjust(child, by, entry)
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

// RowMeter measures the memory used by table rows. Rows that databases share are counted once. A measurement takes
// time in proportion to the changes since the previous one, whose Contents the meter keeps alive. The zero value is
// ready for use. A RowMeter is not safe for concurrent use.
type RowMeter struct {
	last      *Contents
	bytes     int64
	databases references[dense[*Rows]]
	tables    references[*Rows]
	visited   int // Number of databases that all measurements have visited, for tests.
	rows      references[Row]
}

// Measure returns the approximate size of all rows in c, in bytes.
func (m *RowMeter) Measure(c *Contents) int64 {
	if c != m.last {
		m.adjust(c, +1)
		m.adjust(m.last, -1)
		m.last = c
	}
	return m.bytes
}

func (m *RowMeter) adjust(c *Contents, by int) {
	if c == nil {
		return
	}
	row := func(r Row, by int) { m.bytes += int64(by * RowSize(r.Values)) }
	table := func(r *Rows, by int) { m.rows.adjust(r.root(), by, row) }
	m.databases.adjust(c.rows.root, by, func(tables dense[*Rows], by int) {
		m.visited++
		m.tables.adjust(tables.root, by, table)
	})
}

// CatalogMeter is like RowMeter, but measures the objects of a catalog.
type CatalogMeter struct {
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
	notes       references[[]Object]
}

// Measure returns the approximate size of all objects in c, in bytes.
func (m *CatalogMeter) Measure(c *Catalog) int64 {
	if c != m.last {
		m.adjust(c, +1)
		m.adjust(m.last, -1)
		m.last = c
	}
	return m.bytes
}

func (m *CatalogMeter) adjust(c *Catalog, by int) {
	if c == nil {
		return
	}
	notes := func(list []Object, by int) {
		for _, o := range list {
			m.bytes += int64(by) * Footprint(o)
		}
	}
	m.bytes += int64(by) * c.roleBytes
	m.notes.adjust(c.notes.root, by, notes)
	m.list.adjust(c.databases.root, by, func(d *Database, by int) {
		if m.visited++; !adjustCount(&m.databases, d, by) {
			return
		}
		m.bytes += int64(by) * Footprint(&d.DatabaseInfo)
		m.notes.adjust(d.notes.root, by, notes)
		adjustObjects(m, &m.schemas, d.schemas, by)
		adjustObjects(m, &m.defaultACLs, d.defaultACLs, by)
		adjustObjects(m, &m.tables, d.tables, by)
		adjustObjects(m, &m.indexes, d.indexes, by)
		adjustObjects(m, &m.sequences, d.sequences, by)
		adjustObjects(m, &m.types, d.types, by)
	})
}

func adjustObjects[V Object](m *CatalogMeter, r *references[V], objects dense[V], by int) {
	r.adjust(objects.root, by, func(o V, by int) { m.bytes += int64(by) * Footprint(o) })
}

// Footprint returns the approximate memory that an object uses in a catalog, in bytes, including its entries in the
// lookup indexes. TestFootprintIsRealistic compares the estimates with the heap.
func Footprint(o Object) int64 {
	fixed := uintptr(256)
	switch o := o.(type) {
	case *Sequence:
		fixed = 180 // The definition, the position and the name index.
	case *Table:
		fixed += sizeOf[Table]() + uintptr(len(o.Columns))*sizeOf[Column]() + uintptr(len(o.Constraints))*sizeOf[Constraint]()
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
