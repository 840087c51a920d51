package query

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"
	"weak"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

// Each cache counts the bytes of the indexes that it has built, or is building, and of the deleted rows that those
// indexes keep alive.
//
//   - The server's cache has a limit, and evicts the least recently used indexes.
//   - The caches of a session and its transaction are part of the session's footprint (Indexes.Bytes).
//   - An evicted index that a transaction or cursor still uses is charged to that session (IndexPin).

const (
	// cachedIndexSize is the approximate size in bytes of an empty index with its key.
	cachedIndexSize = 1 << 10
	// leastTracked is the size in bytes below which evicted indexes and deleted rows are not worth tracking.
	leastTracked = 64 << 10
	// growthStep is the number of bytes by which an index can grow between two checks of the limits.
	growthStep = 256 << 10
)

// Limit sets the size of the server's cache in bytes, and the source of the committed rows for SweepPaced. It must be
// called before the cache is used.
func (x *Indexes) Limit(bytes int64, contents func() *engine.Contents) {
	x.server.limit = bytes
	x.server.contents = contents
}

// Bytes returns the size of the cache. A nil cache is empty.
func (x *Indexes) Bytes() int64 {
	if x == nil {
		return 0
	}
	return x.bytes.Load()
}

// Clear evicts all indexes.
func (x *Indexes) Clear() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for id := range x.list {
		x.remove(id)
	}
}

// recharge updates the size of the cache after an element has changed. The caller must hold x.mu, as for the next
// three methods.
func (x *Indexes) recharge(c *cachedIndex) {
	var bytes int64
	if c.level == x.level {
		bytes = cachedIndexSize + c.own + c.stale
	}
	x.bytes.Add(bytes - c.charged)
	c.charged = bytes
}

func (x *Indexes) remove(id indexID) {
	c := x.list[id]
	x.markEvicted(c.tableIndex, c.own)
	x.bytes.Add(-c.charged)
	delete(x.list, id)
}

// evict removes the least recently used indexes until enough returns true.
func (x *Indexes) evict(enough func() bool) {
	byAge := func(a, b indexID) int { return cmp.Compare(x.list[a].used, x.list[b].used) }
	for _, id := range slices.SortedFunc(maps.Keys(x.list), byAge) {
		if enough() {
			return
		}
		x.remove(id)
	}
}

// makeRoom brings the server's cache within its limit. It returns false if the indexes that are being built exceed
// the limit by themselves.
func (x *Indexes) makeRoom() bool {
	limit := x.server.limit
	if x.level != ofServer || x.bytes.Load() <= limit {
		return true
	}
	x.evict(func() bool { return x.bytes.Load() <= limit-limit/256 }) // The margin saves a sort for each new index.
	return x.bytes.Load() <= limit
}

// admit returns an error if an index of the given size would not fit in the server's cache.
func (x *Indexes) admit(k *indexKey, bytes int64) error {
	if bytes <= x.server.limit-x.server.limit/128 {
		return nil
	}
	return x.errFull(k)
}

func (x *Indexes) errFull(k *indexKey) error {
	what := "the index for a foreign key"
	if k.index.Name != "" {
		what = "index \"" + k.index.Name + "\""
	}

	return sqlstate.Errorf(sqlstate.OutOfMemory, "out of index memory: %s on table \"%s\" does not fit",
		what, k.rel.t.Name).
		WithDetail("The limit for all indexes together is %s.", budget.Size(x.server.limit)).
		WithHint("Drop the index, index a shorter value such as an MD5 hash, or give the server more memory.")
}

// reservation is the part of a cache's size that pays for an index while it grows.
type reservation struct {
	cache *Indexes
	start int64 // Bytes of the index for which the cache is already charged.
	taken int64 // Bytes that the reservation has added to the size of the cache.
}

