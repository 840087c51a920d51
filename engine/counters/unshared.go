package counters

// nodeBytes is the size of a node without its data.
const nodeBytes = 96

// Unshared returns the number of bytes that s keeps in memory in addition to a later version of the same set. Its
// running time is proportional to the result.
func (s *Set) Unshared(later *Set) int64 {
	return unshared(s.keys.root, later.keys.root, nil) + unshared(s.older.root, later.older.root, nil) +
		unshared(s.newer.root, later.newer.root, later.older.root) // A tick may have moved the newer generation.
}

// unshared returns the size of the nodes below n that the subtrees a and b do not have at the same position.
func unshared(n, a, b *node) int64 {
	if n == nil || n == a || n == b {
		return 0
	}

	bytes := nodeBytes + int64(cap(n.data))
	for i, child := range n.children {
		bytes += unshared(child, a.child(i), b.child(i))
	}

	return bytes
}

func (n *node) child(i int) *node {
	if n == nil {
		return nil
	}
	return n.children[i]
}
