package query

import (
	"slices"

	"seqd/server/sql/parser"
)

// pushDown moves conditions on a subquery's columns into the subquery. It returns the conditions that cannot move.
func (p *planner) pushDown(src *subquerySource, conds []expr) []expr {
	var moved []expr
	arms := src.q.arms()
	conds = slices.DeleteFunc(conds, func(c expr) bool {
		p.checkpoint()
		if p.copied > copiesMax {
			return false
		}

		inner := src.inner(c)
		if inner == nil {
			return false
		}

		p.copy(arms * (nodeCount(c) + src.growth(c)))
		moved = append(moved, inner)
		src.pushed = append(src.pushed, c)
		return true
	})

	p.addConditions(src.q, moved)
	return conds
}

// arms returns the number of queries that a set operation consists of, including itself. It is 1 for other queries.
func (q *query) arms() int {
	if q.op == parser.SetOpNone {
		return 1
	}
	return 1 + q.left.arms() + q.right.arms()
}

// nodeCount returns the number of nodes in an expression, without those of its subqueries.
func nodeCount(e expr) (n int) {
	anyExpr(e, func(expr) bool {
		n++
		return false
	})
	return n
}

// inner rewrites a condition for use inside the subquery. It returns nil if the condition cannot be pushed down.
func (src *subquerySource) inner(c expr) expr {
	there := func(e expr) bool {
		n, ok := e.(*columnExpr)
		return ok && n.level == 0 && n.slot == int(src.there)-1
	}
	if !src.q.takesConditions() || anyExpr(c, there) || nodeCount(c)*src.q.arms() > copiesMax ||
		src.growth(c) > growthMax {
		return nil
	}

	return translate(c, src.q.movable, func(n *columnExpr) (int, bool) {
		i := n.slot - src.slot
		return i, n.level == 0 && i >= 0 && i < len(src.q.cols)
	})
}

// growthMax is the number of nodes by which a condition may grow when it moves into a subquery. Without a limit, its
// size could double at each nesting level.
const growthMax = 1000

// growth returns the number of nodes that a condition gains in the subquery. It stops counting above growthMax.
func (src *subquerySource) growth(c expr) (more int) {
	anyExpr(c, func(e expr) bool {
		if n, ok := e.(*columnExpr); ok && n.level == 0 && n.slot >= src.slot && n.slot < src.slot+len(src.q.cols) {
			more += src.q.nodesOf(n.slot-src.slot) - 1
		}
		return more > growthMax
	})

	return more
}

// nodesOf returns the number of nodes in the largest expression that computes a column.
func (q *query) nodesOf(column int) int {
	if q.op != parser.SetOpNone {
		return max(q.left.nodesOf(column), q.right.nodesOf(column))
	}
	if e := q.movable(column); e != nil {
		return nodeCount(e)
	}

	return 0
}

// translate copies a condition for use in a query one level further in. Each reference that the function column
// identifies as a result column of that query is replaced with the column's expression, from targetOf.
func translate(c expr, targetOf func(column int) expr, column func(*columnExpr) (int, bool)) expr {
	ok := true
	any := false
	out := copyExpr(c, func(e expr) expr {
		switch n := e.(type) {
		case *columnExpr:
			i, mine := column(n)
			if !mine {
				further := *n
				further.level++
				return &further
			}

			any = true
			target := targetOf(i)
			if target == nil {
				ok = false
				return e
			}

			return target

		case *sublinkExpr, *aggExpr, *outerAggExpr, *groupExpr, *groupingExpr, *srfExpr, *windowExpr:
			ok = false
		}

		return nil
	})

	if !ok || !any {
		return nil
	}

	return out
}

// takesConditions reports whether a condition on the query's result can be checked on its input rows instead.
func (q *query) takesConditions() bool {
	switch {
	case q.limit != nil || q.offset != nil || (len(q.srfs) > 0 && (q.volatile || q.group != nil)) ||
		len(q.windows) > 0 || len(q.on) > 0 || q.values != nil || q.recursive != nil:
		return false
	case q.group != nil && (len(q.group.sets) != 1 || len(q.group.sets[0]) == 0):
		return false // A result row can come from no input row, or from rows with different keys.
	case q.op != parser.SetOpNone:
		return q.left.takesConditions() && q.right.takesConditions()
	}

	return true
}

// movable returns a copy of a target for use in a pushed-down condition. It returns nil if the target is volatile, or
// is not a plain expression over the input row, such as an aggregate or a subquery.
func (q *query) movable(i int) expr {
	if q.convert != nil && q.convert[i] != nil {
		return nil
	}

	if q.op != parser.SetOpNone {
		if q.left.movable(i) == nil || q.right.movable(i) == nil {
			return nil
		}
		return q.targets[i]
	}

	if isVolatile(q.targets[i]) || (q.late != nil && q.late[i]) {
		return nil
	}

	ok := true
	out := copyExpr(q.targets[i], func(e expr) expr {
		switch n := e.(type) {
		case *groupExpr:
			return copyExpr(n.orig, func(expr) expr { return nil })
		case *sublinkExpr, *aggExpr, *groupingExpr, *srfExpr, *windowExpr:
			ok = false
		}
		return nil
	})

	if !ok {
		return nil
	}

	return out
}

// addConditions adds conditions over the query's own row. inner must have accepted them.
func (p *planner) addConditions(q *query, conds []expr) {
	if len(conds) == 0 {
		return
	}
	if q.op == parser.SetOpNone {
		q.where = conjunction(append(conjuncts(q.where), conds...))
		return
	}

	for _, side := range []*query{q.left, q.right} {
		inner := make([]expr, len(conds))
		for i, c := range conds {
			p.step()
			inner[i] = q.forSide(side, c)
		}
		p.addConditions(side, inner)
	}
}

// forSide translates a condition over the row of a set operation into one over the row of one of its sides. inner
// must have accepted the condition.
func (q *query) forSide(side *query, c expr) expr {
	first := q.targets[0].(*columnExpr).slot // The columns of a set operation have consecutive slots.
	targetOf := side.movable
	if side.op != parser.SetOpNone { // movable would check all arms again at every level.
		targetOf = func(i int) expr { return side.targets[i] }
	}
	return translate(c, targetOf, func(n *columnExpr) (int, bool) { return n.slot - first, n.level == 0 })
}
