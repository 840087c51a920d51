package counters

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
)

var (
	errEntry = errors.New("a stored key or request is malformed")
	errShape = errors.New("stored keys or requests are not in their canonical order")
)

// Decoder builds sets from the output of one call to Encode. The sets share their equal subtrees in memory. The zero
// value is ready to use.
type Decoder struct {
	nodes  []decodedNode
	valid  map[placement]bool // the inner nodes that have been validated
	prefix *string            // the prefix of the last packed leaf, which the next one probably shares
}

type decodedNode struct {
	*node
	bytes int64 // the memory that is charged for the subtree
}

// placement is a node at a position in a trie.
type placement struct {
	node  *node
	trie  trie
	depth int
	path  uint64 // the slots that lead to the node, in the low-order bits
}

// Add adds the next node. It copies in.Entries.
func (d *Decoder) Add(in Node) error {
	n := decodedNode{node: &node{}}
	for i, number := range in.Children {
		child, err := d.node(number)
		if err != nil {
			return err
		}
		n.children[i] = child.node
		if child.node != nil {
			n.count += child.count
			n.bytes += child.bytes
		}
	}

	if (len(in.Entries) == 0 && n.count <= leafMax) || (len(in.Entries) > 0 && n.count > 0) {
		return errShape
	}

	var previous []byte
	for rest := in.Entries; len(rest) > 0; n.count++ {
		length, size := binary.Uvarint(rest)
		if length > maxName || size != 1+min(1, int(length>>7)) || size+int(length)+valueSize > len(rest) {
			return errEntry
		}

		name, end := entryAt(rest, 0)
		if n.count > 0 && bytes.Compare(previous, name) >= 0 {
			return errShape
		}

		previous = name
		rest = rest[end:]
		n.bytes += entryBytes(len(name))
	}

	if len(in.Entries) > 0 {
		n.data = in.Entries
		n.stride = strideOf(n.data)
		if n.pack(d.prefix) {
			d.prefix = n.prefix
		} else {
			n.data = slices.Clone(n.data)
		}
	}

	d.nodes = append(d.nodes, n)
	return nil
}

func (d *Decoder) node(number uint32) (decodedNode, error) {
	switch {
	case number == 0:
		return decodedNode{}, nil
	case uint64(number) > uint64(len(d.nodes)):
		return decodedNode{}, errors.New("the stored tree of sequence keys or requests refers to a missing tree node")
	}

	return d.nodes[number-1], nil
}

// Set returns the set that a Header describes. It verifies that every entry is where a lookup would search for it.
func (d *Decoder) Set(h Header) (*Set, error) {
	s := &Set{seed: h.Seed, age: h.Age, suspended: h.Suspended, stale: h.Stale, offset: h.Offset}
	if (h.Keys == 0 && (h.Newer != 0 || h.Older != 0 || h.Seed != Seed{})) ||
		(h.Newer == 0 && h.Older == 0 && h.Age != 0) {
		return nil, errors.New("the stored keys and requests of a sequence are inconsistent")
	}
	if d.valid == nil {
		d.valid = map[placement]bool{}
	}

	for i, b := range []*table{&s.keys, &s.newer, &s.older} {
		root, err := d.node([]uint32{h.Keys, h.Newer, h.Older}[i])
		if err == nil {
			err = d.check(placement{node: root.node, trie: s.trie(i > 0)})
		}
		if err != nil {
			return nil, err
		}
		if root.node != nil {
			*b = table{root.node, tally{int64(root.count), root.bytes}}
		}
	}

	return s, nil
}

func (d *Decoder) check(p placement) error {
	switch n := p.node; {
	case n == nil:
		return nil
	case n.data != nil:
		return checkLeaf(p)
	case p.depth == maxDepth:
		return errShape
	case d.valid[p]:
		return nil
	}

	for i, child := range p.node.children {
		if err := d.check(placement{child, p.trie, p.depth + 1, p.path<<slotBits | uint64(i)}); err != nil {
			return err
		}
	}

	d.valid[p] = true
	return nil
}

func checkLeaf(p placement) error {
	if p.node.count > leafMax && p.depth < maxDepth {
		return errShape
	}

	for name := range p.node.entries {
		length := len(name) // of the key or the request ID
		if p.trie.requests {
			if length == 0 || length <= int(name[0]) {
				return errEntry
			}
			length -= 1 + int(name[0])
		}

		if length > max(MaxKey, MaxRequest) {
			return errEntry
		}
		if p.trie.hash(name)>>(64-slotBits*p.depth) != p.path {
			return errShape
		}
	}

	return nil
}
