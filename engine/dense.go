package engine

import (
	"math/bits"
	"slices"
)

// dense is an ordered map keyed by OID, implemented as a copy-on-write radix tree. The method fork copies it in
// constant time. The map stays compact even with a million entries, because OIDs are allocated consecutively and
// most leaves are nearly full.
//
// Invariant: the shape of the tree depends only on the set of keys, not on the insertion order. The map of sequence
// definitions and the map of their positions therefore have the same shape. When a snapshot is loaded, Restore
// relies on this to compare the two maps node by node.
type dense[V any] struct {
	root  *node[V] // nil if the map is empty
	owner *owner   // nil until the first modification
}

// owner is a copy-on-write token. A map may modify a tree node in place only if the node carries the map's token;
// otherwise the map copies the node first. Each copy of a map gets a new token. The type must not be zero-sized,
// because Go may give all zero-sized values the same address.
type owner struct{ _ byte }

// Each level of the tree consumes slotBits bits of the OID, which select one slot in a node. The constant fanout is
// the number of slots per node.
const (
	slotBits = 6
	fanout   = 1 << slotBits
	maxLevel = 32 / slotBits
)

// node holds the entries for a range of OIDs, in 64 slots. In a leaf (level 0), each slot is one OID. In an inner
// node, each slot covers 1/64 of the range and points to a child of any lower level.
//
// Invariant: an inner node has at least two children. Levels that would have a single child are omitted (path
// compression).
type node[V any] struct {
	owner    *owner
	first    OID        // first OID of the range
	level    uint8      // the range covers 64^(level+1) OIDs
	occupied uint64     // bit i is set if slot i has an entry or a child
	count    int        // number of entries in the subtree
	items    []V        // entries of a leaf, in OID order
	children []*node[V] // children of an inner node, in OID order
}

// covers reports whether oid is in the node's range.
func (n *node[V]) covers(oid OID) bool {
	shift := slotBits * (uint(n.level) + 1)
	return oid>>shift == n.first>>shift
}

// The method "at" locates the slot for oid. It returns the slot's index i in n.items or n.children, and the slot's
// bit in n.occupied. If the slot is empty, the last result is false and i is the insertion point.
func (n *node[V]) at(oid OID) (i int, bit uint64, found bool) {
	bit = 1 << (oid >> (slotBits * uint(n.level)) % fanout)
	return bits.OnesCount64(n.occupied & (bit - 1)), bit, n.occupied&bit != 0
}

func (t *dense[V]) fork() dense[V] { return dense[V]{root: t.root} }

func (t *dense[V]) get(oid OID) (v V, ok bool) {
	for n := t.root; n != nil && n.covers(oid); {
		i, _, found := n.at(oid)
		if !found {
			return v, false
		}
		if n.level == 0 {
			return n.items[i], true
		}
		n = n.children[i]
	}
	return v, false
}

func (t *dense[V]) put(oid OID, v V) {
	if t.owner == nil {
		t.owner = &owner{}
	}
	t.root = t.set(t.root, oid, v)
}

// own returns a writable version of the tree node n. If the node belongs to the map t, the result is n itself.
// Otherwise it is a copy.
func (t *dense[V]) own(n *node[V]) *node[V] {
	if n.owner == t.owner {
		return n
	}
	next := *n
	next.owner, next.items, next.children = t.owner, slices.Clone(n.items), slices.Clone(n.children)
	return &next
}

// set adds or replaces an entry in the subtree n and returns the subtree's new root.
func (t *dense[V]) set(n *node[V], oid OID, v V) *node[V] {
	if n == nil || !n.covers(oid) {
		run := &node[V]{owner: t.owner, first: oid &^ (fanout - 1), occupied: 1 << (oid % fanout), count: 1, items: []V{v}}
		if n == nil {
			return run
		}
		return t.join(n, run)
	}
	n = t.own(n)
	i, bit, found := n.at(oid)
	switch {
	case n.level > 0 && found:
		before := n.children[i].count
		n.children[i] = t.set(n.children[i], oid, v)
		n.count += n.children[i].count - before
	case n.level > 0:
		n.children = slices.Insert(n.children, i, t.set(nil, oid, v))
		n.occupied |= bit
		n.count++
	case found:
		n.items[i] = v
	default:
		n.items = slices.Insert(n.items, i, v)
		n.occupied |= bit
		n.count++
	}
	return n
}

// join returns a new parent for two nodes with disjoint ranges.
func (t *dense[V]) join(a, b *node[V]) *node[V] {
	if a.first > b.first {
		a, b = b, a
	}
	p := &node[V]{owner: t.owner, first: a.first, level: max(a.level, b.level), count: a.count + b.count, children: []*node[V]{a, b}}
	for !p.covers(b.first) {
		p.level++
	}
	p.first = firstOf(a.first, p.level)
	for _, c := range p.children {
		_, bit, _ := p.at(c.first)
		p.occupied |= bit
	}
	return p
}

