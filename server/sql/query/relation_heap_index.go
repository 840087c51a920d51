package query

import (
	"encoding/binary"
	"slices"

	"github.com/tidwall/btree"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// indexKey describes how an index computes the key of a row.
type indexKey struct {
	rel   *heapRelation
	index *engine.Index
	exprs []expr // over a row of rel alone
	types []pgtypes.OID
	where expr // nil: all rows are in the index
	cells int
	// referenced is set if the columns are the referenced columns of a foreign key (see indexID).
	referenced bool
	// mayFail is set if the table can have rows whose key cannot be computed.
	mayFail bool
	// styled is set if a built-in function in the key could depend on settings such as extra_float_digits.
	styled bool
	// opaque is set if the index is unique, and its expressions use an opaque type (see relation_heap_opaque.go).
	// If so, normalizing selects its second index, and verbatim keeps casts from normalizing text.
	opaque, normalizing, verbatim bool
	// functions lists the user-defined functions that the key calls. If there are any, database is their database.
	functions []*engine.Function
	database  engine.OID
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

// usesStyle reports whether an expression can convert a value to text with the session's output settings.
func usesStyle(e expr) bool {
	return anyExpr(e, func(e expr) bool {
		call, isCall := e.(*callExpr)
		_, isCast := e.(*ioCastExpr)
		return isCast || (isCall && call.impl != nil && call.impl.Pure == nil)
	})
}

// plainKey returns the key of an index on columns alone.
func (r *heapRelation) plainKey(i *engine.Index) *indexKey {
	k := &indexKey{rel: r, index: i}
	for _, c := range i.Columns {
		at := r.place(c.Number)
		t := r.columns[at].Type
		k.exprs = append(k.exprs, &columnExpr{info: typed(t, 0), slot: at})
		k.types = append(k.types, t)
	}

	return k
}

// shortColumn is the number of bytes that hold an encoded integer column and a row number.
const shortColumn = 16

// of returns the key of the row in f. null is true if a NULL makes the key distinct from all other keys. out is true if
// the index omits the row.
func (k *indexKey) of(f *frame) (key []byte, null, out bool, err error) {
	values, out, err := k.evaluate(f, make([]value, 0, 4))
	if out || err != nil {
		return nil, false, out, err
	}
	return k.encode(f.execution, values)
}

// evaluate appends the values of the key of the row in f to values. out is true if the predicate excludes the row.
func (k *indexKey) evaluate(f *frame, values []value) (_ []value, out bool, err error) {
	switch {
	case k.opaque:
		return k.evaluateOpaque(f, values)
	case k.styled:
		return k.evaluateIn(portableSession{f.Session}, f, values)
	}

	return k.compute(f, values)
}

// evaluateIn is compute with the settings of s.
func (k *indexKey) evaluateIn(s Session, f *frame, values []value) (_ []value, out bool, err error) {
	defer func(own Session) { f.Session = own }(f.Session)
	f.Session = s
	return k.compute(f, values)
}

// compute is evaluate for the row and the settings as they are.
func (k *indexKey) compute(f *frame, values []value) (_ []value, out bool, err error) {
	if k.where != nil {
		if v, err := k.where.eval(f); err != nil || !v.Bool() {
			return nil, true, err
		}
	}

	for _, e := range k.exprs {
		v, err := e.eval(f)
		if err != nil {
			return nil, false, err
		}
		values = append(values, v)
	}

	return values, false, nil
}

// encode returns the key that has the given values. The results are as for the method of.
func (k *indexKey) encode(r *execution, values []value) (key []byte, null, out bool, err error) {
	for i, v := range values {
		if typ := pgtypes.IncomparableIn(k.types[i], v); typ != 0 {
			if k.index.Unique {
				return nil, false, false, pgtypes.OpaqueError("unique keys", typ).
					WithHint("Drop the index or constraint \"%s\", or replace it with a unique index on the value cast to text.", k.index.Name)
			}
			out = true // No lookup can search for this value.
			continue
		}

		null = null || v.IsNull()
		if k.isStored() {
			continue
		}
		if key, err = r.appendIndexColumn(slices.Grow(key, shortColumn), k, i, v); err != nil {
			return nil, false, false, err
		}
	}

	if k.isStored() {
		key, err = k.digest(r, values)
	}

	return key, null && !k.index.NullsNotDistinct, out, err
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

	return slices.Equal(k.functions, x.functions) && k.database == x.database &&
		slices.Equal(k.types, x.types) && slices.Equal(k.index.Columns, x.index.Columns) &&
		k.index.Predicate == x.index.Predicate && k.index.NullsNotDistinct == x.index.NullsNotDistinct &&
		slices.Equal(unicodeCalls(k.exprs...), unicodeCalls(x.exprs...)) && // A column's collation can have changed.
		slices.Equal(unicodeCalls(k.where), unicodeCalls(x.where))
}

// tableIndex is one version of an index. Each entry of tree is a row's key followed by the row's number. The tree is
// immutable unless private is set.
type tableIndex struct {
	key  *indexKey
	rows *engine.Rows
	tree btree.Set[string]
	// private is set while only a transaction's cache refers to the index. Constraint checks, which follow every
	// written row, can then update the tree in place instead of copying nodes.
	private bool
	level   indexLevel // Level of the cache that built this version.
	bytes   int64      // Approximate size of the tree.
	own     int64      // The part of bytes that is not shared with the version in the parent cache.
	// family is shared with earlier and later versions in the same cache, and is nil for a small index. base is the
	// family of the parent cache's version. deleted is the size of the entries deleted since the family began.
	family, base *indexFamily
	deleted      int64
}

// entrySize returns the approximate memory use in bytes of an index entry, including its slot in a half-full node.
func entrySize(entry string) int64 { return int64(len(entry)+len(entry)/16+15)&^15 + 2*stringSize }

// manyRows is the number of changed rows for which updating an index takes about a millisecond.
const manyRows = 1000

// farBehind reports whether many rows were written since the index was made. t may be nil.
func (t *tableIndex) farBehind(rows *engine.Rows) bool {
	return rows.Len() > manyRows && (t == nil || int32(rows.NextNumber()-t.rows.NextNumber()) > manyRows)
}

// follow returns a version of the index t that is updated to match rows.
func (x *Indexes) follow(s Session, t *tableIndex, k *indexKey, rows *engine.Rows) (*tableIndex, error) {
	if rows.Len() < t.rows.Len()/4 {
		t = &tableIndex{level: x.level} // Building the index again is faster than deleting most entries.
	}

	next := new(*t)
	next.key = k
	next.rows = rows
	next.private = x.level == ofTransaction
	if !t.private {
		next.tree = *next.tree.Copy() // Copy writes to its receiver, so it must not be called on t.tree.
	}
	if t.level != x.level {
		next.level, next.own, next.deleted, next.family, next.base = x.level, 0, 0, nil, t.family
	}

	growth := reservation{cache: x, start: next.own}
	defer growth.release()

	r := &execution{Session: s, cells: make([]value, k.cells), memory: s.Budget().Open(), timeSlice: s.TimeSlice()}
	defer r.memory.Close()

	f := &frame{execution: r, row: make([]value, len(k.rel.columns))}
	var entries rowEntries = computedKeys{next, f}
	if k.isStored() {
		stored := &storedKeys{tableIndex: next, f: f}
		defer stored.close()
		entries = stored
	}

	var failed error
	each := func(change func(engine.Row) error) func(engine.Row) {
		return func(row engine.Row) {
			if failed == nil {
				failed = change(row)
			}
			if failed == nil {
				failed = r.tick()
			}
		}
	}

	t.rows.Changes(rows, each(func(row engine.Row) error {
		return entries.remove(row, x.level == ofTransaction && t.rows.Committed().Has(row))
	}), each(func(row engine.Row) error {
		if err := entries.add(row); err != nil {
			return err
		}
		return growth.cover(s, k, next.own)
	}))

	if failed == nil && next.bytes > t.bytes {
		failed = x.admit(k, next.bytes)
	}

	next.joinFamily()
	return next, failed
}

// rowEntries adds and removes the entries of rows in the tree of an index. inherited is as for tableIndex.delete.
type rowEntries interface {
	add(row engine.Row) error
	remove(row engine.Row, inherited bool) error
}

// computedKeys implements rowEntries for an index that calls no user-defined function.
type computedKeys struct {
	*tableIndex
	f *frame
}

func (x computedKeys) add(row engine.Row) error {
	key, err := x.key.computed(x.f, row)
	if key != nil {
		x.insert(entryOf(key, row.Number))
	}
	return err
}

func (x computedKeys) remove(row engine.Row, inherited bool) error {
	key, err := x.key.computed(x.f, row)
	if key != nil {
		x.delete(entryOf(key, row.Number), inherited)
	}
	return err
}

func (t *tableIndex) insert(entry string) {
	t.tree.Insert(entry)
	t.bytes += entrySize(entry)
	t.own += entrySize(entry)
}

// delete removes an entry. If inherited is true, the entry came from the parent cache.
func (t *tableIndex) delete(entry string, inherited bool) {
	t.tree.Delete(entry)
	t.bytes -= entrySize(entry)
	if !inherited {
		t.own -= entrySize(entry)
		t.deleted += entrySize(entry)
	}

	t.own = min(max(t.own, 0), t.bytes)
}

// longestComputedKey is the length in bytes above which a non-unique expression index omits a key, so that queries
// scan the table instead. PostgreSQL rejects an index row of that size.
const longestComputedKey = 8191

// computed decodes a row into f, and returns the key under which the index has the row, or nil if it omits the row.
func (k *indexKey) computed(f *frame, row engine.Row) (key []byte, err error) {
	if err := k.rel.decodeFor(f.Session, row, f.row); err != nil {
		return nil, err
	}

	var out bool

	// A panic must not reach borrow, which has to discard a partly updated tree.
	err = catchOpaque(func() error {
		if k.normalizing {
			key, err = k.normalizedKey(f)
		} else {
			key, _, out, err = k.of(f)
		}
		return err
	})
	if k.mayFail && ((err != nil && !dependsOnLoad(err)) || len(key) > longestComputedKey) {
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

// incomplete reports whether the key of some row could not be computed, for example because of a division by zero,
// or was too long. Queries must then scan the table.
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
	tree.Ascend(meter.String(key), func(entry string) bool {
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

	found := t.find(key)
	if !k.opaque {
		return found, nil
	}

	more, err := x.findNormalized(s, k, rows, key)
	return append(found, more...), err
}
