package query

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tidwall/btree"

	"seqd/engine"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

// indexKey is what an index has of each row.
type indexKey struct {
	rel   *heapRelation
	index *engine.Index
	exprs []expr // over a row of rel alone
	types []pgtypes.OID
	where expr // nil: all rows are in the index
	cells int
	// referenced tells that the columns are those that a foreign key refers to, see indexID.
	referenced bool
	// mayFail is set if the table can have rows whose key cannot be computed.
	mayFail bool
}

// mayFail reports whether an expression does more than compare columns and constants.
func mayFail(e expr) bool {
	return anyExpr(e, func(e expr) bool {
		switch n := e.(type) {
		case *columnExpr, *constExpr, *cellExpr, *relabelExpr, *boolExpr, *notExpr, *nullTestExpr, *booleanTestExpr:
			return false
		case *callExpr:
			return comparisonFamily(n) == 0
		case *arrayOpExpr:
			return comparisonFamily(n.call) == 0
		}
		return true
	})
}

// plainKey returns the key of an index on columns alone.
func (r *heapRelation) plainKey(i *engine.Index) *indexKey {
	k := &indexKey{rel: r, index: i}
	for _, c := range i.Columns {
		at := r.place(c.Number)
		t := r.columns[at].Type
		k.exprs, k.types = append(k.exprs, &columnExpr{info: typed(t, 0), slot: at}), append(k.types, t)
	}
	return k
}

// of returns the key of the row in f. null tells that a column is NULL, so that the row is equal to
// no other. out tells that the row is not in the index.
func (k *indexKey) of(f *frame) (key []byte, null, out bool, err error) {
	if k.where != nil {
		if v, err := k.where.eval(f); err != nil || !v.Bool() {
			return nil, false, true, err
		}
	}
	for i, e := range k.exprs {
		v, err := e.eval(f)
		if err == nil {
			err = f.roomForKey(key, v)
		}
		if err != nil {
			return nil, false, false, err
		}
		if typ := pgtypes.IncomparableIn(k.types[i], v); typ != 0 {
			if k.index.Unique {
				return nil, false, false, pgtypes.OpaqueError("unique keys", typ).
					WithHint("Drop the index or constraint \"%s\", or replace it with a unique index on the value cast to text.", k.index.Name)
			}
			out = true // No lookup can search for this value.
			continue
		}
		null = null || v.IsNull()
		key = k.appendColumn(key, i, v)
	}
	return key, null && !k.index.NullsNotDistinct, out, nil
}

// same reports whether two keys are equal for every row, and both can read the rows of either.
func (k *indexKey) same(x *indexKey) bool {
	if k == x {
		return true
	}
	for i := range min(len(k.rel.types), len(x.rel.types)) {
		if a, b := k.rel.types[i], x.rel.types[i]; a != b && a != 0 && b != 0 {
			return false
		}
	}
	return slices.Equal(k.types, x.types) && slices.Equal(k.index.Columns, x.index.Columns) &&
		k.index.Predicate == x.index.Predicate && k.index.NullsNotDistinct == x.index.NullsNotDistinct
}

// Indexes is a cache of table indexes. Indexes are not part of the replicated state: an index is built on first
// use, and is then updated incrementally from the changes to its table.
//
// The caches form a chain: a statement that modifies rows, its transaction, its session (for temporary tables) and
// the server each have one. A cache that lacks an index derives it from its parent's. An index over committed rows
// is therefore built once and shared by all later statements.
type Indexes struct {
	parent *Indexes // nil for the server's cache.
	level  indexLevel
	mu     sync.Mutex
	list   map[indexID]*tableIndex
	// making is a semaphore that is held while a large part of an index is built, so that other sessions that need
	// the index wait instead of building a copy. Only the server's cache has one.
	making chan struct{}
	added  int64 // Bytes of rows that were added to new indexes since the last sweep.
}

// indexLevel tells whose Indexes are.
type indexLevel byte

const (
	ofServer indexLevel = iota
	ofSession
	ofTransaction
	ofStatement
)

// indexID names an index, or the columns of a foreign key, which need none: then index is the
// constraint, and referenced tells on which side the table is.
type indexID struct {
	table, index engine.OID
	referenced   bool
}