// firstOf rounds oid down to the start of the OID range that a tree node at the given level covers.
func firstOf(oid OID, level uint8) OID {
	shift := slotBits * (uint(level) + 1)
	return oid >> shift << shift
}

func (t *dense[V]) delete(oid OID) {
	if _, there := t.get(oid); !there {
		return
	}
	if t.owner == nil {
		t.owner = &owner{}
	}
	t.root = t.unset(t.root, oid)
}

// unset removes an existing entry from the subtree n and returns the subtree's new root, or nil if it became empty.
func (t *dense[V]) unset(n *node[V], oid OID) *node[V] {
	if n.count == 1 {
		return nil
	}
	i, bit, _ := n.at(oid)
	if n.level > 0 && len(n.children) == 2 && n.children[i].count == 1 {
		return n.children[1-i]
	}
	n = t.own(n)
	n.count--
	switch {
	case n.level == 0:
		n.items = slices.Delete(n.items, i, i+1)
		n.occupied &^= bit
	case n.children[i].count == 1:
		n.children = slices.Delete(n.children, i, i+1)
		n.occupied &^= bit
	default:
		n.children[i] = t.unset(n.children[i], oid)
	}
	return n
}

func (t *dense[V]) len() int {
	if t.root == nil {
		return 0
	}
	return t.root.count
}

// all yields the entries in OID order. yield must not modify the map.
func (t *dense[V]) all(yield func(OID, V) bool) {
	if t.root != nil {
		t.root.all(yield)
	}
}

func (n *node[V]) all(yield func(OID, V) bool) bool {
	for _, c := range n.children {
		if !c.all(yield) {
			return false
		}
	}
	if n.level > 0 {
		return true
	}
	for rest, i := n.occupied, 0; rest != 0; rest, i = rest&(rest-1), i+1 {
		if !yield(n.first+OID(bits.TrailingZeros64(rest)), n.items[i]) {
			return false
		}
	}
	return true
}

// differences compares the trees a and b, and reports each difference through a callback:
//
//   - For an entry that is only in the first tree, it calls before().
//   - For an entry that is only in the second tree, it calls now().
//   - For a changed entry, it calls before() and then now(). The indexes on table rows rely on this order.
//
// The callback same() decides whether an entry is unchanged. If it is nil, every compared entry counts as changed.
// Shared tree nodes are skipped, so the running time depends on the size of the difference.
func differences[V any](a, b *node[V], same func(V, V) bool, before, now func(V)) {
	switch {
	case a == b:
	case a == nil:
		b.all(func(_ OID, v V) bool { now(v); return true })
	case b == nil:
		a.all(func(_ OID, v V) bool { before(v); return true })
	case a.first == b.first && a.level == b.level:
		diffSameRange(a, b, same, before, now)
	case a.level > b.level && a.covers(b.first):
		diffNested(a, b, func(x, y *node[V]) { differences(x, y, same, before, now) })
	case b.level > a.level && b.covers(a.first):
		diffNested(b, a, func(y, x *node[V]) { differences(x, y, same, before, now) })
	default:
		differences(a, nil, same, before, now)
		differences(nil, b, same, before, now)
	}
}

// diffSameRange compares two tree nodes that cover the same OID range, slot by slot. It is a helper of the function
// differences.
func diffSameRange[V any](a, b *node[V], same func(V, V) bool, before, now func(V)) {
	for rest := a.occupied | b.occupied; rest != 0; rest &= rest - 1 {
		bit := rest & -rest
		i, j := bits.OnesCount64(a.occupied&(bit-1)), bits.OnesCount64(b.occupied&(bit-1))
		if a.level > 0 {
			var x, y *node[V]
			if a.occupied&bit != 0 {
				x = a.children[i]
			}
			if b.occupied&bit != 0 {
				y = b.children[j]
			}
			differences(x, y, same, before, now)
			continue
		}
		if a.occupied&b.occupied&bit != 0 && same != nil && same(a.items[i], b.items[j]) {
			continue
		}
		if a.occupied&bit != 0 {
			before(a.items[i])
		}
		if b.occupied&bit != 0 {
			now(b.items[j])
		}
	}
}

// diffNested compares two tree nodes when the OID range of the outer node contains the range of the inner node. It
// is a helper of the function differences.
func diffNested[V any](outer, inner *node[V], compare func(ofOuter, ofInner *node[V])) {
	at, _, found := outer.at(inner.first)
	for i, c := range outer.children {
		if found && i == at {
			compare(c, inner)
		} else {
			compare(c, nil)
		}
	}
	if !found {
		compare(nil, inner)
	}
}
