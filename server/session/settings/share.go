package settings

import (
	"bytes"
	"slices"
	"sync"
)

// sharedMax limits the number of distinct settings lists in a Shared. When it is exceeded, the Shared is cleared.
const sharedMax = 256

// sharedBytes is the size of the largest list that is shared. A shared list outlives its sessions.
const sharedBytes = 4 << 10

// Shared deduplicates settings, so that sessions with identical settings use the same memory. This saves memory
// because most connections of an application start with the same settings. The zero value is ready to use, and it
// is safe for concurrent use.
type Shared struct {
	mu       sync.Mutex
	entries  map[string]entries
	reported map[string][]string
	key      bytes.Buffer // Scratch buffer for building map keys.
}

// Share replaces the set's internal lists by identical lists that other sessions already use, to save memory. It
// does not change any value.
func (s *Set) Share(with *Shared) {
	with.mu.Lock()
	defer with.mu.Unlock()

	if len(with.entries)+len(with.reported) > sharedMax || with.entries == nil {
		with.entries = map[string]entries{}
		with.reported = map[string][]string{}
	}

	s.base = internList(&with.key, with.entries, s.base, func(b *bytes.Buffer, e entry) {
		for _, part := range [...]string{e.key, e.value, e.source} {
			b.WriteString(part)
			b.WriteByte(0)
		}
	})

	s.reported = internList(&with.key, with.reported, s.reported, func(b *bytes.Buffer, v string) {
		b.WriteString(v)
		b.WriteByte(0)
	})

	s.reportedShared = true
}

// internList deduplicates lists. If the map "known" holds an equal list, internList returns that one. Otherwise it
// adds the given list to the map and returns it. The map key is built by calling the callback on each element.
func internList[L ~[]E, E any](key *bytes.Buffer, known map[string]L, list L, add func(*bytes.Buffer, E)) L {
	if len(list) == 0 {
		return list
	}

	key.Reset()
	for _, e := range list {
		add(key, e)
	}

	if key.Len() > sharedBytes {
		*key = bytes.Buffer{}
		return list
	}

	found, ok := known[string(key.Bytes())]
	if !ok {
		found = list
		known[key.String()] = found
	}

	return found
}

// setReported records that value was sent to the client for reportedNames[i].
func (s *Set) setReported(i int, value string) {
	if s.reportedShared {
		s.reported = slices.Clone(s.reported)
		s.reportedShared = false
	}
	s.reported[i] = value
}
