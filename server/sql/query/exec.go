package query

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// rowIterator yields the result rows of a query, and nil at the end. Hidden columns, such as sort keys, follow the
// visible ones. The slice is reused.
type rowIterator interface {
	next() ([]value, error)
	close()
}

// open starts a query. outer is the frame of the enclosing query, if any. buf may be reused for the result row.
func (q *query) open(r *execution, outer *frame, buf []value) (rowIterator, error) {
	return q.openIn(&frame{execution: r, outer: outer}, buf)
}

// openIn is like open, but uses a new frame that the caller supplies.
func (q *query) openIn(f *frame, buf []value) (rowIterator, error) {
	if q.slots > 0 {
		f.row = make([]value, q.slots)
	}
	if buf == nil || cap(buf) < len(q.targets) {
		buf = make([]value, len(q.targets)) // Never nil, even without columns: a nil row marks the end.
	}

	buf = buf[:len(q.targets)]
	skip, count, err := q.bounds(f)
	if err != nil {
		return nil, err
	}
	if count == 0 && !q.withTies {
		return emptyRows{}, nil
	}

	it, err := q.produce(f, buf)
	if err != nil {
		return nil, err
	}
	if q.distinct && len(q.on) == 0 {
		it = &distinctRows{in: it, q: q, f: f, seen: map[string]struct{}{}, share: f.memory.Share()}
	}
	if len(q.sort) > 0 && !q.presorted {
		it = &sortRows{in: it, q: q, f: f, limit: topN(skip, count, q), kept: packedRows{share: f.memory.Share()}}
	}
	if len(q.on) > 0 {
		it = &distinctOnRows{in: it, q: q, meter: f.Meter()}
	}
	if q.marks != nil {
		it = &lockRows{in: it, q: q, f: f}
	}

	if q.late != nil {
		it = newLateRows(it, q, f)
	}
	if skip > 0 || count >= 0 {
		it = &limitRows{in: it, q: q, f: f, skip: skip, left: count, all: count < 0}
	}
	if q.convert != nil {
		it = &convertRows{in: it, q: q, f: f}
	}

	return it, nil
}

// bounds evaluates LIMIT and OFFSET. count is -1 without a limit.
func (q *query) bounds(f *frame) (skip, count int64, err error) {
	count = -1

	if q.offset != nil {
		v, err := q.offset.eval(f)
		if err != nil {
			return 0, 0, err
		}

		skip = v.Int()
		if v.IsNull() {
			skip = 0
		}
		if skip < 0 {
			return 0, 0, sqlstate.New(sqlstate.InvalidRowCountInOffset, "OFFSET must not be negative")
		}
	}

	if q.limit != nil {
		v, err := q.limit.eval(f)
		if err != nil {
			return 0, 0, err
		}

		switch {
		case !v.IsNull() && v.Int() < 0:
			return 0, 0, sqlstate.New(sqlstate.InvalidRowCountInLimit, "LIMIT must not be negative")
		case !v.IsNull():
			count = v.Int()
		}
	}

	return skip, count, nil
}

// topN returns the number of leading rows that the sort must keep, or 0 if it must keep all rows.
func topN(skip, count int64, q *query) int {
	if slices.ContainsFunc(q.sets, func(set *srfExpr) bool { return set.stage == afterSort }) {
		return 0 // A set-returning function may return nothing for the first rows.
	}
	if count < 0 || q.withTies || q.marks != nil || len(q.on) > 0 || skip+count < 0 || skip+count > 1<<16 {
		return 0
	}

	return int(skip + count)
}

// produce starts the part of the query that DISTINCT, ORDER BY and LIMIT read from.
func (q *query) produce(f *frame, buf []value) (rowIterator, error) {
	if q.op != parser.SetOpNone {
		set, err := q.openSetOp(f)
		if err != nil {
			return nil, err
		}
		return &projectRows{q: q, f: f, in: set, buf: buf}, nil
	}

	if q.from == nil && q.where == nil && q.group == nil && q.srfs == nil && q.windows == nil {
		return &oneRow{q: q, f: f, buf: buf}, nil
	}

	in, err := q.openFrom(f)
	if err != nil {
		return nil, err
	}
	if q.where != nil {
		in = &filterRows{in: in, f: f, cond: q.where}
	}
	if q.group != nil {
		in = newGroupRows(q.withSets(in, f, beforeGroups), q, f)
	}
	if len(q.windows) > 0 {
		in = &windowRows{in: q.withSets(in, f, beforeWindows), q: q, f: f, share: f.memory.Share()}
	}

	in = q.withSets(in, f, beforeSort)
	return &projectRows{q: q, f: f, in: in, buf: buf}, nil
}

// openFrom opens FROM. It returns an empty iterator if the rows cannot affect the result.
func (q *query) openFrom(f *frame) (tableIterator, error) {
	if q.from == nil {
		return &singleRow{}, nil
	}
	if g := q.group; g != nil && len(g.keys) == 0 && len(g.aggs) == 0 {
		return &singleRow{done: true}, nil
	}
	if ok, err := passes(f, q.gate); !ok || err != nil {
		return &singleRow{done: true}, err
	}

	return q.from.open(f)
}

