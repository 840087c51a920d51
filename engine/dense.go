package engine

import (
	"math/bits"
	"slices"
)

// dense is a table keyed by OIDs that is compact even with a million entries. OIDs are given
// out one after the other, so most OIDs of a short range are in use. The entries of such a
// range lie side by side and take hardly more memory than their values. A table forks in
// constant time: the fork and its origin share their nodes until one of them writes.
//
// The shape of the tree depends on the keys alone, not on the order in which they were
// added. Restore relies on that: the tables of sequences and of their positions must have
// the same nodes, since they have the same OIDs.
type dense[V any] struct {
	root  *node[V] // nil if the table is empty
	owner *owner   // nil until the table is written
}

// owner identifies the table that may write a node in place. Each fork gets an owner of its
// own, and copies nodes of other owners before it changes them. The type has a size because
// Go may give all values without one the same address.
type owner struct{ _ byte }

// slotBits is how many bits of an OID select the slot in a node of one level.
const (
	slotBits  = 6
	runLength = 1 << slotBits
	maxLevel  = 32 / slotBits
)

// node holds the entries of a range of OIDs, in 64 slots. On level 0 a slot is one OID. On
// higher levels it is a 64th of the range, and its child is a node of any lower level. Such
// a node has at least two children: a level on which there would be one is left out.
type node[V any] struct {
	owner *owner
	first OID        // the first OID of the range
	level uint8      // 0: the range has 64 OIDs; each level more makes it 64 times as long
	there uint64     // bit i tells whether slot i has an entry or child
	count int        // number of entries, those of the children included
	items []V        // level 0: the entries, in the order of their OIDs
	below []*node[V] // higher levels: the children, in the same order
}

// covers tells whether an OID lies in the node's range.
func (n *node[V]) covers(oid OID) bool {
	shift := slotBits * (uint(n.level) + 1)
	return oid>>shift == n.first>>shift
}

// at returns the index of the entry or child that an OID belongs to, and the bit of its slot.
// If the slot is empty, found is false, and i is where the entry or child would be inserted.
func (n *node[V]) at(oid OID) (i int, bit uint64, found bool) {
	bit = 1 << (oid >> (slotBits * uint(n.level)) % runLength)
	return bits.OnesCount64(n.there & (bit - 1)), bit, n.there&bit != 0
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
		n = n.below[i]
	}
	return v, false
}

func (t *dense[V]) put(oid OID, v V) {
	if t.owner == nil {
		t.owner = &owner{}
	}
	t.root = t.set(t.root, oid, v)
}

// own returns the node if the table may write it, or else a copy.
func (t *dense[V]) own(n *node[V]) *node[V] {
	if n.owner == t.owner {
		return n
	}
	next := *n
	next.owner, next.items, next.below = t.owner, slices.Clone(n.items), slices.Clone(n.below)
	return &next
}

// set adds or replaces an entry below n, and returns the node that takes the place of n.
func (t *dense[V]) set(n *node[V], oid OID, v V) *node[V] {
	if n == nil || !n.covers(oid) {
		run := &node[V]{owner: t.owner, first: oid &^ (runLength - 1), there: 1 << (oid % runLength), count: 1, items: []V{v}}
		if n == nil {
			return run
		}
		return t.join(n, run)
	}
	n = t.own(n)
	i, bit, found := n.at(oid)
	switch {
	case n.level > 0 && found:
		before := n.below[i].count
		n.below[i] = t.set(n.below[i], oid, v)
		n.count += n.below[i].count - before
	case n.level > 0:
		n.below = slices.Insert(n.below, i, t.set(nil, oid, v))
		n.there |= bit
		n.count++
	case found:
		n.items[i] = v
	default:
		n.items = slices.Insert(n.items, i, v)
		n.there |= bit
		n.count++
	}
	return n
}

