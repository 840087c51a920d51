package counters

import (
	"encoding/binary"
	"iter"
	"slices"
)

// Requests are stored by their IDs, so finding one by its value means reading all requests of its key. An import in
// batches would do that for every batch. The first such search therefore builds an index of the key's values, as a trie
// of bitmaps. The index is a cache: it is neither encoded nor charged, and no result depends on it.
//
// Invariant: if the index has the marker of a key, it has a bit for every stored request of that key. It can have
// others too.

// SharedValue looks for a request in loaded that is not stored yet, and has the same key and value as another one that
// is stored or loaded. It reads the stored requests of a key only if the key has already reached a loaded value, so
// the sequence must not have CYCLE. It can extend the index, and so counts as a modification of s.
func (s *Set) SharedValue(ascending bool, loaded iter.Seq[Request]) (q Request, other string, found bool) {
	ids := map[Request]string{} // The map's keys have no ID.
	reached := map[string]bool{}
	suspect := map[string]bool{}
	var keys []string // The keys of reached. Their order must not depend on the index.
	for q := range loaded {
		if _, stored := s.Request(q.Key, q.ID); stored {
			continue
		}

		value := Request{Key: q.Key, Value: q.Value}
		if other, taken := ids[value]; taken && other != q.ID {
			return q, other, true
		}

		ids[value] = q.ID
		if !reached[q.Key] && s.reached(ascending, q) {
			reached[q.Key] = true
			keys = append(keys, q.Key)
		}

		suspect[q.Key] = suspect[q.Key] || !s.indexExcludes(q) // After a change of direction, any value can be stored.
	}

	for _, key := range slices.DeleteFunc(keys, func(key string) bool { return !suspect[key] }) {
		var values []int64
		c := s.RequestCursorOf(key)
		for stored, ok := c.Next(); ok; stored, ok = c.Next() {
			if id, taken := ids[Request{Key: key, Value: stored.Value}]; taken {
				return Request{Key: key, ID: id, Value: stored.Value}, stored.ID, true
			}
			values = append(values, stored.Value)
		}

		if len(values) > leafMax {
			s.index(key, values)
		}
	}

	return Request{}, "", false
}

// MayHaveValue reports whether SharedValue would read the stored requests of q's key because of q.
func (s *Set) MayHaveValue(ascending bool, q Request) bool {
	return s.reached(ascending, q) && !s.indexExcludes(q)
}

// indexExcludes reports whether the index proves that no stored request has the key and the value of q.
func (s *Set) indexExcludes(q Request) bool {
	return s.isIndexed(q.Key) && s.indexWord(wordName(nil, q.Key, q.Value))&bitOf(q.Value) == 0
}

// HasIndex reports whether DropIndex would free any memory.
func (s *Set) HasIndex() bool { return s != nil && s.values.root != nil }

// DropIndex frees the index that SharedValue has built.
func (s *Set) DropIndex() { s.values = table{} }

// index adds a key to the index, given the values of all its requests.
func (s *Set) index(key string, values []int64) {
	s.prepare(s.seed)
	s.setBits(requestName(nil, key, ""), 1)
	slices.Sort(values)
	var bits int64
	for i, v := range values {
		bits |= bitOf(v)
		if i == len(values)-1 || values[i+1]>>6 != v>>6 {
			s.setBits(wordName(nil, key, v), bits)
			bits = 0
		}
	}
}

// indexRequest must be called for every request that is stored.
func (s *Set) indexRequest(key string, value int64) {
	if s.isIndexed(key) {
		s.setBits(wordName(nil, key, value), bitOf(value))
	}
}

// unindex must be called when requests of a key are deleted. Their bits would make a second import slow.
func (s *Set) unindex(key string) {
	if s.isIndexed(key) {
		s.DropIndex()
	}
}

func (s *Set) isIndexed(key string) bool {
	return s.HasIndex() && s.indexWord(requestName(nil, key, "")) != 0
}

// wordName appends the name of the bitmap for a value to b. The name of the key's marker is its prefix.
func wordName(b []byte, key string, value int64) []byte {
	return binary.BigEndian.AppendUint64(requestName(b, key, ""), uint64(value>>6))
}

func bitOf(value int64) int64 { return 1 << (value & 63) }

func (s *Set) indexTrie() trie {
	t := s.trie(false)
	t.skipped = nil
	return t
}

func (s *Set) indexWord(name []byte) int64 {
	t := s.indexTrie()
	bits, _ := t.get(s.values.root, t.hash(name), name)
	return bits
}

func (s *Set) setBits(name []byte, bits int64) {
	t := s.indexTrie()
	hash := t.hash(name)
	old, at := t.get(s.values.root, hash, name)
	s.values.put(&t, hash, name, old|bits, at)
}

// RequestsNear returns the number of requests that a search or a deletion of a key reads, in constant time.
func (s *Set) RequestsNear(key string) (count int) {
	if s != nil {
		for _, n := range s.RequestCursorOf(key).pending {
			if n != nil {
				count += n.count
			}
		}
	}

	return count
}

// reached reports whether the key of a request exists, and is at or past the request's value.
func (s *Set) reached(ascending bool, q Request) bool {
	last, exists := s.Get(q.Key)
	return exists && (last == q.Value || (last > q.Value) == ascending)
}

// StoredTwice looks for two stored requests with the same key and value. It needs 8 bytes for each request of one key.
func (s *Set) StoredTwice() (key string, value int64, found bool) {
	if s.Usage().Requests < 2 {
		return "", 0, false
	}

	var values []int64
	for key := range s.All {
		values = values[:0]
		c := s.RequestCursorOf(key)
		for q, ok := c.Next(); ok; q, ok = c.Next() {
			values = append(values, q.Value)
		}

		slices.Sort(values)
		for i := 1; i < len(values); i++ {
			if values[i] == values[i-1] {
				return key, values[i], true
			}
		}
	}

	return "", 0, false
}
