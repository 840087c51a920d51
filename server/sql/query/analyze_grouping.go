package query

import (
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/function"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// grouping holds the GROUP BY keys, the HAVING condition and the aggregates of one query level.
type grouping struct {
	keys []expr
	// targets has the index in the target list of each GROUP BY key. Two targets with equal expressions are separate
	// keys.
	targets []int
	// sets are the grouping sets, as indexes in keys. A plain GROUP BY list has one set, which contains all keys.
	sets   [][]int
	having expr
	aggs   []*aggExpr
	// determined is the number of keys, at the end of the list, that are columns of a table whose primary key is
	// grouped by. They have one value in each group, so they are never compared.
	determined int
}

// aggregateCall builds an aggregate call. The aggregate belongs to this query level, unless its arguments refer only to
// columns of enclosing levels.
func (s *scope) aggregateCall(
	c *parser.FuncCall, fn *builtin.Function, args []expr, filter expr, result pgtypes.OID,
) (expr, error) {
	impl := function.FindAggregate(fn)
	if impl == nil && !c.WithinGroup {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "aggregate function %s is not supported", fn.Name).
			At(int(c.Pos))
	}

	if c.Distinct { // DISTINCT compares the arguments, so a literal passed as "any" needs a type.
		if err := s.resolveUnknowns(args); err != nil {
			return nil, err
		}
	}

	agg := &aggExpr{
		info:     typed(result, c.Pos),
		fn:       fn,
		slot:     len(s.aggs),
		args:     args,
		star:     c.Star,
		distinct: c.Distinct,
		filter:   filter,
		impl:     impl,
	}
	agg.call = function.Call{Fn: fn, Result: result, Args: typesOf(args)}
	order := s.aggregateOrder
	if c.WithinGroup {
		order = s.orderedSetCall
	}
	if err := order(c, agg); err != nil {
		return nil, err
	}

	var parts []expr
	visitChildren(agg, func(e *expr) { parts = append(parts, *e) })
	if level := innermost(parts[len(agg.direct):]); level > 0 {
		return s.outerAggregate(c, level, agg)
	}

	s.aggs = append(s.aggs, agg)
	return agg, s.mayAggregate(aggregateFunctions, c.Pos)
}

// aggregateOrder analyzes ORDER BY and DISTINCT in the arguments of an aggregate.
func (s *scope) aggregateOrder(c *parser.FuncCall, agg *aggExpr) error {
	for _, sb := range c.OrderBy {
		e, err := s.inClause(kindAggregate).key(sb.Expr)
		if err != nil {
			return err
		}

		if i := slices.IndexFunc(agg.args, func(arg expr) bool { return writtenAs(arg, e) }); i >= 0 {
			e = agg.args[i]
		} else if c.Distinct {
			return sqlstate.New(sqlstate.InvalidColumnReference,
				"in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list").At(int(e.pos()))
		}

		k, err := s.sortKey(sb, e)
		if err != nil {
			return err
		}

		agg.orderBy = append(agg.orderBy, k)
	}

	for _, arg := range agg.args {
		if err := needEquality(arg.typ(), arg.pos()); c.Distinct && err != nil {
			return err
		}
	}

	return nil
}

// writtenAs reports whether arg equals e, ignoring an implicit cast around arg.
func writtenAs(arg, e expr) bool {
	inner, implicit := castOf(arg)
	return sameExpr(arg, e) || (implicit && sameExpr(inner, e))
}

// grouper is a grouping together with the state that is needed while its query is analyzed.
type grouper struct {
	*grouping
	s    *scope
	from source
}

// grouping rewrites the targets and HAVING to read from the groups (parseCheckAggregates). A column that is neither
// grouped nor aggregated causes the error 42803 (grouping_error).
func (s *scope) grouping(q *query, groups *grouping, having expr, named []*windowSpec) (err error) {
	g := &grouper{grouping: groups, s: s, from: q.from}
	q.group = groups
	g.having = having
	g.aggs = s.aggs
	for key, i := range g.targets {
		q.targets[i] = g.read(key, q.targets[i].pos())
	}

	rewrite := func(e *expr) {
		if err == nil && *e != nil {
			err = g.rewrite(e)
		}
	}

	visitAll(q.targets, rewrite)
	for _, w := range named {
		w.exprs(rewrite)
	}

	rewrite(&g.having)
	if err != nil {
		return err
	}

	for _, e := range s.groupings {
		if err := g.bindGrouping(e); err != nil {
			return err
		}
	}

	if len(g.aggs) > 0 && lastRound(q.from) != nil {
		return sqlstate.New(sqlstate.InvalidRecursion,
			"aggregate functions are not allowed in a recursive query's recursive term").At(int(g.aggs[0].at))
	}

	return nil
}

