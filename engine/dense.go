package engine

import (
	"math/bits"
	"slices"
)

// dense is an ordered map keyed by OID, implemented as a copy-on-write radix tree. denseFork copies it in
// constant time. The map stays compact even with a million entries, because OIDs are allocated consecutively and
// most leaves are nearly full.
//
// Invariant: the shape of the tree depends only on the set of keys, not on the insertion order. The map of sequence
// definitions and the map of their positions therefore have the same shape. When a snapshot is loaded, Restore
// relies on this to compare the two maps node by node.
//
// Do not give dense or node methods. Every package that imports engine would compile them again for each type of
// value (see "Build time" in doc.go).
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
func covers[V any](n *node[V], oid OID) bool {
	shift := slotBits * (uint(n.level) + 1)
	return oid>>shift == n.first>>shift
}

// slotOf locates the slot for oid. It returns the slot's index i in n.items or n.children, and the slot's
// bit in n.occupied. If the slot is empty, the last result is false and i is the insertion point.
func slotOf[V any](n *node[V], oid OID) (i int, bit uint64, found bool) {
	bit = 1 << (oid >> (slotBits * uint(n.level)) % fanout)
	return bits.OnesCount64(n.occupied & (bit - 1)), bit, n.occupied&bit != 0
}

func denseFork[V any](t dense[V]) dense[V] { return dense[V]{root: t.root} }

func denseGet[V any](t dense[V], oid OID) (v V, ok bool) {
	for n := t.root; n != nil && covers(n, oid); {
		i, _, found := slotOf(n, oid)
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

func densePut[V any](t *dense[V], oid OID, v V) {
	if t.owner == nil {
		t.owner = &owner{}
	}
	t.root = setEntry(t, t.root, oid, v)
}

// ownNode returns a writable version of the tree node n. If the node belongs to the map t, the result is n itself.
// Otherwise it is a copy.
func ownNode[V any](t *dense[V], n *node[V]) *node[V] {
	if n.owner == t.owner {
		return n
	}
	next := *n
	next.owner = t.owner
	next.items = slices.Clone(n.items)
	next.children = slices.Clone(n.children)
	return &next
}

// setEntry adds or replaces an entry in the subtree n and returns the subtree's new root.
func setEntry[V any](t *dense[V], n *node[V], oid OID, v V) *node[V] {
	if n == nil || !covers(n, oid) {
		run := &node[V]{
			owner:    t.owner,
			first:    oid &^ (fanout - 1),
			occupied: 1 << (oid % fanout),
			count:    1,
			items:    []V{v},
		}
		if n == nil {
			return run
		}
		return joinNodes(t, n, run)
	}

	n = ownNode(t, n)
	i, bit, found := slotOf(n, oid)
	switch {
	case n.level > 0 && found:
		before := n.children[i].count
		n.children[i] = setEntry(t, n.children[i], oid, v)
		n.count += n.children[i].count - before
	case n.level > 0:
		n.children = slices.Insert(n.children, i, setEntry(t, nil, oid, v))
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

// joinNodes returns a new parent for two nodes with disjoint ranges.
func joinNodes[V any](t *dense[V], a, b *node[V]) *node[V] {
	if a.first > b.first {
		a, b = b, a
	}

	p := &node[V]{
		owner:    t.owner,
		first:    a.first,
		level:    max(a.level, b.level),
		count:    a.count + b.count,
		children: []*node[V]{a, b},
	}
	for !covers(p, b.first) {
		p.level++
	}

	p.first = firstOf(a.first, p.level)
	for _, c := range p.children {
		_, bit, _ := slotOf(p, c.first)
		p.occupied |= bit
	}

	return p
}

// firstOf rounds oid down to the start of the OID range that a tree node at the given level covers.
func firstOf(oid OID, level uint8) OID {
	shift := slotBits * (uint(level) + 1)
	return oid >> shift << shift
}

func denseDelete[V any](t *dense[V], oid OID) {
	if _, there := denseGet(*t, oid); !there {
		return
	}
	if t.owner == nil {
		t.owner = &owner{}
	}

	t.root = unsetEntry(t, t.root, oid)
}

// unsetEntry removes an existing entry from the subtree n and returns the subtree's new root, or nil if it is empty.
func unsetEntry[V any](t *dense[V], n *node[V], oid OID) *node[V] {
	if n.count == 1 {
		return nil
	}

	i, bit, _ := slotOf(n, oid)
	if n.level > 0 && len(n.children) == 2 && n.children[i].count == 1 {
		return n.children[1-i]
	}

	n = ownNode(t, n)
	n.count--

	switch {
	case n.level == 0:
		n.items = slices.Delete(n.items, i, i+1)
		n.occupied &^= bit
	case n.children[i].count == 1:
		n.children = slices.Delete(n.children, i, i+1)
		n.occupied &^= bit
	default:
		n.children[i] = unsetEntry(t, n.children[i], oid)
	}

	return n
}

func denseLen[V any](t dense[V]) int {
	if t.root == nil {
		return 0
	}
	return t.root.count
}

// denseAll yields the entries in OID order. yield must not modify the map.
func denseAll[V any](t dense[V], yield func(OID, V) bool) {
	if t.root != nil {
		nodeAll(t.root, yield)
	}
}

func nodeAll[V any](n *node[V], yield func(OID, V) bool) bool {
	for _, c := range n.children {
		if !nodeAll(c, yield) {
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

// countBelow returns the number of entries in the subtree n whose OID is below oid. It visits one path of the tree.
func countBelow[V any](n *node[V], oid OID) int {
	switch {
	case n == nil || oid <= n.first:
		return 0
	case !covers(n, oid):
		return n.count
	case n.level == 0:
		i, _, _ := slotOf(n, oid)
		return i
	}

	count := 0
	for _, c := range n.children {
		count += countBelow(c, oid)
	}

	return count
}

// nodeFrom is like nodeAll, for the entries whose OID is at least first. It skips the nodes of the others.
func nodeFrom[V any](n *node[V], first OID, yield func(OID, V) bool) bool {
	switch {
	case n == nil || (n.first < first && !covers(n, first)):
		return true
	case n.level == 0:
		return nodeAll(n, func(oid OID, v V) bool { return oid < first || yield(oid, v) })
	}

	for _, c := range n.children {
		if !nodeFrom(c, first, yield) {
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
		nodeAll(b, func(_ OID, v V) bool {
			now(v)
			return true
		})
	case b == nil:
		nodeAll(a, func(_ OID, v V) bool {
			before(v)
			return true
		})
	case a.first == b.first && a.level == b.level:
		diffSameRange(a, b, same, before, now)
	case a.level > b.level && covers(a, b.first):
		diffNested(a, b, func(x, y *node[V]) { differences(x, y, same, before, now) })
	case b.level > a.level && covers(b, a.first):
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
		i := bits.OnesCount64(a.occupied & (bit - 1))
		j := bits.OnesCount64(b.occupied & (bit - 1))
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
	at, _, found := slotOf(outer, inner.first)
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
