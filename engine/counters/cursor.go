package counters

import "math"

// Cursor reads the keys or the requests of a Set one at a time, in no particular order. It can be abandoned at any
// point. Its memory does not depend on the size of the set. The set must not be modified.
type Cursor struct {
	t       trie
	pending []*node   // the subtrees that have not been read
	leaf    []Request // the entries of the current leaf
	at      int       // index of the next entry in leaf
	only    *string   // if not nil, the key whose requests are wanted
}

// KeyCursor returns a Cursor over the keys. It returns each key as a Request without an ID.
func (s *Set) KeyCursor() *Cursor {
	return &Cursor{t: s.trie(false), pending: []*node{s.keys.root}}
}

// RequestCursor returns a Cursor over all requests.
func (s *Set) RequestCursor() *Cursor {
	return &Cursor{t: s.trie(true), pending: []*node{s.newer.root, s.older.root}}
}

// RequestCursorOf returns a Cursor over the requests of one key.
func (s *Set) RequestCursorOf(key string) *Cursor {
	c := &Cursor{t: s.trie(true), only: &key}
	if len(key) <= MaxKey {
		hash := c.t.hash(requestName(nil, key, ""))
		c.pending = []*node{descend(s.newer.root, hash, keyDepth), descend(s.older.root, hash, keyDepth)}
	}
	return c
}

// Next returns the next entry. The second result is false after the last one.
func (c *Cursor) Next() (Request, bool) {
	for c.at == len(c.leaf) {
		last := len(c.pending) - 1
		if last < 0 {
			return Request{}, false
		}

		n := c.pending[last]
		c.pending = c.pending[:last]
		c.leaf = c.leaf[:0]
		c.at = 0
		if n != nil && n.data == nil {
			c.pending = append(c.pending, n.children[:]...)
		} else {
			c.t.all(n, c.add)
		}
	}

	c.at++
	return c.leaf[c.at-1], true
}

func (c *Cursor) add(name []byte, v int64) bool {
	key := name
	request := []byte(nil)
	if c.t.requests {
		key, request = splitName(name)
	}
	if c.only == nil || *c.only == string(key) {
		c.leaf = append(c.leaf, Request{string(key), string(request), v})
	}

	return true
}

// scanPart is the largest number of keys that one call of ScanKeys reads.
const scanPart = 2048

// ScanKeys passes the last values of some keys to visit, and returns the position at which the scan continues. A scan
// begins and ends at position 0. The set can be modified between two calls, so a scan needs no copy, which would make
// the set copy every leaf at its next change. A key that exists during the whole scan is visited at least once.
func (s *Set) ScanKeys(position uint64, visit func(last int64)) (next uint64) {
	if s == nil {
		return 0
	}

	// The position is a hash, and each call reads the subtree around it.
	n := s.keys.root
	depth := 0
	for ; n != nil && n.data == nil && n.count > scanPart; depth++ {
		n = n.children[slot(position, depth)]
	}

	s.visitValues(n, visit)
	return (position | math.MaxUint64>>(slotBits*depth)) + 1
}

// visitValues passes the last value of each key in a subtree to visit. It does not unpack their names.
func (s *Set) visitValues(n *node, visit func(last int64)) {
	if n == nil {
		return
	}

	for _, child := range n.children {
		s.visitValues(child, visit)
	}

	for end := 0; end < len(n.data); {
		_, end = n.entryAt(end)
		visit(s.skipped.since(n.skipped, valueAt(n.data, end)))
	}
}
