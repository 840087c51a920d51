package query

import (
	"maps"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Reads is the read set of a serializable transaction: the tables and index keys that it has read. A nil Reads
// records nothing.
type Reads struct {
	tables map[engine.OID]*tableReads
	bytes  int // Total size of all recorded keys.
}

// tableReads records, for each index of a table, the keys that were looked up, whether or not they were found.
type tableReads struct {
	all  bool // The read counts as a read of the whole table.
	keys map[engine.OID]*keyReads
}

type keyReads struct {
	index *indexKey
	keys  map[string]bool
}

// readsMax limits the recorded keys, in bytes. Beyond this limit, a lookup counts as a read of the whole table.
const readsMax = 1 << 20

// note records that a key was looked up or, if k is nil, that all rows were read.
func (r *Reads) note(table engine.OID, k *indexKey, key []byte) {
	if r == nil || engine.IsTemporary(table) {
		return
	}

	t := r.tables[table]
	if t == nil {
		if r.tables == nil {
			r.tables = map[engine.OID]*tableReads{}
		}
		t = &tableReads{keys: map[engine.OID]*keyReads{}}
		r.tables[table] = t
	}

	t.all = t.all || k == nil || r.bytes > readsMax
	if t.all {
		return
	}

	x := t.keys[k.index.OID]
	if x == nil {
		x = &keyReads{k, map[string]bool{}}
		t.keys[k.index.OID] = x
	}

	t.all = !x.index.same(k)
	if !x.keys[string(key)] {
		x.keys[string(key)] = true
		r.bytes += keySize + len(key)
	}
}

// Tables returns the tables that were read.
func (r *Reads) Tables() []engine.OID { return slices.Sorted(maps.Keys(r.tables)) }

// Check compares two committed versions of a table's rows, then and now. It fails with 40001
// (serialization_failure) if a row that changed between them is in the read set.
func (r *Reads) Check(s Session, table engine.OID, then, now *engine.Rows) error {
	if r == nil || r.tables[table] == nil {
		return nil
	}

	t, exec := r.tables[table], newExecution(s)
	defer exec.memory.Close()

	var hit bool
	var failed error
	look := func(row engine.Row) {
		hit = hit || t.all
		if hit || failed != nil {
			return
		}

		for _, x := range t.keys {
			hit, failed = x.has(exec, row)
			if hit || failed != nil {
				return
			}
		}

		failed = exec.tick()
	}

	then.Changes(now, look, look)
	if !hit {
		return failed
	}

	return sqlstate.New(sqlstate.SerializationFailure,
		"could not serialize access due to read/write dependencies among transactions").
		WithDetail("Reason code: Canceled on identification as a pivot, during commit attempt.").
		WithHint("The transaction might succeed if retried.")
}

// has reports whether a row may have one of the keys. It fails if the statement is canceled or runs out of memory.
func (x *keyReads) has(r *execution, row engine.Row) (bool, error) {
	rel := x.index.rel

	// Two private versions differ only by the transaction's own changes, which other transactions' rows do not have.
	t, ok := r.Database().TableByOID(rel.t.OID)
	if !ok || (t.Version != rel.t.Version && !(engine.IsPrivate(t.Version) && engine.IsPrivate(rel.t.Version))) {
		return true, nil // The table was altered, so the row may have different columns.
	}
	if x.index.isStored() {
		key, stored := x.index.storedIn(row)
		return !stored || x.keys[string(key)], nil
	}

	r.cells = make([]value, x.index.cells)
	f := &frame{execution: r, row: make([]value, len(rel.columns))}
	var key []byte

	err := catchOpaque(func() (err error) {
		if err = rel.decodeFor(r, row, f.row); err == nil {
			key, _, _, err = x.index.of(f)
		}
		return err
	})
	if err != nil && dependsOnLoad(err) {
		return false, err
	}

	// If the transaction has added a column with a default, other transactions' rows lack that value.
	isNull := func(column int16) bool { return f.row[rel.place(column)].IsNull() }
	return err != nil || x.keys[string(key)] || (engine.IsPrivate(t.Version) && x.index.reads(isNull)), nil
}