// join returns a parent for two nodes whose ranges are apart.
func (t *dense[V]) join(a, b *node[V]) *node[V] {
	if a.first > b.first {
		a, b = b, a
	}
	p := &node[V]{owner: t.owner, first: a.first, level: max(a.level, b.level), count: a.count + b.count, below: []*node[V]{a, b}}
	for !p.covers(b.first) {
		p.level++
	}
	p.first = firstOf(a.first, p.level)
	for _, c := range p.below {
		_, bit, _ := p.at(c.first)
		p.there |= bit
	}
	return p
}

// firstOf returns the first OID of the range that an OID lies in on a level.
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

// unset removes an existing entry below n, and returns the node that takes the place of n,
// nil if no entry is left.
func (t *dense[V]) unset(n *node[V], oid OID) *node[V] {
	if n.count == 1 {
		return nil
	}
	i, bit, _ := n.at(oid)
	if n.level > 0 && len(n.below) == 2 && n.below[i].count == 1 {
		return n.below[1-i]
	}
	n = t.own(n)
	n.count--
	switch {
	case n.level == 0:
		n.items = slices.Delete(n.items, i, i+1)
		n.there &^= bit
	case n.below[i].count == 1:
		n.below = slices.Delete(n.below, i, i+1)
		n.there &^= bit
	default:
		n.below[i] = t.unset(n.below[i], oid)
	}
	return n
}

func (t *dense[V]) len() int {
	if t.root == nil {
		return 0
	}
	return t.root.count
}

// all yields the entries in the order of their OIDs. yield must not write the table.
func (t *dense[V]) all(yield func(OID, V) bool) {
	if t.root != nil {
		t.root.all(yield)
	}
}

func (n *node[V]) all(yield func(OID, V) bool) bool {
	for _, c := range n.below {
		if !c.all(yield) {
			return false
		}
	}
	if n.level > 0 {
		return true
	}
	for rest, i := n.there, 0; rest != 0; rest, i = rest&(rest-1), i+1 {
		if !yield(n.first+OID(bits.TrailingZeros64(rest)), n.items[i]) {
			return false
		}
	}
	return true
}

// differences compares two tables. It calls before with the entries that only a has, and now
// with those that only b has. Two values under one OID are equal if same says so, and always
// different if same is nil. Nodes that both tables share are skipped, so the time depends on
// what differs. For one OID before is called first: indexes of rows rely on it.
func differences[V any](a, b *node[V], same func(V, V) bool, before, now func(V)) {
	switch {
	case a == b:
	case a == nil:
		b.all(func(_ OID, v V) bool { now(v); return true })
	case b == nil:
		a.all(func(_ OID, v V) bool { before(v); return true })
	case a.first == b.first && a.level == b.level:
		sameRange(a, b, same, before, now)
	case a.level > b.level && a.covers(b.first):
		apart(a, b, func(x, y *node[V]) { differences(x, y, same, before, now) })
	case b.level > a.level && b.covers(a.first):
		apart(b, a, func(y, x *node[V]) { differences(x, y, same, before, now) })
	default:
		differences(a, nil, same, before, now)
		differences(nil, b, same, before, now)
	}
}

// sameRange does the work of differences for two nodes that cover the same range.
func sameRange[V any](a, b *node[V], same func(V, V) bool, before, now func(V)) {
	for rest := a.there | b.there; rest != 0; rest &= rest - 1 {
		bit := rest & -rest
		i, j := bits.OnesCount64(a.there&(bit-1)), bits.OnesCount64(b.there&(bit-1))
		if a.level > 0 {
			var x, y *node[V]
			if a.there&bit != 0 {
				x = a.below[i]
			}
			if b.there&bit != 0 {
				y = b.below[j]
			}
			differences(x, y, same, before, now)
			continue
		}
		if a.there&b.there&bit != 0 && same != nil && same(a.items[i], b.items[j]) {
			continue
		}
		if a.there&bit != 0 {
			before(a.items[i])
		}
		if b.there&bit != 0 {
			now(b.items[j])
		}
	}
}

// apart does the work of differences for two nodes if the range of inner is a part of outer's.
func apart[V any](outer, inner *node[V], compare func(ofOuter, ofInner *node[V])) {
	at, _, found := outer.at(inner.first)
	for i, c := range outer.below {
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
