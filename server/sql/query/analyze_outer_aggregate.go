package query

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// outerAggExpr reads an aggregate of an enclosing query. An aggregate belongs to the innermost query whose columns it
// refers to, regardless of where it is written.
type outerAggExpr struct {
	info
	level int
	agg   expr
}

func (e *outerAggExpr) eval(f *frame) (value, error) { return e.agg.eval(f.up(e.level)) }

// outerAggregate analyzes an aggregate call again, in the enclosing query that it belongs to.
func (s *scope) outerAggregate(c *parser.FuncCall, level int, here *aggExpr) (expr, error) {
	if e := firstReference(here, func(e expr, l int) bool { return l == level && !isColumn(e) }); e != nil {
		return nil, s.inClause(kindAggregate).mayAggregate(aggregateFunctions, e.pos())
	}

	for _, d := range here.direct {
		if e := firstReference(d, func(_ expr, l int) bool { return l < level }); e != nil {
			return nil, sqlstate.New(sqlstate.GroupingError,
				"outer-level aggregate cannot contain a lower-level variable in its direct arguments").At(int(e.pos()))
		}
	}

	if err := s.noInnerItems(c, level); err != nil {
		return nil, err
	}

	agg, err := s.out(level).call(c)
	if err != nil {
		return nil, err
	}

	return &outerAggExpr{info: typed(agg.typ(), c.Pos), level: level, agg: agg}, nil
}

// noInnerItems rejects an aggregate that reads a WITH item that is not visible in the query that the aggregate belongs
// to.
func (s *scope) noInnerItems(c *parser.FuncCall, level int) (err error) {
	mentionSearch{found: func(m mention) {
		for n := range level {
			if slices.ContainsFunc(s.out(n).ctes, func(item *cte) bool { return item.name == m.Name }) {
				err = sqlstate.New(sqlstate.FeatureNotSupported, "outer-level aggregate cannot use a nested CTE").
					WithDetail(`CTE "%s" is below the aggregate's semantic level.`, m.Name).At(int(c.Pos))
			}
		}
	}}.node(c)

	return err
}

// out returns the scope n query levels out, for the clause that contains this query.
func (s *scope) out(n int) *scope {
	for range n {
		s = &scope{level: s.parent, a: s.a, kind: s.parent.clause}
	}
	return s
}

// Error messages use these names for aggregates and GROUPING.
const (
	aggregateFunctions = "aggregate functions"
	groupingOperations = "grouping operations"
)

// mayAggregate rejects an aggregate or GROUPING in a clause that has no access to groups.
func (s *scope) mayAggregate(what string, at parser.Pos) error {
	kind := s.kind
	if kind == kindWindowArgs {
		kind = s.outerKind
	}

	switch kind {
	case kindTarget, kindHaving, kindOrderBy, kindDistinctOn, kindWindow:
		return nil
	case kindAggregate:
		return sqlstate.New(sqlstate.GroupingError, "aggregate function calls cannot be nested").At(int(at))
	case kindFromSubselect:
		return misplaced(what, "FROM clause of their own query level", at)
	}

	return misplaced(what, kind.clause(), at)
}

func misplaced(what, clause string, at parser.Pos) error {
	return sqlstate.Errorf(sqlstate.GroupingError, "%s are not allowed in %s", what, clause).At(int(at))
}

// noAggregates rejects an expression that contains an aggregate or GROUPING of its own query level.
func noAggregates(e expr, clause string) error {
	if found := firstReference(e, func(e expr, level int) bool { return level == 0 && !isColumn(e) }); found != nil {
		return misplaced(aggregateFunctions, clause, found.pos())
	}
	return nil
}

// noVariables rejects an expression that refers to a column of its own query level.
func noVariables(e expr, clause string) error {
	if found := firstReference(e, func(e expr, level int) bool { return level == 0 && isColumn(e) }); found != nil {
		return sqlstate.Errorf(sqlstate.InvalidColumnReference, "argument of %s must not contain variables", clause).
			At(int(found.pos()))
	}
	return nil
}

func isColumn(e expr) bool {
	_, ok := e.(*columnExpr)
	return ok
}

// innermost returns the level of the nearest query that the expressions refer to, or 0 if they refer to none.
func innermost(list []expr) int {
	low := -1
	for _, e := range list {
		references(e, 0, func(_ expr, level int) {
			if low < 0 || level < low {
				low = level
			}
		})
	}

	return max(low, 0)
}

// firstReference returns the first reference in e for which wanted returns true, or nil.
func firstReference(e expr, wanted func(e expr, level int) bool) (found expr) {
	references(e, 0, func(e expr, level int) {
		if found == nil && wanted(e, level) {
			found = e
		}
	})
	return found
}

// references visits the columns, aggregates and GROUPING calls in an expression and its subqueries that belong to the
// query depth levels out, or to a query that encloses it. The level passed to visit is relative to that query.
func references(e expr, depth int, visit func(e expr, level int)) {
	level := -1
	switch n := e.(type) {
	case *columnExpr:
		level = n.level
	case *aggExpr:
		if depth > 0 { // The aggregate's own query visits its arguments.
			return
		}
		level = 0
	case *outerAggExpr:
		level = n.level
	case *groupingExpr:
		level = n.level
	case *sublinkExpr:
		n.q.references(depth+1, visit)
	}

	if level >= depth {
		visit(e, level-depth)
	}

	visitChildren(e, func(c *expr) { references(*c, depth, visit) })
}

func (q *query) references(depth int, visit func(e expr, level int)) {
	q.walkAll(depth, func(depth int) func(*expr) { return func(e *expr) { references(*e, depth, visit) } })
}

// walkAll visits every expression of a query and of its nested queries. depth is the number of levels from q out to the
// query of interest, and increases by one for each nested query.
func (q *query) walkAll(depth int, visit func(depth int) func(*expr)) {
	q.exprs(visit(depth))
	if q.from != nil {
		q.from.walk(visit(depth), func(sub *query) { sub.walkAll(depth+1, visit) })
	}

	for _, side := range []*query{q.left, q.right} {
		if side != nil {
			side.walkAll(depth+1, visit)
		}
	}

	for _, c := range q.ctes {
		c.q.walkAll(depth+1, visit)
	}
}
