package query

import (
	"cmp"
	"slices"

	"seqd/server/sql/parser"
)

// PostgreSQL computes the new values of a row in the order of the table's columns, not in the order in which the
// statement names them. The order matters if the expressions call nextval or currval.

// inColumnOrder sorts the assignments of a SET clause into the order of evaluation (rewriteTargetListIU). A correlated
// subquery that assigns several columns runs first. An uncorrelated one runs when its first column needs it.
func (m *modification) inColumnOrder(set []assignment) []assignment {
	ranks := make(map[int]int, len(set)) // By target.
	for _, a := range set {
		ranks[a.target] = 2*a.column + 1
		if a.column != inCell {
			continue
		}
		if sub, ok := m.q.targets[a.target].(*sublinkExpr); !ok || sub.correlated {
			continue
		}

		first := maxTargets
		for _, reader := range set {
			if reader.column != inCell &&
				anyExpr(m.q.targets[reader.target], func(e expr) bool { return e == expr(a.old) }) {
				first = min(first, reader.column)
			}
		}

		ranks[a.target] = 2 * first
	}

	slices.SortFunc(set, func(a, b assignment) int {
		return cmp.Or(cmp.Compare(ranks[a.target], ranks[b.target]), cmp.Compare(a.target, b.target))
	})

	return set
}

// selectOfValues converts a single-row VALUES to a SELECT, which can contain set-returning functions. It also returns
// the target columns, omitting those whose value is DEFAULT.
func selectOfValues(columns []insertColumn, src *parser.SelectStmt) (named []insertColumn, sel *parser.SelectStmt) {
	var order []int
	for i, x := range src.Values[0] {
		if _, ok := x.(*parser.SetToDefault); !ok {
			order = append(order, i)
		}
	}

	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(columns[a].at, columns[b].at) })
	sel = &parser.SelectStmt{Pos: src.Pos}
	for _, i := range order {
		named = append(named, columns[i])
		sel.Targets = append(sel.Targets, parser.ResTarget{Expr: src.Values[0][i]})
	}

	return named, sel
}
