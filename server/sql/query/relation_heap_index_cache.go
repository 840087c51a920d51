package query

import (
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Indexes is a cache of table indexes. Indexes are not part of the replicated state: an index is built on first
// use, and is then updated incrementally from the changes to its table.
//
// The caches form a chain: a statement that modifies rows, its transaction, its session (for temporary tables) and
// the server each have one. A cache that lacks an index derives it from its parent's. An index over committed rows
// is therefore built once and shared by all later statements.
//
// relation_heap_index_memory.go describes how the memory of the caches is limited.
type Indexes struct {
	parent *Indexes // nil for the server's cache.
	level  indexLevel
	server *sharedIndexes
	bytes  atomic.Int64 // Size of the indexes in list, plus the growth of those that are being built.
	swept  int64        // First argument of SweepPrivate at the last sweep.

	mu    sync.Mutex
	list  map[indexID]*cachedIndex
	clock uint64 // Number of uses of the cache.
}

// sharedIndexes holds the state that only the server's cache has.
type sharedIndexes struct {
	// making is a semaphore that is held while a large part of an index is built, so that other sessions that need
	// the index wait instead of building a copy.
	making   chan struct{}
	limit    int64 // Maximum size in bytes of the server's cache, and of any one index.
	contents func() *engine.Contents
	sweeping atomic.Bool
}

// cachedIndex is an element of a cache. Its fields are guarded by Indexes.mu.
type cachedIndex struct {
	*tableIndex
	database engine.OID // Database in which the index was last updated. Its branches use the same element.
	used     uint64     // Value of Indexes.clock at the last use.
	charged  int64      // The element's part of Indexes.bytes.
	stale    int64      // Bytes of deleted rows that the index kept alive at the last sweep.
}

// indexLevel identifies the owner of a cache.
type indexLevel byte

const (
	ofServer indexLevel = iota
	ofSession
	ofTransaction
	ofStatement
)

// indexID identifies an index, or the columns of a foreign key that have no index. In the second case, index is the
// constraint, and referenced is set if the table is the referenced one.
type indexID struct {
	table, index engine.OID
	referenced   bool
	normalizing  bool // See indexKey.
}

// mostIndexes is the maximum number of indexes in a cache, by level. It bounds the cost of a sweep.
var mostIndexes = [...]int{ofServer: 10000, ofSession: 1000, ofTransaction: 1000, ofStatement: 1000}

// NewIndexes returns the cache that all sessions of a server share. Its size is unlimited until Limit is called.
func NewIndexes() *Indexes {
	return &Indexes{server: &sharedIndexes{making: make(chan struct{}, 1), limit: 1 << 62}}
}

func (x *Indexes) below(level indexLevel) *Indexes {
	return &Indexes{parent: x, level: level, server: x.server}
}

// OfSession returns a child cache for the temporary tables of a session.
func (x *Indexes) OfSession() *Indexes { return x.below(ofSession) }

// OfTransaction returns a child cache for the tables that a transaction has modified.
func (x *Indexes) OfTransaction() *Indexes { return x.below(ofTransaction) }

// above returns the version of an index from which x starts if it has none itself, or nil if there is none.
func (x *Indexes) above(s Session, k *indexKey, rows *engine.Rows) (*tableIndex, error) {
	if x.parent == nil || (x.level == ofSession && engine.IsTemporary(k.rel.t.OID)) {
		return nil, nil
	}

	if x.level == ofTransaction {
		rows = rows.Committed()
		if rows == nil {
			return nil, nil
		}
	}

	return x.parent.of(s, k, rows)
}

// known returns the last version of an index, or nil if there is none or the table has been altered since.
func (x *Indexes) known(id indexID, k *indexKey) *tableIndex {
	x.mu.Lock()
	defer x.mu.Unlock()

	if c := x.list[id]; c != nil && c.key.same(k) {
		x.clock++
		c.used = x.clock
		return c.tableIndex
	}

	return nil
}

// keep stores a version of an index.
func (x *Indexes) keep(s Session, id indexID, t *tableIndex) {
	var database engine.OID
	if x.level == ofServer {
		database = s.Database().OID
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	c := x.list[id]
	if c == nil {
		if x.list == nil {
			x.list = map[indexID]*cachedIndex{}
		}
		if len(x.list) >= mostIndexes[x.level] {
			x.evict(func() bool { return len(x.list) < mostIndexes[x.level]/8*7 })
		}
		c = &cachedIndex{}
		x.list[id] = c
	} else if c.family != t.family {
		x.markEvicted(c.tableIndex, c.own)
	}

	x.markEvicted(t, 0)
	x.clock++
	c.tableIndex = t
	c.database = database
	c.used = x.clock
	c.stale = 0
	x.recharge(c)
	x.makeRoom()
}

// of returns an immutable index of rows.
func (x *Indexes) of(s Session, k *indexKey, rows *engine.Rows) (*tableIndex, error) {
	t, err := x.borrow(s, k, rows)
	if err != nil {
		return nil, err
	}
	if t.private {
		t.private = false
	}
	if t.family != nil && t.level == x.level {
		s.PinIndex(t.family.pin)
	}

	return t, nil
}

// borrow returns an index of rows that is valid until the next use of x. It starts from the last known version of
// the index, which may belong to a branch.
func (x *Indexes) borrow(s Session, k *indexKey, rows *engine.Rows) (*tableIndex, error) {
	id := indexID{k.rel.t.OID, k.index.OID, k.referenced, k.normalizing}
	have := x.known(id, k)

	// User code must not run under the semaphore, because it can take any time and can need an index itself.
	if x.level == ofServer && have.farBehind(rows) && k.functions == nil {
		s.TimeSlice().Leave() // The session that is building an index may need this slot.
		if err := x.awaitTurn(s); err != nil {
			return nil, err
		}
		defer func() { <-x.server.making }()
		have = x.known(id, k)
	}

	if have == nil || (x.level == ofStatement && have.rows != rows) { // A statement builds no index of its own.
		var err error
		if have, err = x.above(s, k, rows); err != nil {
			return nil, err
		}
		// Keep the index of a snapshot. Otherwise the parent would switch between the snapshot and the newest rows.
		repeatable, _ := s.Repeatable()
		if have != nil && (x.level == ofStatement || (repeatable && x.level == ofTransaction)) {
			x.keep(s, id, have)
		}
	}

	if have == nil {
		have = &tableIndex{key: k, level: x.level}
	}
	if have.rows == rows {
		return have, nil
	}

	next, err := x.follow(s, have, k, rows)
	if err != nil {
		// A private tree is now only partly updated. A session that is out of memory needs room for a retry.
		if have.private || (x.level != ofServer && sqlstate.CodeOf(err) == sqlstate.OutOfMemory) {
			x.Clear()
		}
		return nil, err
	}

	x.keep(s, id, next)
	return next, nil
}

// awaitTurn acquires the semaphore for building large indexes, unless the statement is canceled first.
func (x *Indexes) awaitTurn(s Session) error {
	for {
		select {
		case x.server.making <- struct{}{}:
			return nil
		case <-time.After(10 * time.Millisecond):
			if err := s.Interrupted(); err != nil {
				return err
			}
		}
	}
}
