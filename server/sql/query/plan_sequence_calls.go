package query

import (
	"strings"

	"seqd/engine"
	"seqd/server/sql/pgtypes"
)

// SequenceCalls reports how a query that changes no rows may use sequences, as far as its plan and its parameters show.
// The first result lists the sequences that it passes to nextval. The second result is true if the query calls another
// function that changes a sequence, such as setval. User-defined functions are not examined. If args is nil, calls that
// depend on a parameter are left out.
//
// The method walks the whole plan. It is safe for concurrent use only if the plan consists of nextval calls.
func (p *Plan) SequenceCalls(s Session, args []pgtypes.Value) (sequences []engine.OID, others bool) {
	add := func(argument expr) {
		if oid, ok := knownSequence(s, argument, args); ok {
			sequences = append(sequences, oid)
		}
	}

	var visitor func(int) func(*expr)
	visit := func(e expr) bool {
		switch n := e.(type) {
		case *sublinkExpr:
			n.q.walkAll(0, visitor)
		case *callExpr:
			if n.Fn.Source == "nextval_oid" && namesOneSequence(n.args[0]) {
				add(n.args[0])
			}
			others = others || changesSequence(n.Fn.Source)
		}

		return false
	}
	visitor = func(int) func(*expr) { return func(e *expr) { anyExpr(*e, visit) } }

	switch {
	case p.nextvals != nil:
		for _, target := range p.root.targets {
			visit(target)
		}
	case p.series != nil:
		add(p.series.sequence)
	case p.root != nil && !p.Changes():
		p.root.walkAll(0, visitor)
	}

	return sequences, others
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
