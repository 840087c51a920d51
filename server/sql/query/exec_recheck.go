package query

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// recheck reports whether the query still selects the frame's row after some of its tables' rows were replaced with
// newer versions (EvalPlanQual). It evaluates FROM and WHERE again, with each FROM item restricted to its row in the
// frame. The frame's row must be a copy, because the query's own iterators continue from the original.
func (q *query) recheck(f *frame) (bool, error) {
	in, err := pinned(q.from, slices.Clone(f.row)).open(f)
	if err != nil {
		return false, err
	}
	if q.where != nil {
		in = &filterRows{in: in, f: f, cond: q.where}
	}
	defer in.close()

	return in.next()
}

// pinned returns a FROM tree in which each item yields only its values in row. An item that an outer join did not match
// yields NULLs, so the result is the same whether or not those match.
func pinned(src source, row []value) source {
	var conds []expr
	switch n := src.(type) {
	case *joinSource:
		j := *n
		j.left, j.right = pinned(n.left, row), pinned(n.right, row)
		return &j
	case *filterSource:
		return &filterSource{in: pinned(n.in, row), conds: n.conds}
	case *hashedSource:
		return pinned(n.relationSource, row)
	case *relationSource:
		conds = n.filter
		if n.key != nil {
			conds = append(slices.Clip(conds), n.key.cond)
		}
	case *subquerySource:
		conds = n.pushed
	}

	return &filterSource{in: &pinnedSource{src, row}, conds: conds}
}

// pinnedSource yields a single row: the values that a FROM item has in row.
type pinnedSource struct {
	source
	row []value
}

func (src *pinnedSource) open(f *frame) (tableIterator, error) {
	return &pinnedIterator{src: src, f: f}, nil
}

type pinnedIterator struct {
	singleRow
	src *pinnedSource
	f   *frame
}

func (it *pinnedIterator) next() (bool, error) {
	if first, _ := it.singleRow.next(); !first {
		return false, nil
	}

	row := it.f.row
	it.src.span(func(slot, n int) { copy(row[slot:slot+n], it.src.row[slot:]) })

	sub, ok := it.src.source.(*subquerySource)
	if !ok || sub.carried == 0 {
		return true, nil
	}

	inner := &frame{execution: it.f.execution, outer: it.f, row: row[sub.carried-1:][:sub.q.slots]}
	defer inner.release()

	still, err := sub.q.recheck(inner)
	for i := 0; i < len(sub.q.cols) && still && err == nil; i++ {
		if !sub.q.unread[i] {
			row[sub.slot+i], err = sub.q.targets[i].eval(inner)
		}
	}

	return still && err == nil, err
}

// show puts a version of a table's row into a row of the query that reads the table.
func (src *relationSource) show(s Session, into []value, row engine.Row) error {
	placed(into[src.system:], engine.OID(src.rel.OID()), row.Number)
	into[src.number-1] = pgtypes.NewInt(int64(row.Number))
	return src.rel.(*heapRelation).decodeFor(s, row, into[src.slot:][:src.width])
}