// mostIndexes bounds how many indexes are kept, by level.
var mostIndexes = [...]int{ofServer: 10000, ofSession: 100, ofTransaction: 1000, ofStatement: 1000}

// NewIndexes returns the indexes that all sessions of a server share.
func NewIndexes() *Indexes {
	return &Indexes{list: map[indexID]*tableIndex{}, making: make(chan struct{}, 1)}
}

func (x *Indexes) below(level indexLevel) *Indexes {
	return &Indexes{parent: x, level: level, list: map[indexID]*tableIndex{}}
}

// OfSession returns a child cache for the temporary tables of a session.
func (x *Indexes) OfSession() *Indexes { return x.below(ofSession) }

// OfTransaction returns a child cache for the tables that a transaction has modified.
func (x *Indexes) OfTransaction() *Indexes { return x.below(ofTransaction) }

// above returns the index that x begins with if it has none itself, nil if there is none.
func (x *Indexes) above(s Session, k *indexKey, rows *engine.Rows) (*tableIndex, error) {
	if x.parent == nil || x.level == ofSession && engine.IsTemporary(k.rel.t.OID) {
		return nil, nil
	}
	if x.level == ofTransaction {
		if rows = rows.Committed(); rows == nil {
			return nil, nil
		}
	}
	return x.parent.of(s, k, rows)
}

// tableIndex is an index at one moment. tree has the keys of the rows, each with the row's number
// behind it. Unless it is private, a tree is never changed.
type tableIndex struct {
	key  *indexKey
	rows *engine.Rows
	tree btree.Set[string]
	// private is set while only a transaction's cache refers to the index. Constraint checks, which follow every
	// written row, can then update the tree in place instead of copying nodes.
	private bool
}

// manyRows are so many that an index takes a millisecond to follow them.
const manyRows = 1000

// farBehind reports whether many rows were written since the index was made. t may be nil.
func (t *tableIndex) farBehind(rows *engine.Rows) bool {
	return rows.Len() > manyRows && (t == nil || int32(rows.NextNumber()-t.rows.NextNumber()) > manyRows)
}

// known returns the last state of an index, nil if there is none or the table has been altered since.
func (x *Indexes) known(id indexID, k *indexKey) *tableIndex {
	x.mu.Lock()
	defer x.mu.Unlock()
	if t := x.list[id]; t != nil && t.key.same(k) {
		return t
	}
	return nil
}

func (x *Indexes) keep(id indexID, t *tableIndex) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.list[id] == nil && len(x.list) >= mostIndexes[x.level] {
		for any := range x.list {
			delete(x.list, any)
			break
		}
	}
	x.list[id] = t
}

// sweepEvery is after how many bytes of rows with new indexes the old ones are looked at.
const sweepEvery = 1 << 20

// sweep is called for each new index. Now and then it forgets those of tables that are gone, since they keep
// the rows in memory.
func (x *Indexes) sweep(c *engine.Catalog, bytes int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.added += bytes; x.added < sweepEvery {
		return
	}
	x.added = 0
	maps.DeleteFunc(x.list, func(id indexID, _ *tableIndex) bool {
		for d := range c.Databases {
			if _, there := d.TableByOID(id.table); there {
				return false
			}
		}
		return true
	})
}

// of returns an index of rows that never changes.
func (x *Indexes) of(s Session, k *indexKey, rows *engine.Rows) (*tableIndex, error) {
	t, err := x.borrow(s, k, rows)
	if err == nil && t.private {
		t.private = false
	}
	return t, err
}

