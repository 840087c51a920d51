package settings

import "hash/maphash"

// assigned is an immutable map of the values that SET has assigned; nil is the empty map. A change copies only one
// path, so savepoints share the rest.
//
// It is a digital search tree: each node holds an entry, and the next bit of a key's hash selects a child.
type assigned struct {
	entry
	children [2]*assigned
	total    int64 // Size of the subtree in bytes.
}

// nodeSize is the size in bytes of a node, excluding its strings.
const nodeSize = 80

var seed = maphash.MakeSeed()

func (a *assigned) get(key string) (entry, bool) {
	if a == nil {
		return entry{}, false
	}

	for path := maphash.String(seed, key); a != nil; path >>= 1 {
		if a.key == key {
			return a.entry, true
		}
		a = a.children[path&1]
	}

	return entry{}, false
}

// with returns the map with a new value for key, or without the key if value is nil.
func (a *assigned) with(key string, value *entry) *assigned {
	return a.change(maphash.String(seed, key), key, value)
}

// change implements with. path holds the bits of the key's hash that the ancestors of a have not used.
func (a *assigned) change(path uint64, key string, value *entry) *assigned {
	switch {
	case a == nil && value == nil:
		return nil
	case a == nil:
		return newNode(*value, [2]*assigned{})
	case a.key != key:
		children := a.children
		children[path&1] = children[path&1].change(path>>1, key, value)
		return newNode(a.entry, children)
	case value == nil:
		return a.withoutRoot()
	}

	return newNode(*value, a.children)
}

// withoutRoot replaces the root's entry with a child's, which thereby stays on the path of its hash.
func (a *assigned) withoutRoot() *assigned {
	children := a.children
	for i, child := range children {
		if child != nil {
			children[i] = child.withoutRoot()
			return newNode(child.entry, children)
		}
	}

	return nil
}

func newNode(e entry, children [2]*assigned) *assigned {
	return &assigned{e, children, int64(nodeSize+len(e.value)) + children[0].bytes() + children[1].bytes()}
}

// each calls visit for every entry, in no particular order.
func (a *assigned) each(visit func(entry)) {
	if a != nil {
		visit(a.entry)
		a.children[0].each(visit)
		a.children[1].each(visit)
	}
}

func (a *assigned) bytes() int64 {
	if a == nil {
		return 0
	}
	return a.total
}
