package query

import (
	"slices"

	"seqd/server/sql/pgtypes"
)

// relationSource reads a virtual relation: all of it, or the rows that have a key.
type relationSource struct {
	rel         Relation
	slot, width int
	system      int // the slots of syscat.SystemColumns
	// number is the 1-based slot that receives the number of a table's row, or 0 if the number is not needed.
	number      int
	name, alias string

	// key is the value that an indexed column must have. It is nil if all rows are read.
	key   *lookupKey
	index *indexAccess // Tables use this field instead of key.
	// filter lists the conditions that a row must satisfy.
	filter []expr
	// used lists the columns that the query reads. nil means all columns.
	used []int
	// unusedSystem is set if the query reads no system column.
	unusedSystem bool
}

// lookupKey is an indexed column and the value to look up. If any is set, e is an array of values.
type lookupKey struct {
	column int
	e      expr
	any    bool
	cond   expr // the condition that it stands for
	// choices lists the columns of a catalog if the condition compares with a CASE that returns one of them. The
	// lookup finds the rows with the value in any of these columns, so the filter must still check the condition.
	choices []int
}

type relationIterator struct {
	src   *relationSource
	f     *frame
	scan  Scan
	keys  []value // further keys to look up
	whole []value // a row as the relation gives it, if not all columns are used
}

func (src *relationSource) open(f *frame) (tableIterator, error) {
	switch {
	case src.key != nil && f.joins.suspends(src.key.cond),
		src.index != nil && slices.ContainsFunc(src.filter, f.joins.suspends):
		return src.withoutKey(src.filter).open(f)
	case src.index != nil:
		return src.index.open(src, f)
	}

	it := &relationIterator{src: src, f: f, whole: src.scratchRow(f)}
	if err := it.restart(); err != nil {
		return nil, err
	}

	return it, nil
}

// scratchRow returns a buffer for a whole row, or nil if all columns are used and can be read into the frame.
func (src *relationSource) scratchRow(f *frame) []value {
	if src.used == nil || len(src.used) == src.width {
		return nil
	}
	return f.joins.scratchRow(src.width)
}

// restarter is an iterator that can start another pass at a lower cost than opening its source again.
type restarter interface{ restart() error }

func (it *relationIterator) restart() (err error) {
	key := it.src.key
	it.scan = nil
	it.keys = it.keys[:0]
	if key == nil {
		it.scan, err = it.src.rel.Scan(it.f.Session)
		return err
	}

	switch v, err := key.e.eval(it.f); {
	case err != nil || v.IsNull():
		return err
	case key.any:
		it.keys = distinctKeys(key.e.typ(), v.Array().Elems)
	default:
		it.keys = append(it.keys, v)
	}

	return nil
}

// distinctKeys returns the distinct non-NULL values of an array.
func distinctKeys(array pgtypes.OID, list []value) []value {
	seen := map[string]bool{}
	var out []value
	for _, v := range list {
		if key := string(pgtypes.AppendKey(nil, pgtypes.ElemOf(array), v)); !v.IsNull() && !seen[key] {
			seen[key] = true
			out = append(out, v)
		}
	}

	return out
}

func (it *relationIterator) next() (bool, error) {
	src := it.src
	for {
		if it.scan == nil {
			if len(it.keys) == 0 {
				return false, nil
			}
			if err := it.lookUp(it.keys[0]); err != nil {
				return false, err
			}

			if len(it.keys) > 1 {
				it.keys = it.keys[1:]
			} else {
				it.keys = it.keys[:0] // The next pass reuses the buffer.
			}
		}

		ok, err := it.read()
		if err != nil {
			return false, err
		}
		if !ok {
			it.scan = nil
			continue
		}

		it.f.joins.visited++
		if err := it.f.tick(); err != nil {
			return false, err
		}
		if ok, err = passes(it.f, src.filter); ok || err != nil {
			return ok, err
		}
	}
}

// lookUp starts the search for one value.
func (it *relationIterator) lookUp(v value) (err error) {
	s := it.f.Session
	key := it.src.key
	if keys, ok := it.src.rel.(*keysRelation); ok {
		it.scan, err = keys.lookUpAll(it.f, it.src, v)
		return err
	}

	if c, ok := it.src.rel.(catalogRelation); ok {
		it.f.joins.visited += c.t.LookupOverhead(s, key.column, v)
		if key.choices != nil {
			it.scan = rowsScan(c.t.LookupAny(s, key.choices, v))
			return nil
		}
	}

	it.scan, err = it.src.rel.Lookup(s, key.column, v)
	return err
}

// read puts the next row into the frame.
func (it *relationIterator) read() (bool, error) {
	src := it.src
	row := it.f.row
	into := row[src.slot : src.slot+src.width]
	if it.whole != nil {
		into = it.whole
	}

	ok, err := it.scan.Next(into)
	if !ok || err != nil {
		return false, err
	}

	if it.whole != nil {
		for _, c := range src.used {
			row[src.slot+c] = into[c]
		}
	}

	if !src.unusedSystem {
		row[src.system] = pgtypes.NewInt(int64(src.rel.OID()))
		copy(row[src.system+1:], systemValues[1:])
		if heap, ok := it.scan.(*heapScan); ok {
			placed(row[src.system:], heap.r.t.OID, heap.number)
		}
	}

	if src.number > 0 {
		row[src.number-1] = pgtypes.NewInt(int64(it.scan.(*heapScan).number))
	}

	return true, nil
}

// passes reports whether all conditions are true.
func passes(f *frame, conds []expr) (bool, error) {
	for _, c := range conds {
		if f.joins.suspends(c) {
			continue
		}
		if v, err := c.eval(f); err != nil || !v.Bool() {
			return false, err
		}
	}

	return true, nil
}

func (it *relationIterator) close() {}

func (src *relationSource) walk(visit func(*expr), _ func(*query)) {
	if src.key != nil {
		visit(&src.key.e)
	}
	visitAll(src.filter, visit)
}

func (src *relationSource) span(add func(slot, n int)) {
	if src.used == nil {
		add(src.slot, src.width)
	}

	for _, c := range src.used {
		add(src.slot+c, 1)
	}

	if !src.unusedSystem {
		add(src.system, len(systemValues))
	}
	if src.number > 0 {
		add(src.number-1, 1)
	}
}

// filterSource yields the rows of another source that satisfy its conditions.
type filterSource struct {
	in    source
	conds []expr
}

type filterIterator struct {
	tableIterator
	f     *frame
	conds []expr
}

func (src *filterSource) open(f *frame) (tableIterator, error) {
	in, err := src.in.open(f)
	if err != nil {
		return nil, err
	}
	return &filterIterator{tableIterator: in, f: f, conds: src.conds}, nil
}

func (it *filterIterator) next() (bool, error) {
	for {
		if ok, err := it.tableIterator.next(); !ok || err != nil {
			return false, err
		}

		it.f.joins.visited++
		if ok, err := passes(it.f, it.conds); ok || err != nil {
			return ok, err
		}
		if err := it.f.tick(); err != nil {
			return false, err
		}
	}
}

func (src *filterSource) walk(visit func(*expr), sub func(*query)) {
	src.in.walk(visit, sub)
	visitAll(src.conds, visit)
}

func (src *filterSource) span(add func(slot, n int)) { src.in.span(add) }
