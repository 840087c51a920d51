package engine

// PartKind identifies the radix tree that a Part (a tree node) belongs to. A database stores its schemas in one
// such tree, its sequences in another, and so on. The values are stored in snapshots and must never change.
type PartKind uint8

// Values of PartKind, one for each of the radix trees that store a database.
const (
	SchemaParts PartKind = iota
	DefaultACLParts
	TableParts
	IndexParts
	NoteParts
	SequenceParts
	PositionParts
	RowParts  // the rows of one table; the HeapParts tree points to one such tree per table
	HeapParts // one entry per table, of type Rows
	TypeParts
	FunctionParts

	PartKinds // number of PartKind values
)

// Part is a read-only view of a node in one of the radix trees that store a database. It holds the entries for a
// range of OIDs. The shape of a tree depends only on the OIDs in it.
//
// A database that was created from a template shares a Part with that template until one of the two modifies it.
// Shared Parts compare equal with ==. Snapshots rely on this to store a shared Part only once.
type Part interface {
	// Range returns the first OID that the tree node covers, and the node's level. A node at level 0 is a leaf,
	// which holds the entries for 64 OIDs. Each higher level covers 64 times as many OIDs as the level below. A
	// node above level 0 holds child nodes instead of entries, one for each occupied 1/64 of its range.
	Range() (first OID, level int)
	// Occupied returns a bitmap of the 64 slots that have an entry or a child. Bit 0 is the first slot.
	Occupied() uint64
	// Child returns the i-th child.
	Child(i int) Part
	// Objects yields the objects in the i-th entry of the node. An entry is normally a single object. In a
	// NoteParts tree, an entry holds all comments and security labels on one OID.
	Objects(i int, yield func(Object))
	// Position returns the i-th entry of a node in a PositionParts tree.
	Position(i int) Position
	// Row returns the i-th entry of a node in a RowParts tree.
	Row(i int) Row
	// Rows returns the i-th entry of a node in a HeapParts tree. The entry describes one table. The second result
	// is the root of the tree that holds the table's rows, or nil if the table is empty.
	Rows(i int) (*Rows, Part)

	size() int       // number of entries in the subtree
	childCount() int // number of children
}

// Parts returns the root nodes of the radix trees that store a database, indexed by PartKind. The root of an empty
// tree is nil.
func (s *Store) Parts(d *Database) (roots [PartKinds]Part) {
	positions, _ := tableGet(s.positions, d.OID)
	roots[SchemaParts] = partOf(d.schemas.root)
	roots[DefaultACLParts] = partOf(d.defaultACLs.root)
	roots[TableParts] = partOf(d.tables.root)
	roots[IndexParts] = partOf(d.indexes.root)
	roots[NoteParts] = partOf(d.notes.root)
	roots[SequenceParts] = partOf(d.sequences.root)
	roots[PositionParts] = partOf(positions.root)
	rows, _ := denseGet(s.rows, d.OID)
	roots[HeapParts] = partOf(rows.root)
	roots[TypeParts] = partOf(d.types.root)
	roots[FunctionParts] = partOf(d.functions.root)

	return roots
}

// part is a node with the methods of Part. It is a separate type because node must have no methods. For the same
// reason, do not use part in a field or in the signature of a method (see "Build time" in doc.go).
type part[V any] node[V]

// nodeOf is the inverse of partOf. It returns false if p is nil or belongs to another kind of tree.
func nodeOf[V any](p Part) (*node[V], bool) {
	n, ok := p.(*part[V])
	return (*node[V])(n), ok
}

// partOf converts n to a Part. For a nil n it returns a nil interface rather than an interface that holds a nil
// pointer.
func partOf[V any](n *node[V]) Part {
	if n == nil {
		return nil
	}
	return (*part[V])(n)
}

// Range implements Part.
func (n *part[V]) Range() (OID, int) { return n.first, int(n.level) }

// Occupied implements Part.
func (n *part[V]) Occupied() uint64 { return n.occupied }

// Child implements Part.
func (n *part[V]) Child(i int) Part { return (*part[V])(n.children[i]) }

func (n *part[V]) size() int       { return n.count }
func (n *part[V]) childCount() int { return len(n.children) }

// Objects implements Part.
func (n *part[V]) Objects(i int, yield func(Object)) {
	switch x := any(&n.items[i]).(type) {
	case *[]Object:
		for _, o := range *x {
			yield(o)
		}
	default:
		if o, ok := any(n.items[i]).(Object); ok {
			yield(o)
		}
	}
}

// Position implements Part.
func (n *part[V]) Position(i int) Position {
	p, _ := any(&n.items[i]).(*packed)
	return p.unpack()
}

// Row implements Part.
func (n *part[V]) Row(i int) Row {
	r, _ := any(&n.items[i]).(*Row)
	return *r
}

// Rows implements Part.
func (n *part[V]) Rows(i int) (*Rows, Part) {
	r, _ := any(n.items[i]).(*Rows)
	return r, partOf(r.rows.root)
}
