package query

import (
	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// NextvalSeries is a plan of the form SELECT nextval('s') FROM generate_series(a, b). The result depends only on
// the number of rows in the series, so all values can be allocated at once.
type NextvalSeries struct {
	Sequence engine.OID
	bounds   []expr // Arguments of generate_series; each is a constant or a parameter.
}

// NextvalSeries returns the plan as a NextvalSeries, or nil if it has any other form.
func (p *Plan) NextvalSeries() *NextvalSeries { return p.series }

func nextvalSeriesOf(q *query) *NextvalSeries {
	from, ok := q.from.(*functionSource)
	if !ok || len(from.funcs) != 1 || from.ordinality || len(q.targets) != 1 || !q.plain() {
		return nil
	}

	next, ok := nextvalOf(q.targets[0])
	call := from.funcs[0].call
	if !ok || next.Param >= 0 || call == nil {
		return nil
	}

	s := &NextvalSeries{Sequence: next.Sequence, bounds: call.args}
	if !isSeries(call) {
		return nil
	}

	for _, e := range call.args {
		switch e.(type) {
		case *constExpr, *paramExpr:
		default:
			return nil
		}
	}

	return s
}

// isSeries reports whether a call is generate_series of integers.
func isSeries(call *callExpr) bool {
	if call == nil {
		return false
	}

	switch call.Fn.Source {
	case "generate_series_int4", "generate_series_step_int4", "generate_series_int8", "generate_series_step_int8":
		return true
	}

	return false
}

// Count returns the number of rows in the series. ok is false if generate_series rejects its arguments; running the
// plan then reports the error.
func (n *NextvalSeries) Count(args []pgtypes.Value) (count uint64, ok bool) {
	bounds := [3]int64{2: 1}
	for i, e := range n.bounds {
		var v value
		switch e := e.(type) {
		case *constExpr:
			v = e.v
		case *paramExpr:
			v = args[e.n]
		}

		if v.IsNull() {
			return 0, true
		}

		bounds[i] = v.Int()
	}

	from := bounds[0]
	to := bounds[1]
	step := bounds[2]
	switch {
	case step == 0:
		return 0, false
	case step > 0 && from > to, step < 0 && from < to:
		return 0, true
	case step > 0:
		count = (uint64(to)-uint64(from))/uint64(step) + 1
	default:
		count = (uint64(from)-uint64(to))/-uint64(step) + 1
	}

	return count, count != 0 // The count overflows to 0 for 2^64 rows.
}
