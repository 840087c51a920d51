package counters

import (
	"iter"
	"slices"
)

// SharedValue looks for a request in loaded that is not stored yet, and has the same key and value as another one that
// is stored or loaded. It reads the stored requests of a key only if the key has already reached a loaded value, so
// the sequence must not have CYCLE.
func (s *Set) SharedValue(ascending bool, loaded iter.Seq[Request]) (q Request, other string, found bool) {
	ids := map[Request]string{} // The map's keys have no ID.
	reached := map[string]bool{}
	var keys []string // The keys of reached, in a deterministic order.
	for q := range loaded {
		if _, stored := s.Request(q.Key, q.ID); stored {
			continue
		}
		value := Request{Key: q.Key, Value: q.Value}
		if other, taken := ids[value]; taken && other != q.ID {
			return q, other, true
		}
		ids[value] = q.ID
		if s.reached(ascending, q) && !reached[q.Key] {
			reached[q.Key], keys = true, append(keys, q.Key)
		}
	}
	for _, key := range keys {
		c := s.RequestCursorOf(key)
		for stored, ok := c.Next(); ok; stored, ok = c.Next() {
			if id, taken := ids[Request{Key: key, Value: stored.Value}]; taken {
				return Request{Key: key, ID: id, Value: stored.Value}, stored.ID, true
			}
		}
	}
	return Request{}, "", false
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
