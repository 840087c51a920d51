package counters

import (
	"crypto/sha256"
)

// Node is the stored form of a trie node. Nodes are numbered from 1 in the order in which they are written, and the
// number 0 stands for an empty subtree.
type Node struct {
	// Entries is empty in an inner node. In a leaf it holds the entries, sorted by name: the length of the name
	// (uvarint), the name, and the value (8 bytes, little endian). The name of a key is the key itself. The name of a
	// request is the length of the key (1 byte), the key and the request ID.
	Entries  []byte
	Children [fanout]uint32
}

// Header is the stored form of a Set.
type Header struct {
	Seed               Seed
	Keys, Newer, Older uint32 // the numbers of the root nodes
	Age                uint32
	Suspended, Stale   bool
	Offset             uint64
}

// Encode converts sets to their stored form. It calls write for each node, children first, and returns one Header
// per set. The callback must not keep Node.Entries.
//
// Equal subtrees of different sets are written once. They are recognized by their contents, so the output does not
// depend on which nodes the sets share in memory.
//
// Under load, a set copies nearly all of its nodes while its snapshot is written. For a single set, Encode therefore
// keeps no reference to a node that it has written, so that the garbage collector can free the original.
func Encode(sets []*Set, write func(Node)) []Header {
	e := &encoder{write: write}
	if len(sets) > 1 { // a single set has nothing to share, and the maps would only take time
		e.visited = map[visit]uint32{}
		e.written = map[content]uint32{}
	}

	copies := make([]Set, len(sets))
	for i, s := range sets {
		copies[i] = *s
	}

	return e.consume(copies)
}

// consume writes sets, and removes their nodes from them.
func (e *encoder) consume(sets []Set) []Header {
	headers := make([]Header, len(sets))
	for i := range sets {
		s := &sets[i]
		headers[i] = Header{
			Seed:      s.seed,
			Age:       s.age,
			Suspended: s.suspended,
			Stale:     s.stale,
			Offset:    s.offset,
			Keys:      e.node(take(&s.keys.root), s.skipped),
			Newer:     e.node(take(&s.newer.root), nil),
			Older:     e.node(take(&s.older.root), nil),
		}
	}

	return headers
}

// take returns a pointer, and clears the variable that holds it.
func take(link **node) *node {
	n := *link
	*link = nil
	return n
}

type encoder struct {
	write   func(Node)
	count   uint32 // number of nodes written
	visited map[visit]uint32
	written map[content]uint32
	buffer  []byte
}

// visit identifies a subtree in memory. Its values also depend on the latest skip of the set that it belongs to.
type visit struct {
	node    *node
	skipped *skip
}

// content identifies a Node by its contents.
type content struct {
	entries  [sha256.Size]byte
	children [fanout]uint32
}

// node writes a subtree unless an equal one has been written, and returns its number.
func (e *encoder) node(n *node, skipped *skip) uint32 {
	if number, ok := e.visited[visit{n, skipped}]; ok || n == nil {
		return number
	}

	var visiting visit
	if e.visited != nil {
		visiting = visit{n, skipped}
	}

	out := Node{Entries: n.data}
	if n.prefix != nil || (n.data != nil && n.skipped != skipped) {
		e.buffer = n.appendUnpacked(e.buffer[:0])
		skipped.applyTo(&node{data: e.buffer, skipped: n.skipped})
		out.Entries = e.buffer
	}

	children := n.children // n must not be used after this line, because it refers to all nodes below it.
	for i := range children {
		out.Children[i] = e.node(take(&children[i]), skipped)
	}

	if e.written == nil {
		return e.add(out)
	}

	c := content{sha256.Sum256(out.Entries), out.Children}
	if e.written[c] == 0 {
		e.written[c] = e.add(out)
	}

	e.visited[visiting] = e.written[c]
	return e.written[c]
}

func (e *encoder) add(n Node) uint32 {
	e.write(n)
	e.count++
	return e.count
}
