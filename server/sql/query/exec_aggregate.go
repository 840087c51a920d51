package query

import (
	"slices"

	"seqd/server/sql/budget"
	"seqd/server/sql/function"
)

func (e *aggExpr) newAccumulator(f *frame, share *budget.Share) function.Accumulator {
	if e.impl == nil {
		return e.newOrderedSet(f, share)
	}

	acc := e.impl(f.execution, &e.call, share)
	if e.distinct || len(e.orderBy) > 0 {
		return &sortedAcc{in: acc, agg: e, f: f, share: share}
	}

	return acc
}

// feed evaluates the arguments for the current row and adds them.
func (e *aggExpr) feed(f *frame, acc function.Accumulator) error {
	base := len(f.stack)
	defer func() { f.stack = f.stack[:base] }()

	for _, a := range e.args {
		v, err := a.eval(f)
		if err == nil {
			err = f.Meter().Check(v.Size())
		}
		if err != nil {
			return err
		}
		f.stack = append(f.stack, v)
	}

	if s, ok := acc.(*sortedAcc); ok {
		for i := range e.orderBy {
			v, err := e.orderBy[i].e.eval(f)
			if err != nil {
				return err
			}
			f.stack = append(f.stack, v)
		}

		row, err := keep(s.share, f.stack[base:])
		s.rows = append(s.rows, row)
		return err
	}

	return acc.Add(f.stack[base:])
}

// sortedAcc collects the arguments of an aggregate that has DISTINCT or ORDER BY, and gives them
// to the aggregate in order at the end.
type sortedAcc struct {
	share *budget.Share
	in    function.Accumulator
	agg   *aggExpr
	f     *frame
	rows  [][]value
}

func (s *sortedAcc) Add([]value) error { return nil }

func (s *sortedAcc) Result() (value, error) {
	n := len(s.agg.args)
	keys := slices.Clone(s.agg.orderBy)
	at := make([]int, len(keys))
	for i := range keys {
		at[i] = n + i
	}

	if s.agg.distinct { // Sort by all arguments, after the ORDER BY keys.
		for i, a := range s.agg.args {
			keys = append(keys, sortKey{typ: a.typ()})
			at = append(at, i)
		}
	}

	compare := func(a, b []value) int {
		for i := range keys {
			if c := keys[i].compareMetered(s.f.Meter(), a[at[i]], b[at[i]]); c != 0 {
				return c
			}
		}
		return 0
	}

	if err := sortKept(s.f.execution, s.rows, compare); err != nil {
		return value{}, err
	}

	for i, row := range s.rows {
		if s.agg.distinct && i > 0 && compare(s.rows[i-1], row) == 0 {
			continue
		}
		if err := s.f.tick(); err != nil {
			return value{}, err
		}
		if err := s.in.Add(row[:n]); err != nil {
			return value{}, err
		}
	}

	return s.in.Result()
}
