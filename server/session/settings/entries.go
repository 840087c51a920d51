package settings

import (
	"slices"
	"strings"
)

// entries is a list of parameter values, sorted by key. A list is immutable, so sessions can share it.
type entries []entry

// entry is a parameter's value and its source, as shown in pg_settings.source.
type entry struct{ key, value, source string }

func (e entries) find(key string) (int, bool) {
	return slices.BinarySearchFunc(e, key, func(e entry, key string) int { return strings.Compare(e.key, key) })
}

func (e entries) get(key string) (entry, bool) {
	i, ok := e.find(key)
	if !ok {
		return entry{}, false
	}
	return e[i], true
}

// withEntry returns a copy of the list that contains the entry n. An existing entry with the same key is replaced.
func (e entries) withEntry(n entry) entries {
	i, ok := e.find(n.key)
	rest := e[i:]
	if ok {
		rest = e[i+1:]
	}
	return slices.Concat(e[:i], entries{n}, rest)
}
