package settings

// entrySize is the approximate size in bytes of an entry or a placeholder, excluding its strings.
const entrySize = 64

// Bytes returns the approximate memory use of the values that the session has assigned, including those that a
// commit or a rollback would restore.
func (s *Set) Bytes() (bytes int64) {
	for _, e := range s.values {
		bytes += int64(entrySize + len(e.value))
	}
	for _, other := range []entries{s.base, s.onAbort, s.onCommit} {
		for _, e := range other {
			bytes += entrySize
			if now, _ := s.values.get(e.key); now.value != e.value {
				bytes += int64(len(e.value))
			}
		}
	}
	for key := range s.placeholders {
		bytes += int64(entrySize + 2*len(key))
	}
	return bytes
}
