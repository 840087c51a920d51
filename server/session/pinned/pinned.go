// Package pinned measures the old row versions that open transactions and cursors keep in memory after other
// sessions have updated or deleted the rows. It does the same for old versions of the counters per key.
package pinned

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"weak"

	"seqd/engine"
)

// leastBytes is the size below which a table is not worth tracking.
const leastBytes = 64 << 10

// Registry holds the pins of a node's sessions. The zero Registry is ready to use.
type Registry struct {
	mu   sync.Mutex
	sets map[*Set]struct{}
}

// Set holds the versions of tables that one session reads. Its fields are guarded by Registry.mu.
type Set struct {
	charge   func(bytes int64)
	charged  int64 // The last argument of charge.
	snapshot *engine.Contents
	// tables maps the versions that statements have read to their database. The pointers are weak, because the
	// statements may have finished.
	tables  map[weak.Pointer[engine.Rows]]engine.OID
	pruneAt int // Length of tables at which collected versions are removed.
	caches  []Cache
	keys    []keyView
}

// Cache is an element of a cache that a session can keep alive after the element has been evicted.
type Cache interface {
	// Evicted returns the size in bytes of the element if it has been evicted but is still in memory, and otherwise 0.
	Evicted() int64
}

// AddCache records that the session uses an element of a cache. Only the session's goroutine may call it.
func (r *Registry) AddCache(s *Set, c Cache) {
	if slices.Contains(s.caches, c) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s.caches = append(s.caches, c)
}

// Worthwhile reports whether a version of a table is large enough to be passed to AddTable.
func Worthwhile(rows *engine.Rows) bool { return rows != nil && rows.Bytes >= leastBytes }

// NewSet returns an empty Set. Measure reports the Set's size in bytes to charge. The caller must call Remove.
func (r *Registry) NewSet(charge func(bytes int64)) *Set {
	s := &Set{charge: charge}
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.sets == nil {
		r.sets = map[*Set]struct{}{}
	}

	r.sets[s] = struct{}{}
	return s
}

// Remove releases a Set and its charge.
func (r *Registry) Remove(s *Set) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.sets, s)
	s.report(0)
}

func (s *Set) report(bytes int64) {
	if bytes != s.charged {
		s.charged = bytes
		s.charge(bytes)
	}
}

// AddSnapshot records that the session holds a snapshot of all tables.
func (r *Registry) AddSnapshot(s *Set, c *engine.Contents) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.snapshot = c
}

// AddTable records that a statement of the session reads a committed version of a table.
func (r *Registry) AddTable(s *Set, database engine.OID, rows *engine.Rows) {
	version := weak.Make(rows)
	r.mu.Lock()
	defer r.mu.Unlock()

	if s.tables == nil {
		s.tables = map[weak.Pointer[engine.Rows]]engine.OID{}
	}
	if len(s.tables) > s.pruneAt {
		maps.DeleteFunc(s.tables, func(p weak.Pointer[engine.Rows], _ engine.OID) bool { return p.Value() == nil })
		s.pruneAt = 2*len(s.tables) + 16
	}

	s.tables[version] = database
}

// tableID identifies a table across databases.
type tableID struct{ database, table engine.OID }

// Measure charges each Set for the rows that it keeps alive and that are no longer in the state. Each row is charged
// once, to the newest version that contains it. Sets that hold the same version share its charge equally.
func (r *Registry) Measure(state State) {
	now := state.Contents()
	sizes := r.measureKeys(state)
	for id, holders := range r.oldVersions(now) {
		versions := slices.SortedFunc(maps.Keys(holders), func(a, b *engine.Rows) int {
			return cmp.Compare(b.LastUsed(), a.LastUsed())
		})

		newer := now.Rows(id.database, id.table)
		for _, version := range versions {
			bytes := int64(0)
			version.Changes(newer, func(row engine.Row) { bytes += int64(engine.RowSize(row.Values)) },
				func(engine.Row) {})
			for _, s := range holders[version] {
				sizes[s] += bytes / int64(len(holders[version]))
			}
			newer = version
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	users := map[Cache]int64{}
	for s := range r.sets {
		for _, c := range s.caches {
			users[c]++
		}
	}

	for s := range r.sets {
		for _, c := range s.caches {
			sizes[s] += c.Evicted() / users[c]
		}
		s.report(sizes[s])
	}
}

// oldVersions returns the pinned versions of each table that are not current, and the Sets that hold them.
func (r *Registry) oldVersions(now *engine.Contents) map[tableID]map[*engine.Rows][]*Set {
	old := map[tableID]map[*engine.Rows][]*Set{}
	add := func(database engine.OID, rows *engine.Rows, holders ...*Set) {
		if !Worthwhile(rows) || rows == now.Rows(database, rows.Table) {
			return
		}
		id := tableID{database, rows.Table}
		if old[id] == nil {
			old[id] = map[*engine.Rows][]*Set{}
		}
		old[id][rows] = append(old[id][rows], holders...)
	}

	snapshots := map[*engine.Contents][]*Set{}

	r.mu.Lock()
	for s := range r.sets {
		if s.snapshot != nil && s.snapshot != now {
			snapshots[s.snapshot] = append(snapshots[s.snapshot], s)
		}
		for version, database := range s.tables {
			add(database, version.Value(), s)
		}
	}
	r.mu.Unlock()

	for c, holders := range snapshots {
		c.EachTable(func(database engine.OID, rows *engine.Rows) { add(database, rows, holders...) })
	}

	return old
}
