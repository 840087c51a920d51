package query

import (
	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
)

// hashedSource is a table or system catalog that a correlated subquery searches by columns without an index. When the
// searches have visited too many rows in vain, the rows are read into a hash table, which replaces all later searches.
type hashedSource struct {
	*relationSource
	by    []joinKey // In each key, left is the value and right is the column.
	conds []expr    // All conditions, including that of the index.
}

// hashedRows is the state of a hashedSource during one execution.
type hashedRows struct {
	cost  lookupCost
	slots spans
	byKey map[string][][]value // nil while the table is scanned
}

// scansBeforeHash is the number of scans that cost about as much as building the hash table.
const scansBeforeHash = 4

// hashed wraps a planned relation in a hashedSource if one of its conditions is an equality with a value from an outer
// query. Otherwise it returns src.
func hashed(src *relationSource) source {
	_, table := src.rel.(*heapRelation)
	_, catalog := src.rel.(catalogRelation)
	if (!table && !catalog) || src.number > 0 || len(src.filter) == 0 || src.index.ordered() {
		return src
	}

	by := correlations(src, src.filter)
	if by == nil {
		return src
	}

	h := &hashedSource{relationSource: src, by: by, conds: src.filter}
	if src.key != nil {
		h.by = append(by, correlations(src, conjuncts(src.key.cond))...)
		h.conds = append(conjuncts(src.key.cond), src.filter...)
	}

	return h
}

// correlations returns the equalities between a column of a source and a value from an outer query. Probes are
// left out, because their join makes its own hash table.
func correlations(src source, conds []expr) (keys []joinKey) {
	for _, c := range conds {
		eq, ok := c.(*callExpr)
		if !ok || equalityType(eq) == 0 {
			continue
		}

		for i, wanted := range eq.args {
			_, probe := wanted.(*probeExpr)
			column, ok := bareColumn(eq.args[1-i])
			if ok && !probe && !isConst(wanted) && innermost([]expr{wanted}) > 0 &&
				slotsOf(column).meets(ownSlots(src)) {
				keys = append(keys, joinKey{left: wanted, right: column, typ: equalityType(eq)})
			}
		}
	}

	return keys
}

// withoutKey returns a source that scans the whole relation, with the given filter.
func (src *relationSource) withoutKey(filter []expr) *relationSource {
	all := *src
	all.key = nil
	all.index = nil
	all.filter = filter
	return &all
}

func (src *hashedSource) open(f *frame) (tableIterator, error) {
	if f.hashed == nil {
		f.hashed = map[*hashedSource]*hashedRows{}
	}

	h := f.hashed[src]
	if h == nil {
		h = &hashedRows{}
		f.hashed[src] = h
	}

	if h.byKey == nil && h.cost.exceedsRead(f.Session, src) {
		share := f.memory.Share()
		if err := src.fill(f, h, &share); sqlstate.CodeOf(err) == sqlstate.OutOfMemory {
			h.byKey, h.cost.noMemory = nil, true // Fall back to scans, which are slower but need no memory.
			share.Free()
		} else if err != nil {
			return nil, err
		}
	}

	if h.byKey == nil {
		return src.search(f, h)
	}

	var key []byte
	for _, k := range src.by {
		v, err := k.left.eval(f)
		if err != nil { // A scan raises the error only if a row reaches this condition.
			return src.search(f, h)
		}
		key = f.appendHashKey(key, k.typ, v)
	}

	return &filterIterator{
		tableIterator: &savedRows{f: f, slots: h.slots, rows: h.byKey[string(key)]},
		f:             f,
		conds:         src.conds,
	}, nil
}

// search starts a scan or an index lookup that adds its wasted work to h.
func (src *hashedSource) search(f *frame, h *hashedRows) (tableIterator, error) {
	it, err := src.relationSource.open(f)
	if err != nil {
		return nil, err
	}
	return &countedSearch{tableIterator: it, work: &f.joins, cost: &h.cost}, nil
}

// countedSearch counts the rows that an iterator visits but does not return.
type countedSearch struct {
	tableIterator
	work *joinWork
	cost *lookupCost
}

func (it *countedSearch) next() (bool, error) { return it.cost.next(it.work, it.tableIterator) }

func (src *hashedSource) fill(f *frame, h *hashedRows, share *budget.Share) error {
	it, err := src.withoutKey(nil).open(f)
	if err != nil {
		return err
	}
	defer it.close()

	h.slots = spansOf(src)
	h.byKey = map[string][][]value{}
	var key []byte
	for {
		if ok, err := it.next(); !ok || err != nil {
			return err
		}

		key = key[:0]
		null := false
		for _, k := range src.by {
			v, err := k.right.eval(f)
			if err != nil {
				return err
			}
			key = f.appendHashKey(key, k.typ, v)
			null = null || v.IsNull()
		}

		if null {
			continue
		}

		row := h.slots.save(f.row)
		if err := share.Take(keySize + len(key) + budget.RowBytes(row)); err != nil {
			return err
		}

		h.byKey[string(key)] = append(h.byKey[string(key)], row)
	}
}

// savedRows puts rows back into the slots that they were taken from.
type savedRows struct {
	f     *frame
	slots spans
	rows  [][]value
}

func (it *savedRows) next() (bool, error) {
	if len(it.rows) == 0 {
		return false, nil
	}
	it.slots.restore(it.f.row, it.rows[0])
	it.rows = it.rows[1:]
	return true, it.f.tick()
}

func (it *savedRows) close() {}
