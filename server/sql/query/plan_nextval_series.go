package query

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// NextvalSeries is a plan that calls nextval once for each row of generate_series, and does nothing between the calls
// that could fail or observe the sequence. The values can therefore be allocated in blocks.
type NextvalSeries struct {
	Result   SeriesResult
	sequence expr   // The argument of nextval, which satisfies namesOneSequence.
	bounds   []expr // The arguments of generate_series, which satisfy isFixed.
}

// SeriesResult says what a NextvalSeries returns.
type SeriesResult byte

const (
	// PlainRows is the result of SELECT nextval('s') FROM generate_series(…). It needs no executor.
	PlainRows SeriesResult = iota
	// CastRows is the result of SELECT nextval('s')::text FROM generate_series(…).
	CastRows
	// OneArray is the result of SELECT array_agg(nextval('s')) FROM generate_series(…), with or without a cast.
	OneArray
)

// NextvalSeries returns the plan as a NextvalSeries, or nil if it has any other form.
func (p *Plan) NextvalSeries() *NextvalSeries { return p.series }

func nextvalSeriesOf(q *query) *NextvalSeries {
	from, ok := q.from.(*functionSource)
	if !ok || len(from.funcs) != 1 || from.ordinality || len(q.targets) != 1 || !q.plainOrGrouped() {
		return nil
	}

	series := from.funcs[0].call
	if !isSeries(series) || slices.ContainsFunc(series.args, func(e expr) bool { return !isFixed(e) }) {
		return nil
	}

	element := q.targets[0]
	if q.group != nil {
		element = aggregatedElement(q)
	}

	call, ok := withoutSafeCasts(element).(*callExpr)
	if !ok || call.Fn.Source != "nextval_oid" || !namesOneSequence(call.args[0]) {
		return nil
	}

	n := &NextvalSeries{Result: PlainRows, sequence: call.args[0], bounds: series.args}
	if q.group != nil {
		n.Result = OneArray
	} else if element != expr(call) {
		n.Result = CastRows
	}

	return n
}

// aggregatedElement returns x if the only target of a grouped query is array_agg(x) over all rows, and otherwise nil.
func aggregatedElement(q *query) expr {
	oneGroup := len(q.group.keys) == 0 && len(q.group.sets) <= 1 && q.group.having == nil
	agg, ok := q.targets[0].(*aggExpr)
	if !oneGroup || !ok || agg.fn.Name != "array_agg" || agg.distinct || agg.filter != nil || agg.orderBy != nil {
		return nil
	}

	return agg.args[0]
}

// withoutSafeCasts removes the outer casts that accept every bigint.
func withoutSafeCasts(e expr) expr {
	switch n := e.(type) {
	case *relabelExpr:
		return withoutSafeCasts(n.arg)
	case *ioCastExpr:
		if t := n.typ(); t == pgtypes.Text || t == pgtypes.Varchar {
			return withoutSafeCasts(n.arg)
		}
	case *callExpr:
		if n.Fn.Source == "int8_numeric" || n.Fn.Source == "i8tod" || n.Fn.Source == "i8tof" {
			return withoutSafeCasts(n.args[0])
		}
	}

	return e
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

// Sequence returns the argument of nextval. ok is false if it is NULL, or is a name that the session's catalog lacks.
// Running the plan then returns NULLs, finds the name in a newer catalog, or reports the error.
func (n *NextvalSeries) Sequence(s Session, args []pgtypes.Value) (oid engine.OID, ok bool) {
	return knownSequence(s, n.sequence, args)
}

// Name returns the argument of nextval if that is a name of type text, and otherwise "".
func (n *NextvalSeries) Name(s Session, args []pgtypes.Value) string {
	name := nameIn(n.sequence)
	if name == nil {
		return ""
	}

	v, _ := fixedValue(s, name, args)
	return v.Text()
}

// Count returns the number of rows in the series. ok is false if an argument cannot be computed, or generate_series
// rejects it. Running the plan then reports the error.
func (n *NextvalSeries) Count(s Session, args []pgtypes.Value) (count uint64, ok bool) {
	bounds := [3]int64{2: 1}
	for i, e := range n.bounds {
		v, ok := fixedValue(s, e, args)
		if !ok || v.IsNull() {
			return 0, ok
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
