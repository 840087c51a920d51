package engine

import (
	"errors"
	"fmt"
	"math/bits"
)

// NewPart describes a tree node (a Part) as it is stored in a snapshot. It can be encoded as a delta against an
// earlier node with the same OID range.
type NewPart struct {
	Kind     PartKind
	First    OID
	Level    int
	Occupied uint64
	// Base is the 1-based number of an earlier node, or 0 if there is none. This node is stored as a delta against
	// that base node. The bitmap Fresh marks the slots that this NewPart stores itself. All other occupied slots
	// are copied from the base node.
	Base  int
	Fresh uint64
	// Children is used for an inner node. It holds one child node number for each slot that is marked in Fresh. A
	// leaf (Level 0) uses one of the following fields instead, depending on Kind. All lists are in OID order.
	Children  []int
	Objects   []Object
	Positions []Position
	Rows      []Row     // Row.Number is not set; it is derived from the slot
	RowsOf    []NewRows // one entry per table, for HeapParts
}

// NewRows is the snapshot form of the type Rows, which holds the rows of one table.
type NewRows struct {
	Version uint64
	Relied  uint64
	Next    uint32
	Part    int // number of the root node of the tree that holds the rows, or 0 if the table is empty
}

var (
	errPartRange = errors.New("invalid snapshot: the entries of a radix tree node do not match the node's OID range")
	errPartBase  = errors.New("invalid snapshot: a radix tree node refers to a node that is missing or of the wrong kind")
)

// Part adds a tree node. Nodes are numbered from 1 in the order in which they are added. Parent nodes and the
// method Fill refer to a node by its number.
//
// A corrupt snapshot cannot expand into a huge tree by repeating a node. Each node has a fixed OID range, so it
// fits in only one place in a tree.
func (r *Restore) Part(p *NewPart) error {
	var n Part
	var err error
	switch p.Kind {
	case SchemaParts:
		n, err = partOfObjects[*Schema](r, p)
	case DefaultACLParts:
		n, err = partOfObjects[*DefaultACL](r, p)
	case TableParts:
		n, err = partOfObjects[*Table](r, p)
	case IndexParts:
		n, err = partOfObjects[*Index](r, p)
	case NoteParts:
		n, err = newNode(r, p, notesByOID(p.Objects), func(list []Object) OID { return list[0].Key().OID })
	case SequenceParts:
		n, err = partOfObjects[*Sequence](r, p)
	case TypeParts:
		n, err = partOfObjects[*Type](r, p)
	case FunctionParts:
		n, err = partOfObjects[*Function](r, p)
	case PositionParts:
		n, err = partOfPositions(r, p)
	case RowParts:
		n, err = partOfRows(r, p)
	case HeapParts:
		n, err = partOfTables(r, p)
	default:
		err = fmt.Errorf("a tree node in the snapshot has unknown kind %d", p.Kind)
	}

	r.parts = append(r.parts, n)
	return err
}

func partOfObjects[V Object](r *Restore, p *NewPart) (Part, error) {
	list := make([]V, len(p.Objects))
	for i, o := range p.Objects {
		v, ok := o.(V)
		if !ok {
			return nil, fmt.Errorf("object %+v is stored in the wrong kind of snapshot tree node (kind %d)",
				o.Key(), p.Kind)
		}
		if oid := ownOID(o); oid >= r.store.catalog.nextOID {
			return nil, fmt.Errorf("object has OID %d, but only OIDs below %d have been assigned",
				oid, r.store.catalog.nextOID)
		}
		list[i] = v
	}

	return newNode(r, p, list, storageOID)
}

// storageOID returns the OID under which an object is stored in its tree.
func storageOID[V Object](o V) OID {
	if d, ok := any(o).(*DefaultACL); ok {
		return d.OID
	}
	return o.Key().OID
}

func notesByOID(notes []Object) (lists [][]Object) {
	start := 0
	for i, o := range notes {
		if i+1 == len(notes) || notes[i+1].Key().OID != o.Key().OID {
			lists = append(lists, notes[start:i+1:i+1])
			start = i + 1
		}
	}

	return lists
}

func partOfPositions(r *Restore, p *NewPart) (Part, error) {
	list := make([]packed, len(p.Positions))
	for i, pos := range p.Positions {
		if pos.Epoch > maxIndex {
			return nil, fmt.Errorf("sequence epoch %d is out of range", pos.Epoch)
		}
		list[i] = pack(pos)
	}

	return newNode(r, p, list, nil)
}

// eachFresh yields the index and OID of each slot in p.Fresh, in ascending order.
func (p *NewPart) eachFresh(yield func(i int, oid OID)) {
	i := 0
	for rest := p.Fresh; rest != 0; rest &= rest - 1 {
		yield(i, p.First+OID(bits.TrailingZeros64(rest)))
		i++
	}
}