// borrow returns an index of rows that is valid until the next use of x. It starts from the last known state of the
// index, which may belong to a branch.
func (x *Indexes) borrow(s Session, k *indexKey, rows *engine.Rows) (*tableIndex, error) {
	id := indexID{k.rel.t.OID, k.index.OID, k.referenced}
	have := x.known(id, k)
	if x.level == ofServer && have.farBehind(rows) {
		s.TimeSlice().Leave() // The session that is building an index may need this slot.
		if err := x.awaitTurn(s); err != nil {
			return nil, err
		}
		defer func() { <-x.making }()
		have = x.known(id, k)
	}
	if have == nil {
		var err error
		if have, err = x.above(s, k, rows); err != nil {
			return nil, err
		}
		// Keep the index of a snapshot. Otherwise the parent would switch between the snapshot and the newest rows.
		if repeatable, _ := s.Repeatable(); have != nil && (x.level == ofStatement || repeatable && x.level == ofTransaction) {
			x.keep(id, have)
		}
	}
	if have == nil {
		have = &tableIndex{key: k}
		if x.level == ofServer && rows != nil {
			x.sweep(s.Catalog(), rows.Bytes)
		}
	}
	if have.rows == rows {
		return have, nil
	}
	next, err := have.follow(s, k, rows)
	if err != nil {
		if have.private {
			x.keep(id, nil) // The tree is only partly updated.
		}
		return nil, err
	}
	next.private = x.level == ofTransaction
	x.keep(id, next)
	return next, nil
}

// awaitTurn acquires the semaphore x.making, unless the statement is canceled first.
func (x *Indexes) awaitTurn(s Session) error {
	for {
		select {
		case x.making <- struct{}{}:
			return nil
		case <-time.After(10 * time.Millisecond):
			if err := s.Interrupted(); err != nil {
				return err
			}
		}
	}
}

// follow returns the index as it is for other rows of the table.
func (t *tableIndex) follow(s Session, k *indexKey, rows *engine.Rows) (*tableIndex, error) {
	next := &tableIndex{key: k, rows: rows, tree: t.tree}
	if !t.private {
		next.tree = *next.tree.Copy() // Copy writes to its receiver, so it must not be called on t.tree.
	}
	r := &execution{Session: s, cells: make([]value, k.cells), memory: s.Budget().Open(), timeSlice: s.TimeSlice()}
	defer r.memory.Close()
	f := &frame{execution: r, row: make([]value, len(k.rel.columns))}
	var failed error
	each := func(change func(string)) func(engine.Row) {
		return func(row engine.Row) {
			if failed != nil {
				return
			}
			if failed = k.rel.decode(row, f.row); failed != nil {
				return
			}
			var key []byte
			if key, failed = k.stored(f); key != nil {
				change(entryOf(key, row.Number))
			}
			if failed == nil {
				failed = r.tick()
			}
		}
	}
	t.rows.Changes(rows, each(next.tree.Delete), each(next.tree.Insert))
	return next, failed
}

// stored returns the key under which the index stores the row in f, or nil if it omits the row.
func (k *indexKey) stored(f *frame) (key []byte, err error) {
	var out bool
	// A panic must not reach borrow, which has to discard a partly updated tree.
	err = catchOpaque(func() error { key, _, out, err = k.of(f); return err })
	if err != nil && k.mayFail && !dependsOnLoad(err) {
		return []byte(tagFailed), nil
	}
	if out || err != nil {
		return nil, err
	}
	return key, nil
}

// dependsOnLoad reports whether an error is a lack of resources or a cancellation, and so might not happen again.
func dependsOnLoad(err error) bool {
	class := sqlstate.CodeOf(err)[:2]
	return class == "53" || class == "57" || class == "08"
}

// incomplete reports whether the key of some row could not be computed, for example because of a division by zero.
// Queries must then scan the table.
func (t *tableIndex) incomplete() bool {
	last, _ := t.tree.Max()
	return last >= tagFailed
}

func entryOf(key []byte, number uint32) string {
	return string(binary.BigEndian.AppendUint32(key, number))
}

func numberOf(entry string) uint32 { return binary.BigEndian.Uint32([]byte(entry[len(entry)-4:])) }

// find returns the numbers of the rows that have a key.
func (t *tableIndex) find(key []byte) (numbers []uint32) {
	tree := t.tree
	tree.Ascend(string(key), func(entry string) bool {
		if len(entry) != len(key)+4 || entry[:len(key)] != string(key) {
			return false
		}
		numbers = append(numbers, numberOf(entry))
		return true
	})
	return numbers
}

func (x *Indexes) find(s Session, k *indexKey, rows *engine.Rows, key []byte) ([]uint32, error) {
	t, err := x.borrow(s, k, rows)
	if err != nil {
		return nil, err
	}
	return t.find(key), nil
}
