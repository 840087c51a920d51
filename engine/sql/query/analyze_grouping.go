package query

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sql/builtin"
	"seqd/engine/sql/function"
	"seqd/engine/sql/parser"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

// grouping is GROUP BY, HAVING and the aggregates of one level.
type grouping struct {
	keys []expr
	// targets are those that GROUP BY names, by key. Two that are equal are two keys.
	targets []int
	// sets are the grouping sets as places of keys; one with all keys if GROUP BY
	// is a plain list.
	sets   [][]int
	having expr
	aggs   []*aggExpr
	// determined is the number of keys, at the end of the list, that are columns of a table whose primary key is
	// grouped by. They have one value in each group, so they are never compared.
	determined int
}

// aggregateCall makes an aggregate of this level, or of the level that its
// arguments' columns come from.
func (s *scope) aggregateCall(c *parser.FuncCall, fn *builtin.Function, args []expr, filter expr, result pgtypes.OID) (expr, error) {
	impl := function.FindAggregate(fn)
	if impl == nil && !c.WithinGroup {
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "aggregate function %s is not supported", fn.Name).At(int(c.Pos))
	}
	if c.Distinct { // a literal of an "any" argument must be compared as something
		if err := s.resolveUnknowns(args); err != nil {
			return nil, err
		}
	}
	agg := &aggExpr{info: typed(result, c.Pos), fn: fn, slot: len(s.aggs), args: args, star: c.Star, distinct: c.Distinct, filter: filter, impl: impl}
	agg.call = function.Call{Fn: fn, Result: result, Args: typesOf(args)}
	order := s.aggregateOrder
	if c.WithinGroup {
		order = s.orderedSetCall
	}
	if err := order(c, agg); err != nil {
		return nil, err
	}
	var parts []expr
	agg.children(func(e *expr) { parts = append(parts, *e) })
	if level := innermost(parts[len(agg.direct):]); level > 0 {
		return s.outerAggregate(c, level, agg)
	}
	s.aggs = append(s.aggs, agg)
	return agg, s.mayAggregate(aggregateFunctions, c.Pos)
}

// aggregateOrder analyses ORDER BY and DISTINCT in the arguments of an aggregate.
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

// writtenAs reports whether an argument is e, but for a cast that nobody wrote.
func writtenAs(arg, e expr) bool {
	inner, implicit := castOf(arg)
	return sameExpr(arg, e) || implicit && sameExpr(inner, e)
}

// grouper is a grouping while its query is analysed.
type grouper struct {
	*grouping
	s    *scope
	from source
}

// grouping rewrites targets and HAVING to read the groups (parseCheckAggregates):
// a column that is neither grouped nor aggregated is 42803.
func (s *scope) grouping(q *query, groups *grouping, having expr, named []*windowSpec) (err error) {
	g := &grouper{grouping: groups, s: s, from: q.from}
	q.group, g.having, g.aggs = groups, having, s.aggs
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
	if rewrite(&g.having); err != nil {
		return err
	}
	for _, e := range s.groupings {
		if err := g.bindGrouping(e); err != nil {
			return err
		}
	}
	if len(g.aggs) > 0 && lastRound(q.from) != nil {
		return sqlstate.New(sqlstate.InvalidRecursion, "aggregate functions are not allowed in a recursive query's recursive term").At(int(g.aggs[0].at))
	}
	return nil
}

// read returns what reads a key of the current group.
func (g *grouping) read(key int, at parser.Pos) expr {
	k := g.keys[key]
	return &groupExpr{info: info{t: k.typ(), mod: k.typmod(), at: at}, slot: key, orig: k}
}

// rewrite replaces what equals a grouping expression.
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
		if c = g.s.origin(c); g.determines(c) {
			// A column with one value in every group can be a key itself.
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
			`column "%s" must appear in the GROUP BY clause or be used in an aggregate function`, c.fullName()).At(int(c.at))
	}
	var err error
	if sub, ok := (*e).(*sublinkExpr); ok && sub.correlated {
		err = g.rewriteSubquery(sub)
	}
	(*e).children(func(c *expr) {
		if err == nil {
			err = g.rewrite(c)
		}
	})
	return err
}

// determines reports whether every grouping set holds the primary key of a column's table
// (check_functional_grouping). Of a subquery's rows that key says nothing.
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

// rewriteSubquery lets a correlated subquery read grouped columns: the group's
// first row is in place when it runs, and a grouped column has one value. Any
// other column is refused.
func (g *grouper) rewriteSubquery(n *sublinkExpr) (err error) {
	n.q.references(1, func(e expr, level int) {
		c, ok := e.(*columnExpr)
		if !ok || level != 0 || err != nil {
			return
		}
		here := *g.s.origin(c)
		here.level = 0
		read := expr(&here)
		if err = g.rewrite(&read); sqlstate.CodeOf(err) == sqlstate.GroupingError {
			err = sqlstate.Errorf(sqlstate.GroupingError, `subquery uses ungrouped column "%s" from outer query`, here.fullName()).At(int(c.at))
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
	kind, rel, key := r.ColumnAt("contype"), r.ColumnAt("conrelid"), r.ColumnAt("conkey")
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
