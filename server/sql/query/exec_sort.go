package query

import (
	"cmp"
	"slices"

	"seqd/server/sql/budget"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// compare orders two values by a sort key, including its NULLS FIRST or NULLS LAST option.
func (k *sortKey) compare(a, b value) int { return k.compareMetered(nil, a, b) }

// compareMetered is compare for values that may be large.
func (k *sortKey) compareMetered(m *meter.Meter, a, b value) int {
	switch {
	case a.IsNull() && b.IsNull():
		return 0
	case a.IsNull():
		if k.nullsFirst {
			return -1
		}
		return 1
	case b.IsNull():
		if k.nullsFirst {
			return 1
		}
		return -1
	}

	c := pgtypes.CompareMetered(m, k.typ, a, b)
	if k.desc {
		return -c
	}

	return c
}

// sortRows executes ORDER BY, and reads all its input first. If some targets are computed after sorting (see
// query.late), each stored row is followed by the frame's row and the index of its group.
type sortRows struct {
	in     rowIterator
	q      *query
	f      *frame
	limit  int // Number of leading rows that are needed; 0 means all.
	kept   packedRows
	groups []sortedGroup
	row    []value
	read   bool
	at     int
}

// sortedGroup holds the aggregates and keys of a group, for the targets that are computed after sorting.
type sortedGroup struct{ aggs, keys []value }

func (it *sortRows) next() ([]value, error) {
	if !it.read {
		it.read = true
		if err := it.fill(); err != nil {
			return nil, err
		}
	}

	if it.at == len(it.kept.rows) {
		return nil, nil
	}

	it.kept.get(it.kept.rows[it.at], it.row)
	it.at++
	if it.q.late == nil {
		return it.row, nil
	}

	n := len(it.q.targets)
	copy(it.f.row, it.row[n:])
	g := it.groups[it.row[n+len(it.f.row)].Int()]
	it.f.aggs = g.aggs
	it.f.groups = g.keys

	return it.row[:n], nil
}

func (it *sortRows) fill() error {
	for {
		row, err := it.in.next()
		if err != nil {
			return err
		}
		if row == nil {
			break
		}
		if it.q.late != nil {
			row = it.withFrame(row)
		}
		if err := it.kept.add(row); err != nil {
			return err
		}

		// For a top-N sort, discard rows once there are about twice as many as needed.
		if it.limit > 0 && len(it.kept.rows) >= 2*it.limit+64 {
			if err := it.cut(); err != nil {
				return err
			}
		}

		if err := it.f.tick(); err != nil {
			return err
		}
	}

	it.in.close()
	it.row = make([]value, it.kept.width)
	return it.order()
}

// withFrame returns a row followed by the frame's state, for the targets that are computed after sorting. The group's
// aggregates and keys need no copy, because every group has its own slices.
func (it *sortRows) withFrame(row []value) []value {
	n := len(it.groups)
	if n == 0 || !sameSlice(it.groups[n-1].aggs, it.f.aggs) || !sameSlice(it.groups[n-1].keys, it.f.groups) {
		it.groups = append(it.groups, sortedGroup{it.f.aggs, it.f.groups})
	}
	it.row = append(append(it.row[:0], row...), it.f.row...)
	it.row = append(it.row, pgtypes.NewInt(int64(len(it.groups)-1)))
	return it.row
}

func sameSlice(a, b []value) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// cut drops the rows that can't be within the limit.
func (it *sortRows) cut() error {
	if err := it.order(); err != nil {
		return err
	}

	all := it.kept
	it.kept = packedRows{share: it.f.memory.Share()}
	row := make([]value, all.width)
	for _, at := range all.rows[:it.limit] {
		all.get(at, row)
		if err := it.kept.add(row); err != nil {
			return err
		}
	}

	all.free()
	return nil
}

func (it *sortRows) order() error {
	return sortBy(it.f.execution, slices.SortFunc[[]place], it.kept.rows, func(a, b place) int {
		for i := range it.q.sort {
			k := &it.q.sort[i]
			if c := k.compareMetered(it.f.Meter(), it.kept.column(a, k.target), it.kept.column(b, k.target)); c != 0 {
				return c
			}
		}
		// Equal rows keep their input order.
		return cmp.Or(cmp.Compare(a.part, b.part), cmp.Compare(a.at, b.at))
	})
}

func (it *sortRows) close() {
	it.in.close()
	it.kept.free()
	it.at = 0
	it.read = true
}

// distinctRows removes duplicate rows, comparing only the visible columns.
type distinctRows struct {
	in    rowIterator
	q     *query
	f     *frame
	seen  map[string]struct{}
	key   []byte
	share budget.Share
}

func (it *distinctRows) next() ([]value, error) {
	for {
		row, err := it.in.next()
		if row == nil || err != nil {
			return nil, err
		}

		it.key = it.f.rowKey(it.key[:0], it.q.ownCols(), row)
		if err := it.f.tick(); err != nil {
			return nil, err
		}
		if _, ok := it.seen[string(it.key)]; ok {
			continue
		}
		if err := it.share.Take(keySize + len(it.key)); err != nil {
			return nil, err
		}

		it.seen[string(it.key)] = struct{}{}
		return row, nil
	}
}

func (it *distinctRows) close() {
	it.in.close()
	it.share.Free()
}

// ownCols returns the columns with their types before a set operation changed them.
func (q *query) ownCols() []Column {
	if q.convert == nil {
		return q.cols
	}

	cols := slices.Clone(q.cols)
	for i := range cols {
		cols[i].Type = q.targets[i].typ()
	}

	return cols
}

// distinctOnRows yields the first row of each run of equal keys.
type distinctOnRows struct {
	in    rowIterator
	q     *query
	meter *meter.Meter
	last  []value
}

func (it *distinctOnRows) next() ([]value, error) {
	for {
		row, err := it.in.next()
		if row == nil || err != nil {
			return nil, err
		}

		same := it.last != nil
		for i, t := range it.q.on {
			if same {
				k := sortKey{typ: it.q.targets[t].typ()}
				same = k.compareMetered(it.meter, row[t], it.last[i]) == 0
			}
		}

		if same {
			continue
		}

		it.last = it.last[:0]
		for _, t := range it.q.on {
			it.last = append(it.last, row[t])
		}

		return row, nil
	}
}

func (it *distinctOnRows) close() { it.in.close() }
