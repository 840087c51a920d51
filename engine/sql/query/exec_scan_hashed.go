package query

import (
	"seqd/engine/sql/budget"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

// hashedSource is a table or system catalog that a correlated subquery searches by a column without an index. After
// a few scans, its rows are read into a hash table, which replaces all later scans.
type hashedSource struct {
	*relationSource
	by joinKey // left is the value, right the column
}

// hashedRows is what an execution keeps of a hashedSource.
type hashedRows struct {
	scans int
	slots spans
	byKey map[string][][]value // nil while the table is scanned
}

// scansBeforeHash is how many scans cost about as much as making the hash table does.
const scansBeforeHash = 4

// hashed returns a planned relation as a hashedSource, if it has a condition for that.
func hashed(src *relationSource) source {
	_, table := src.rel.(*heapRelation)
	_, catalog := src.rel.(catalogRelation)
	if !table && !catalog || src.key != nil || src.number > 0 {
		return src
	}
	own := ownSlots(src)
	for _, c := range src.filter {
		eq, ok := c.(*callExpr)
		if !ok || equalityType(eq) == 0 {
			continue
		}
		for i, wanted := range eq.args {
			column, ok := bareColumn(eq.args[1-i])
			if ok && slotsOf(column).meets(own) && innermost([]expr{wanted}) > 0 {
				return &hashedSource{src, joinKey{left: wanted, right: column, typ: equalityType(eq)}}
			}
		}
	}
	return src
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
	if h.scans++; h.scans == scansBeforeHash+1 {
		share := f.memory.Share()
		if err := src.fill(f, h, &share); sqlstate.CodeOf(err) == sqlstate.OutOfMemory {
			h.byKey = nil // scans take longer, and no memory
			share.Free()
		} else if err != nil {
			return nil, err
		}
	}
	if h.byKey == nil {
		return src.relationSource.open(f)
	}
	v, err := src.by.left.eval(f)
	if err != nil { // a scan fails only if a row gets as far as this condition
		return src.relationSource.open(f)
	}
	found := &savedRows{f: f, slots: h.slots, rows: h.byKey[string(pgtypes.AppendKey(nil, src.by.typ, v))]}
	return &filterIterator{tableIterator: found, f: f, conds: src.filter}, nil
}

func (src *hashedSource) fill(f *frame, h *hashedRows, share *budget.Share) error {
	all := *src.relationSource
	all.filter = nil
	it, err := all.open(f)
	if err != nil {
		return err
	}
	defer it.close()
	h.slots, h.byKey = spansOf(src), map[string][][]value{}
	for {
		if ok, err := it.next(); !ok || err != nil {
			return err
		}
		v, err := src.by.right.eval(f)
		if err != nil {
			return err
		}
		if v.IsNull() {
			continue
		}
		key, row := string(pgtypes.AppendKey(nil, src.by.typ, v)), h.slots.save(f.row)
		if err := share.Take(keySize + len(key) + budget.RowBytes(row)); err != nil {
			return err
		}
		h.byKey[key] = append(h.byKey[key], row)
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