func partOfRows(r *Restore, p *NewPart) (Part, error) {
	list := make([]Row, len(p.Rows))
	if len(list) == bits.OnesCount64(p.Fresh) {
		p.eachFresh(func(i int, oid OID) {
			list[i] = Row{Number: uint32(oid), Values: p.Rows[i].Values, Origin: p.Rows[i].Origin}
		})
	}

	return newNode(r, p, list, func(row Row) OID { return OID(row.Number) })
}

func partOfTables(r *Restore, p *NewPart) (Part, error) {
	list := make([]*Rows, len(p.RowsOf))
	var failed error
	if len(list) == bits.OnesCount64(p.Fresh) {
		p.eachFresh(func(i int, oid OID) {
			x := &p.RowsOf[i]
			rows := &Rows{Table: oid, Version: x.Version, Relied: x.Relied, Next: x.Next}
			if !root(r, x.Part, &rows.rows) || max(x.Version, x.Relied) > maxIndex {
				failed = errPartBase
				return
			}

			denseAll(rows.rows, func(_ OID, row Row) bool {
				rows.Bytes += int64(RowSize(row.Values))
				return true
			})

			list[i] = rows
		})
	}

	if failed != nil {
		return nil, failed
	}

	return newNode(r, p, list, func(rows *Rows) OID {
		if rows == nil {
			return InvalidOID
		}
		return rows.Table
	})
}

// newNode builds the tree node that p describes. It rejects a node that normal insertion (densePut) could not have
// produced. The callback place() returns the OID of an entry. The callback is nil for sequence positions, which do
// not store their OID.
func newNode[V any](r *Restore, p *NewPart, items []V, place func(V) OID) (Part, error) {
	n := &node[V]{first: p.First, level: uint8(p.Level), occupied: p.Occupied}
	if p.Level < 0 || p.Level > maxLevel || firstOf(p.First, n.level) != p.First ||
		p.Occupied == 0 || p.Fresh&^p.Occupied != 0 {
		return nil, errPartRange
	}

	base := &node[V]{}
	if p.Base != 0 {
		var ok bool
		if base, ok = nodeOf[V](r.part(p.Base)); !ok || base.first != n.first || base.level != n.level {
			return nil, errPartBase
		}
	}

	if p.Fresh|base.occupied&p.Occupied != p.Occupied {
		return nil, errPartBase
	}
	if p.Level > 0 {
		return partOf(n), fillNode(n, r, p, base)
	}
	if len(items) != bits.OnesCount64(p.Fresh) || len(p.Children) > 0 {
		return nil, errPartRange
	}

	n.count = bits.OnesCount64(p.Occupied)
	n.items = make([]V, 0, n.count)
	for rest := p.Occupied; rest != 0; rest &= rest - 1 {
		slot := bits.TrailingZeros64(rest)
		if p.Fresh>>slot&1 == 0 {
			n.items = append(n.items, base.items[bits.OnesCount64(base.occupied&(1<<slot-1))])
			continue
		}
		if place != nil && place(items[0]) != n.first+OID(slot) {
			return nil, errPartRange
		}

		n.items = append(n.items, items[0])
		items = items[1:]
	}

	return partOf(n), nil
}

// fillNode sets the children of an inner node. Each child must belong to the same kind of tree, and its OID range must
// lie within the slot that it occupies.
func fillNode[V any](n *node[V], r *Restore, p *NewPart, base *node[V]) error {
	fresh := p.Children
	if len(fresh) != bits.OnesCount64(p.Fresh) || bits.OnesCount64(p.Occupied) < 2 ||
		len(p.Objects)+len(p.Positions)+len(p.Rows)+len(p.RowsOf) > 0 {
		return errPartRange
	}

	for rest := p.Occupied; rest != 0; rest &= rest - 1 {
		bit := rest & -rest
		var c *node[V]
		if p.Fresh&bit == 0 {
			c = base.children[bits.OnesCount64(base.occupied&(bit-1))]
		} else {
			var ok bool
			if c, ok = nodeOf[V](r.part(fresh[0])); !ok {
				return errPartBase
			}
			fresh = fresh[1:]
		}

		if _, place, _ := slotOf(n, c.first); c.level >= n.level || !covers(n, c.first) || place != bit {
			return errPartRange
		}

		n.children = append(n.children, c)
		n.count += c.count
	}

	return nil
}

// part returns the Part with the given 1-based number, or nil if there is none.
func (r *Restore) part(number int) Part {
	if number < 1 || number > len(r.parts) {
		return nil
	}
	return r.parts[number-1]
}