// cover extends the reservation for an index that has reached the given size. It returns an error if there is no room.
func (r *reservation) cover(s Session, k *indexKey, bytes int64) error {
	more := bytes - r.start - r.taken
	x := r.cache
	if more < growthStep {
		return nil
	}
	if err := x.admit(k, bytes); err != nil {
		return err
	}

	r.taken += more
	x.bytes.Add(more)
	if x.level != ofServer {
		return s.Interrupted() // Charges the session for its footprint.
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	if !x.makeRoom() {
		return x.errFull(k)
	}

	return nil
}

func (r *reservation) release() {
	if r.taken != 0 {
		r.cache.bytes.Add(-r.taken)
	}
}

// indexFamily represents successive versions of an index that share most of their memory. It stays in memory as long
// as any of these versions does.
type indexFamily struct{ pin *IndexPin }

// IndexPin measures a family of index versions without keeping it in memory.
type IndexPin struct {
	family  weak.Pointer[indexFamily]
	evicted atomic.Int64 // Size in bytes when the family left its cache; 0 while it is cached.
}

// Evicted returns the size of the index in bytes if it has left its cache but is still in memory, and otherwise 0.
func (p *IndexPin) Evicted() int64 {
	if bytes := p.evicted.Load(); bytes != 0 && p.family.Value() != nil {
		return bytes
	}
	return 0
}

// joinFamily starts a new family if the index has become large, or has little in common with the oldest version of
// its current family.
func (t *tableIndex) joinFamily() {
	if t.family != nil && t.deleted <= t.own/2 {
		return
	}

	t.family = nil
	t.deleted = 0
	if t.own >= leastTracked {
		t.family = &indexFamily{pin: &IndexPin{}}
		t.family.pin.family = weak.Make(t.family)
	}
}

// markEvicted sets the size for which the remaining users of an index are charged, if x has built the index.
func (x *Indexes) markEvicted(t *tableIndex, bytes int64) {
	if t.family != nil && t.level == x.level {
		t.family.pin.evicted.Store(bytes)
	}
}

// SweepPaced sweeps the server's cache and then sleeps. A call during that time does nothing, which limits the CPU
// time spent on sweeping. Call it on a goroutine of its own.
func (x *Indexes) SweepPaced() {
	if x.server.sweeping.Swap(true) {
		return
	}
	defer x.server.sweeping.Store(false)

	began := time.Now()
	x.Sweep(x.server.contents())
	time.Sleep(min(100*time.Millisecond+20*time.Since(began), 2*time.Second))
}

// Sweep sweeps the server's cache. If an index belongs to a branch that no longer has the table, the index stays for
// the oldest database that does, which is normally the template of the next branch.
func (x *Indexes) Sweep(c *engine.Contents) {
	x.sweep(func(database, table engine.OID) *engine.Rows {
		if rows := c.Rows(database, table); rows != nil {
			return rows
		}

		for d := range c.Catalog.Databases {
			if rows := c.Rows(d.OID, table); rows != nil {
				return rows
			}
		}

		return nil
	})
}

// SweepPrivate sweeps the cache of a session or transaction, if enough rows have been deleted since the last sweep.
// The first two arguments are the total size of the owner's deleted rows and of its live rows. x may be nil.
func (x *Indexes) SweepPrivate(retired, live int64, current func(table engine.OID) *engine.Rows) {
	if x == nil || (retired >= x.swept && retired-x.swept < max(leastTracked, live/8)) {
		return
	}
	x.swept = retired
	x.sweep(func(_, table engine.OID) *engine.Rows { return current(table) })
}

// sweep charges the cache for the deleted rows that its indexes keep alive. It evicts an index if most of its rows
// have been deleted.
func (x *Indexes) sweep(current func(database, table engine.OID) *engine.Rows) {
	x.mu.Lock()
	before := make(map[indexID]cachedIndex, len(x.list))
	for id, c := range x.list {
		if c.level == x.level {
			before[id] = *c
		}
	}
	x.mu.Unlock()

	measured := map[*engine.Rows]int64{}
	for id, was := range before {
		now := current(was.database, id.table)
		if now == was.rows && was.stale == 0 {
			continue
		}

		stale, shared := measured[was.rows]
		if !shared && now != nil {
			was.rows.Changes(now, func(row engine.Row) { stale += int64(engine.RowSize(row.Values)) },
				func(engine.Row) {})
			measured[was.rows] = stale
		}

		x.mu.Lock()
		switch c := x.list[id]; {
		case c == nil || c.tableIndex != was.tableIndex: // The index has been updated in the meantime.
		case now == nil || (stale > 0 && stale > was.rows.Bytes/2):
			x.remove(id)
		default:
			c.stale = stale
			if shared { // Another index pays for the same rows.
				c.stale = 0
			}
			x.recharge(c)
		}
		x.mu.Unlock()
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	x.makeRoom()
}
