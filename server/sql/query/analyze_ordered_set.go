package query

import (
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/builtin"
	"seqd/server/sql/function"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// orderedSets lists the aggregates that take WITHIN GROUP. A hypothetical-set aggregate computes the rank that a given
// row would have among the rows of the group.
var orderedSets = map[string]struct {
	hypothetical bool
	result       function.OrderedSet
}{
	"percentile_cont": {result: function.PercentileCont},
	"percentile_disc": {result: function.PercentileDisc},
	"mode":            {result: function.Mode},
	"rank":            {hypothetical: true},
	"dense_rank":      {hypothetical: true},
	"percent_rank":    {hypothetical: true},
	"cume_dist":       {hypothetical: true},
}

// withinGroup appends the WITHIN GROUP expressions to a call's arguments, because function lookup uses both.
func (s *scope) withinGroup(c *parser.FuncCall, args []expr) ([]expr, error) {
	in := s.inClause(kindAggregate)
	for _, sb := range c.OrderBy {
		e, err := in.expr(sb.Expr)
		if err != nil {
			return nil, err
		}
		args = append(args, e)
	}

	if name := c.Name[len(c.Name)-1]; orderedSets[name].hypothetical && len(args) == 2*len(c.OrderBy) {
		return args, s.matchHypothetical(args)
	}

	return args, nil
}

// matchHypothetical converts each direct argument and its ordering column to their common type
// (unify_hypothetical_args).
func (s *scope) matchHypothetical(args []expr) error {
	n := len(args) / 2
	for i := range n {
		typ, err := commonType([]expr{args[n+i], args[i]}, "WITHIN GROUP")
		if err != nil {
			return err
		}

		for _, at := range []int{i, n + i} {
			if args[at], err = s.a.coerce(args[at], typ, -1, coerceImplicit, 0); err != nil {
				return err
			}
		}
	}

	return nil
}

// checkWithinGroup rejects a call that has WITHIN GROUP if the aggregate does not accept it, or that lacks WITHIN GROUP
// if the aggregate requires it.
func checkWithinGroup(c *parser.FuncCall, fn *builtin.Function, args []expr) error {
	set, ordered := orderedSets[fn.Name]
	at, name := int(c.Pos), strings.Join(c.Name, ".")
	switch {
	case fn.Kind != 'a':
		return nil
	case !ordered && c.WithinGroup:
		return sqlstate.Errorf(sqlstate.WrongObjectType,
			"%s is not an ordered-set aggregate, so it cannot have WITHIN GROUP", name).At(at)
	case ordered && !c.WithinGroup:
		return sqlstate.Errorf(sqlstate.WrongObjectType,
			"WITHIN GROUP is required for ordered-set aggregate %s", name).At(at)
	case ordered && c.Over != nil:
		return sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"OVER is not supported for ordered-set aggregate %s", name).At(at)
	case set.hypothetical && len(args) != 2*len(c.OrderBy):
		return sqlstate.Errorf(sqlstate.UndefinedFunction, "function %s does not exist",
			signature(c.Name, c.ArgNames, typesOf(args))).
			WithHint("To use the hypothetical-set aggregate %s, the number of hypothetical direct arguments (here %d) must match the number of ordering columns (here %d).",
				name, len(args)-len(c.OrderBy), len(c.OrderBy)).At(at)
	}

	return nil
}

// orderedSetCall completes an ordered-set aggregate. It splits agg.args into the direct arguments, which come first,
// and the sort keys.
func (s *scope) orderedSetCall(c *parser.FuncCall, agg *aggExpr) error {
	n := len(agg.args) - len(c.OrderBy)
	agg.direct = agg.args[:n:n]
	agg.args = agg.args[n:]
	for i, sb := range c.OrderBy {
		k, err := s.sortKey(sb, agg.args[i])
		if err != nil {
			return err
		}
		agg.orderBy = append(agg.orderBy, k)
	}

	return nil
}

// checkDirect makes sure that direct arguments have one value in each group.
func (g *grouper) checkDirect(agg *aggExpr) error {
	for _, d := range agg.direct {
		copied := copyExpr(d, func(expr) expr { return nil })
		if err := g.rewrite(&copied); err != nil {
			if e := sqlstate.From(err); e.Code == sqlstate.GroupingError {
				return e.WithDetail("Direct arguments of an ordered-set aggregate must use only grouped columns.")
			}
			return err
		}
	}

	return nil
}

// orderedSetAcc collects the rows of a group, and sorts them at the end.
type orderedSetAcc struct {
	share  *budget.Share
	agg    *aggExpr
	f      *frame
	direct []value // computed with the group's first row
	err    error   // Error from computing direct.
	rows   [][]value
}

func (e *aggExpr) newOrderedSet(f *frame, share *budget.Share) function.Accumulator {
	acc := &orderedSetAcc{share: share, agg: e, f: f}
	for _, d := range e.direct {
		v, err := d.eval(f)
		if err != nil {
			acc.err = err
			break
		}
		acc.direct = append(acc.direct, v)
	}

	return acc
}

// Add stores a row. NULL inputs are ignored, except by hypothetical-set aggregates.
func (s *orderedSetAcc) Add(args []value) error {
	if args[0].IsNull() && !orderedSets[s.agg.fn.Name].hypothetical {
		return nil
	}
	row, err := keep(s.share, args)
	s.rows = append(s.rows, row)
	return err
}

func (s *orderedSetAcc) compare(a, b []value) int {
	for i := range s.agg.orderBy {
		if c := s.agg.orderBy[i].compareMetered(s.f.Meter(), a[i], b[i]); c != 0 {
			return c
		}
	}
	return 0
}

func (s *orderedSetAcc) Result() (value, error) {
	if s.err != nil {
		return value{}, s.err
	}

	set := orderedSets[s.agg.fn.Name]
	if set.hypothetical {
		return s.place()
	}
	if err := sortKept(s.f.execution, s.rows, s.compare); err != nil {
		return value{}, err
	}

	column := make([]value, len(s.rows))
	for i, row := range s.rows {
		column[i] = row[0]
	}

	return set.result(s.f.Meter(), s.agg.args[0].typ(), s.direct, column)
}

// place computes a hypothetical-set aggregate from the position that the direct arguments would have among the sorted
// rows.
func (s *orderedSetAcc) place() (value, error) {
	var before [][]value
	peers := 0
	for _, row := range s.rows {
		if err := s.f.tick(); err != nil {
			return value{}, err
		}

		switch c := s.compare(row, s.direct); {
		case c < 0:
			before = append(before, row)
		case c == 0:
			peers++
		}
	}

	n := float64(len(s.rows))
	switch s.agg.fn.Name {
	case "percent_rank":
		if n == 0 {
			return pgtypes.NewFloat(0), nil
		}
		return pgtypes.NewFloat(float64(len(before)) / n), nil

	case "cume_dist":
		return pgtypes.NewFloat(float64(len(before)+peers+1) / (n + 1)), nil

	case "dense_rank":
		if err := sortKept(s.f.execution, before, s.compare); err != nil {
			return value{}, err
		}

		different := 0
		for i, row := range before {
			if i == 0 || s.compare(before[i-1], row) != 0 {
				different++
			}
		}

		return pgtypes.NewInt(int64(different + 1)), nil
	}

	return pgtypes.NewInt(int64(len(before) + 1)), nil
}