// read returns an expression that reads a key of the current group.
func (g *grouping) read(key int, at parser.Pos) expr {
	k := g.keys[key]
	return &groupExpr{t: k.typ(), mod: k.typmod(), at: at, slot: key, orig: k}
}

// rewrite replaces each subexpression of e that equals a grouping expression with a reference to that key.
func (g *grouper) rewrite(e *expr) error {
	switch n := (*e).(type) {
	case *aggExpr:
		return g.checkDirect(n)
	case *constExpr, *groupExpr:
		return nil
	case *groupingExpr:
		if n.level > 0 {
			return nil
		}
		return g.bindGrouping(n)
	}

	for i, k := range g.keys {
		if same, err := g.s.a.same(k, *e); err != nil {
			return err
		} else if same {
			*e = g.read(i, (*e).pos())
			return nil
		}
	}

	if c, ok := (*e).(*columnExpr); ok && c.level == 0 {
		if merged := mergedColumn(g.from, c.slot); merged != nil {
			*e = copyExpr(merged, func(expr) expr { return nil })
			return g.rewrite(e)
		}

		c = g.s.origin(c)
		if g.determines(c) {
			// The column has a single value within each group, so it can be added as a key.
			g.keys = append(g.keys, c)
			g.determined++
			if err := g.s.a.grow(setKeySize * len(g.sets)); err != nil {
				return err
			}

			for i := range g.sets {
				g.sets[i] = append(g.sets[i], len(g.keys)-1)
			}

			return g.rewrite(e)
		}

		return sqlstate.Errorf(sqlstate.GroupingError,
			`column "%s" must appear in the GROUP BY clause or be used in an aggregate function`, c.fullName()).
			At(int(c.at))
	}

	var err error
	if sub, ok := (*e).(*sublinkExpr); ok && sub.correlated {
		err = g.rewriteSubquery(sub)
	}

	visitChildren(*e, func(c *expr) {
		if err == nil {
			err = g.rewrite(c)
		}
	})

	return err
}

// determines reports whether every grouping set contains the primary key of a column's table
// (check_functional_grouping). It returns false for a column of a subquery, because the key need not be unique among
// the subquery's rows.
func (g *grouper) determines(c *columnExpr) bool {
	if c.rel == nil || c.rel.there != nil || c.tableOID == 0 || c.attnum <= 0 {
		return false
	}

	key := primaryKey(g.s.a.s, c.tableOID)
	for _, n := range key {
		at := slices.IndexFunc(g.keys, func(k expr) bool {
			other, ok := k.(*columnExpr)
			return ok && other.level == 0 && g.s.origin(other).rel == c.rel && other.attnum == n
		})
		if slices.ContainsFunc(g.sets, func(set []int) bool { return !slices.Contains(set, at) }) {
			return false
		}
	}

	return len(key) > 0
}

func (c *columnExpr) fullName() string {
	if c.rel != nil && c.rel.name != "" {
		return c.rel.name + "." + c.name
	}
	return c.name
}

// rewriteSubquery checks that a correlated subquery reads only grouped columns of this query. The subquery runs with
// the group's first row in the frame, which is correct because a grouped column has the same value in all rows of the
// group.
func (g *grouper) rewriteSubquery(n *sublinkExpr) (err error) {
	n.q.references(1, func(e expr, level int) {
		c, ok := e.(*columnExpr)
		if !ok || level != 0 || err != nil {
			return
		}

		here := *g.s.origin(c)
		here.level = 0
		read := expr(&here)

		err = g.rewrite(&read)
		if sqlstate.CodeOf(err) == sqlstate.GroupingError {
			err = sqlstate.Errorf(sqlstate.GroupingError, `subquery uses ungrouped column "%s" from outer query`,
				here.fullName()).At(int(c.at))
		}
	})

	return err
}

// primaryKey returns the numbers of the columns of a table's primary key.
func primaryKey(s Session, table uint32) []int16 {
	if t, ok := s.Database().TableByOID(engine.OID(table)); ok {
		for i := range t.Constraints {
			if c := &t.Constraints[i]; c.Kind == engine.ConstraintPrimary && !c.Deferrable {
				return c.Columns
			}
		}
		return nil
	}

	r, ok := builtin.FindRelation("", "pg_constraint")
	if !ok {
		return nil
	}

	kind := r.ColumnAt("contype")
	rel := r.ColumnAt("conrelid")
	key := r.ColumnAt("conkey")
	for _, row := range r.Rows() {
		if row[kind].Text() == "p" && row[rel].OID() == table {
			var columns []int16
			for _, n := range row[key].Array().Elems {
				columns = append(columns, int16(n.Int()))
			}
			return columns
		}
	}

	return nil
}
