package query

import "strings"

// SequenceCalls reports how a query that changes no rows may use sequences, as far as its plan shows. The first result
// lists the calls of nextval whose argument is a constant or a parameter. The second result is true if the query calls
// another function that changes a sequence, such as setval. User-defined functions are not examined.
//
// The method walks the whole plan. It is safe for concurrent use only if the plan consists of nextval calls.
func (p *Plan) SequenceCalls() (nextvals []Nextval, others bool) {
	switch {
	case p.nextvals != nil:
		return p.nextvals, false
	case p.series != nil:
		return []Nextval{{Sequence: p.series.Sequence, Param: -1}}, false
	case p.root == nil || p.Changes():
		return nil, false
	}

	var visitor func(int) func(*expr)
	visit := func(e expr) bool {
		switch n := e.(type) {
		case *sublinkExpr:
			n.q.walkAll(0, visitor)
		case *callExpr:
			if call, ok := nextvalOf(n); ok {
				nextvals = append(nextvals, call)
			}
			others = others || changesSequence(n.Fn.Source)
		}

		return false
	}

	visitor = func(int) func(*expr) { return func(e *expr) { anyExpr(*e, visit) } }
	p.root.walkAll(0, visitor)
	return nextvals, others
}

// changesSequence reports whether the built-in function with the given source changes a sequence. The result is false
// for nextval without a key.
func changesSequence(source string) bool {
	switch source {
	case "setval_oid", "setval3_oid", "seqd.advance", "seqd.nextval_range":
		return true
	}
	return strings.HasPrefix(source, "seqd_keys.nextval")
}
