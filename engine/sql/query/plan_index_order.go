package query

import (
	"encoding/binary"

	"seqd/engine/sql/pgtypes"
)

// A queue in a table is asked for its first row again and again. So ORDER BY with LIMIT reads the rows in
// the order of an index where it can, and sorts nothing.

// keepsOrder reports whether the keys of an index have the order of its values.
func keepsOrder(t pgtypes.OID) bool {
	return isInteger(t) || t == pgtypes.Timestamp || t == pgtypes.Timestamptz
}

// appendIndexKey appends what an index has of a value. Equal values give equal bytes.
func appendIndexKey(key []byte, t pgtypes.OID, v value) []byte {
	if v.IsNull() || !keepsOrder(t) {
		return pgtypes.AppendKey(key, t, v)
	}
	return binary.BigEndian.AppendUint64(append(key, 1), uint64(v.Int())^1<<63)
}

// indexOrder is the order in which a table is read.
type indexOrder struct {
	key  *indexKey
	desc bool
}

// orderByIndex has the one table of a query read in the order that the query asks for, if an index has it.
func (q *query) orderByIndex() {
	src, ok := q.from.(*relationSource)
	if !ok || src.key != nil || q.limit == nil || len(q.sort) != 1 || q.unlockable() != "" {
		return
	}
	rel, ok := src.rel.(*heapRelation)
	column, indexed := src.indexedColumn(q.targets[q.sort[0].target])
	if !ok || !indexed {
		return
	}
	// An index has no NULLs.
	if c := rel.columns[column]; keepsOrder(c.Type) && c.Type == q.sort[0].typ && rel.t.ColumnAt(c.Attnum).NotNull {
		src.order, q.presorted = &indexOrder{rel.keys[column], q.sort[0].desc}, true
	}
}

// scan starts a pass over the rows.
func (o *indexOrder) scan(s Session) (Scan, error) {
	rel := o.key.rel
	_, reads := s.Repeatable()
	reads.note(rel.t.OID, nil, nil)
	rows := s.Rows(rel.t.OID)
	index, err := s.Indexes().of(s, o.key, rows)
	if err != nil {
		return nil, err
	}
	tree := index.tree
	entries := tree.Iter()
	step, then := entries.First, entries.Next
	if o.desc {
		step, then = entries.Last, entries.Prev
	}
	return &heapScan{r: rel, rows: rows, found: func() (uint32, bool) {
		if !step() {
			return 0, false
		}
		step = then
		return numberOf(entries.Key()), true
	}}, nil
}
