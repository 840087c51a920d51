package settings

import (
	"iter"
	"slices"
	"strings"
)

// ofConnection reports whether a parameter describes the connection or its transaction, or limits the session. Such a
// parameter keeps its value under Isolate.
func ofConnection(key string) bool {
	switch key {
	case "role", "session_authorization", "client_encoding":
		return true
	}

	_, known := parameters[key]
	return known && (strings.HasSuffix(key, "_timeout") || strings.Contains(key, "transaction_") ||
		strings.HasPrefix(key, "tcp_") || strings.HasPrefix(key, "log_") || strings.HasPrefix(key, "seqd."))
}

// Isolate hides the values that come from the session's client and login role, until restore is called. The server's
// configuration applies instead, followed by the given stored values. restore also undoes all assignments.
func (s *Set) Isolate(stored iter.Seq2[string, string]) (restore func()) {
	before := *s
	s.base = slices.DeleteFunc(slices.Clone(s.base), func(e entry) bool {
		return !ofConnection(e.key) && e.source != "override" && e.source != serverSource
	})

	s.values = nil
	before.values.each(func(e entry) {
		if ofConnection(e.key) {
			s.values = s.values.with(e.key, &e)
		}
	})

	s.placeholders = nil
	s.isolated = true

	for _, e := range before.base {
		if key, ok := strings.CutPrefix(e.key, overridden); ok && !ofConnection(key) {
			s.base = s.base.withEntry(entry{key, e.value, e.source})
		}
	}

	for name, value := range stored {
		if !ofConnection(strings.ToLower(name)) {
			_ = s.SetStored(name, value, "user") // A login ignores an invalid value too.
		}
	}

	s.version++
	return func() {
		s.base = before.base
		s.values = before.values
		s.placeholders = before.placeholders
		s.placeholderBytes = before.placeholderBytes
		s.shadowed = before.shadowed
		s.onAbort = before.onAbort
		s.onCommit = before.onCommit
		s.inTransaction = before.inTransaction
		s.isolated = before.isolated
		s.version++
	}
}

// Isolated reports whether Isolate is in effect.
func (s *Set) Isolated() bool { return s.isolated }

// overridden is the prefix of the keys under which Set.base keeps the server's values that other defaults have
// replaced. No name of a parameter can contain it. A separate list would enlarge every session.
const overridden = "\x00"

// noteOverride remembers the server's value of a parameter that is about to get another default.
func (s *Set) noteOverride(next entry) {
	if e, ok := s.base.get(next.key); ok && e.source == serverSource && next.source != serverSource {
		s.base = s.base.withEntry(entry{overridden + e.key, e.value, e.source})
	}
}
