package settings

import (
	"bytes"
	"slices"
	"sync"
)

// sharedMax is how many different lists a Shared keeps.
const sharedMax = 256

// Shared lets sets with equal lists share the memory for them. The connections of an application
// mostly begin with the same settings. The zero value is ready for use, by several goroutines.
type Shared struct {
	mu      sync.Mutex
	entries map[string]entries
	told    map[string][]string
	key     bytes.Buffer // is used again for each list
}

// Share replaces the lists of the set by equal ones that other sets have. It only saves memory.
func (s *Set) Share(with *Shared) {
	with.mu.Lock()
	defer with.mu.Unlock()
	if len(with.entries)+len(with.told) > sharedMax || with.entries == nil {
		with.entries, with.told = map[string]entries{}, map[string][]string{}
	}
	s.base = shared(&with.key, with.entries, s.base, func(b *bytes.Buffer, e entry) {
		for _, part := range [...]string{e.key, e.value, e.source} {
			b.WriteString(part)
			b.WriteByte(0)
		}
	})
	s.reported = shared(&with.key, with.told, s.reported, func(b *bytes.Buffer, v string) {
		b.WriteString(v)
		b.WriteByte(0)
	})
	s.reportedShared = true
}

// shared returns the known list that is equal to list, or makes list known. add writes an element
// as a part of the key by which lists are compared.
func shared[L ~[]E, E any](key *bytes.Buffer, known map[string]L, list L, add func(*bytes.Buffer, E)) L {
	if len(list) == 0 {
		return list
	}
	key.Reset()
	for _, e := range list {
		add(key, e)
	}
	found, ok := known[string(key.Bytes())]
	if !ok {
		found = list
		known[key.String()] = found
	}
	return found
}

// tell notes the value of a reported parameter that the client was told.
func (s *Set) tell(i int, value string) {
	if s.reportedShared {
		s.reported, s.reportedShared = slices.Clone(s.reported), false
	}
	s.reported[i] = value
}