// project computes the targets of the current row.
func (q *query) project(f *frame, buf []value, late bool) error {
	for i, e := range q.targets {
		if (q.late != nil && q.late[i] != late) || (q.unread != nil && q.unread[i]) {
			continue
		}
		v, err := e.eval(f)
		if err != nil {
			return err
		}
		buf[i] = v
	}

	return nil
}

type emptyRows struct{}

func (emptyRows) next() ([]value, error) { return nil, nil }
func (emptyRows) close()                 {}

// oneRow is a query without FROM.
type oneRow struct {
	q    *query
	f    *frame
	buf  []value
	done bool
}

func (it *oneRow) next() ([]value, error) {
	if it.done {
		return nil, nil
	}

	it.done = true
	if err := it.q.project(it.f, it.buf, false); err != nil {
		return nil, err
	}

	return it.buf, nil
}

func (it *oneRow) close() { it.f.release() }

type singleRow struct{ done bool }

func (it *singleRow) next() (bool, error) {
	was := it.done
	it.done = true
	return !was, nil
}

func (it *singleRow) close() {}

type filterRows struct {
	in   tableIterator
	f    *frame
	cond expr
}

func (it *filterRows) next() (bool, error) {
	for {
		ok, err := it.in.next()
		if !ok || err != nil {
			return false, err
		}
		if ok, err := holds(it.f, it.cond); ok || err != nil {
			return ok, err
		}
		if err := it.f.tick(); err != nil {
			return false, err
		}
	}
}

func (it *filterRows) close() { it.in.close() }

type projectRows struct {
	q   *query
	f   *frame
	in  tableIterator
	buf []value
}

func (it *projectRows) next() ([]value, error) {
	ok, err := it.in.next()
	if !ok || err != nil {
		return nil, err
	}
	if err := it.q.project(it.f, it.buf, false); err != nil {
		return nil, err
	}

	return it.buf, nil
}

func (it *projectRows) close() {
	it.in.close()
	it.f.release()
}

// limitRows applies OFFSET and LIMIT, or FETCH WITH TIES.
type limitRows struct {
	in         rowIterator
	q          *query
	f          *frame
	skip, left int64
	all        bool
	last       []value // WITH TIES: the last row's sort columns
}

func (it *limitRows) next() ([]value, error) {
	if !it.all && it.left <= 0 && !it.q.withTies {
		return nil, nil
	}

	for ; it.skip > 0; it.skip-- {
		if row, err := it.in.next(); row == nil || err != nil {
			it.skip = 0
			it.all = false
			it.left = 0
			return nil, err
		}
	}

	row, err := it.in.next()
	if row == nil || err != nil {
		return nil, err
	}
	if it.all {
		return row, nil
	}

	if it.left <= 0 {
		if it.last == nil || !it.ties(row) {
			it.last = nil
			return nil, nil
		}
		return row, nil
	}

	it.left--
	if it.left == 0 && it.q.withTies {
		it.last = append([]value(nil), row...)
	}

	return row, nil
}

func (it *limitRows) ties(row []value) bool {
	for i := range it.q.sort {
		if it.q.sort[i].compareMetered(it.f.Meter(), row[it.q.sort[i].target], it.last[it.q.sort[i].target]) != 0 {
			return false
		}
	}
	return true
}

func (it *limitRows) close() { it.in.close() }

// lateRows computes volatile and set-returning targets once the rows are in order.
type lateRows struct {
	sorted currentRow
	in     tableIterator
	q      *query
	f      *frame
	buf    []value
}

func newLateRows(sorted rowIterator, q *query, f *frame) *lateRows {
	it := &lateRows{sorted: currentRow{rowIterator: sorted, shared: q.shared, f: f}, q: q, f: f}
	it.in = q.withSets(&it.sorted, f, afterSort)
	return it
}

// currentRow adapts a rowIterator to the tableIterator interface, and puts the shared sort keys into the frame.
type currentRow struct {
	rowIterator
	row    []value
	shared []sharedKey
	f      *frame
}

func (it *currentRow) next() (ok bool, err error) {
	if it.row, err = it.rowIterator.next(); it.row == nil || err != nil {
		return false, err
	}

	for _, key := range it.shared {
		it.f.row[key.slot] = it.row[key.target]
	}

	return true, nil
}

func (it *lateRows) next() ([]value, error) {
	if ok, err := it.in.next(); !ok || err != nil { // sortRows has restored the frame's row.
		return nil, err
	}
	it.buf = append(it.buf[:0], it.sorted.row...)
	return it.buf, it.q.project(it.f, it.buf, true)
}

func (it *lateRows) close() { it.in.close() }

// convertRows converts result columns to the types of the enclosing set operation.
type convertRows struct {
	in rowIterator
	q  *query
	f  *frame
}

func (it *convertRows) next() ([]value, error) {
	row, err := it.in.next()
	if row == nil || err != nil {
		return nil, err
	}

	for _, c := range it.q.convertFrom {
		it.f.setCell(c.cell, row[c.column])
		if row[c.column], err = it.q.convert[c.column].eval(it.f); err != nil {
			return nil, err
		}
	}

	return row, nil
}

func (it *convertRows) close() { it.in.close() }
