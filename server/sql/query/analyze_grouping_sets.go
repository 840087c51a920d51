package query

import (
	"cmp"
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// maxGroupingSets is the maximum number of grouping sets in a query, as in PostgreSQL.
const maxGroupingSets = 4096

// setKeySize is the size in bytes of one key in a grouping set.
const setKeySize = 8

func errTooManySets() error {
	return sqlstate.Errorf(sqlstate.StatementTooComplex, "too many grouping sets present (maximum %d)", maxGroupingSets)
}

// groupBy analyzes GROUP BY, and returns its expressions and grouping sets.
func (s *scope) groupBy(stmt *parser.SelectStmt, t *targetList) (*grouping, error) {
	g := &grouping{sets: [][]int{{}}}
	for _, x := range stmt.GroupBy {
		sets, err := s.groupingSets(g, x, t)
		if err != nil {
			return nil, err
		}

		// The grouping sets of successive items combine as a cross product.
		if len(g.sets)*len(sets) > maxGroupingSets {
			return nil, errTooManySets()
		}

		var product [][]int
		for _, a := range g.sets {
			for i, b := range sets {
				set := a // The last product reuses the memory of a.
				if i < len(sets)-1 {
					set = nil
					b = slices.Concat(a, b)
				}
				if set, err = s.a.addKeys(set, b); err != nil {
					return nil, err
				}
				product = append(product, set)
			}
		}

		g.sets = product
	}

	if stmt.GroupByAll {
		return g, s.a.distinctSets(g)
	}

	return g, nil
}

// keyBits is a bit set of grouping key indexes. Every key is a target, so maxTargets limits their number.
type keyBits [maxTargets/64 + 1]uint64

// add adds a key and reports whether it is new.
func (b *keyBits) add(key int) bool {
	word := &b[key/64]
	bit := uint64(1) << (key % 64)
	isNew := *word&bit == 0
	*word |= bit
	return isNew
}

// addKeys appends the keys that set does not contain yet.
func (a *analyzer) addKeys(set, keys []int) ([]int, error) {
	var have keyBits
	for _, k := range set {
		have.add(k)
	}

	before := len(set)
	for _, k := range keys {
		if have.add(k) {
			set = append(set, k)
		}
	}

	return set, a.grow(setKeySize * (len(set) - before))
}

// distinctSets removes duplicate sets (GROUP BY DISTINCT).
func (a *analyzer) distinctSets(g *grouping) (err error) {
	seen := map[keyBits]bool{}
	g.sets = slices.DeleteFunc(g.sets, func(set []int) bool {
		var keys keyBits
		for _, k := range set {
			keys.add(k)
		}
		err = cmp.Or(err, a.grow(0))
		duplicate := seen[keys]
		seen[keys] = true
		return duplicate
	})

	return err
}

// groupingSets returns the sets that one item of GROUP BY stands for.
func (s *scope) groupingSets(g *grouping, x parser.Expr, t *targetList) ([][]int, error) {
	set, ok := x.(*parser.GroupingSet)
	if !ok {
		k, err := s.groupingKeys(g, x, t)
		return [][]int{k}, err
	}

	switch set.Kind {
	case "EMPTY":
		return [][]int{{}}, nil

	case "SETS":
		var out [][]int
		for _, item := range set.Items {
			sets, err := s.groupingSets(g, item, t)
			if err != nil {
				return nil, err
			}
			out = append(out, sets...)
			if len(out) > maxGroupingSets {
				return nil, errTooManySets()
			}
		}

		return out, nil
	}

	var parts [][]int
	for _, item := range set.Items {
		k, err := s.groupingKeys(g, item, t)
		if err != nil {
			return nil, err
		}
		parts = append(parts, k)
	}

	if set.Kind == "CUBE" {
		if len(parts) > 12 {
			return nil, sqlstate.New(sqlstate.TooManyColumns, "CUBE is limited to 12 elements").At(int(set.Pos))
		}
		return s.a.cube(parts)
	}

	return s.a.rollup(parts)
}

// rollup returns every prefix of parts, longest first.
func (a *analyzer) rollup(parts [][]int) (out [][]int, err error) {
	if len(parts) >= maxGroupingSets {
		return nil, errTooManySets()
	}

	var all []int
	out = append(out, all)
	for _, p := range parts {
		if all, err = a.addKeys(all, p); err != nil {
			return nil, err
		}
		out = append(out, slices.Clip(all))
	}

	slices.Reverse(out)
	return out, nil
}

// cube returns every subset of parts, starting with the full set.
func (a *analyzer) cube(parts [][]int) (out [][]int, err error) {
	for bits := 1<<len(parts) - 1; bits >= 0; bits-- {
		var all []int
		for i, p := range parts {
			if bits&(1<<(len(parts)-1-i)) == 0 {
				continue
			}
			if all, err = a.addKeys(all, p); err != nil {
				return nil, err
			}
		}

		out = append(out, all)
	}

	return out, nil
}

// groupingKeys adds the expressions of a GROUP BY item to the keys, and returns their indexes. The item may be a list
// in parentheses.
func (s *scope) groupingKeys(g *grouping, x parser.Expr, t *targetList) ([]int, error) {
	if row, ok := x.(*parser.RowExpr); ok && !row.Explicit {
		var out []int
		for _, item := range row.Args {
			k, err := s.groupingKeys(g, item, t)
			if err != nil {
				return nil, err
			}
			if out, err = s.a.addKeys(out, k); err != nil {
				return nil, err
			}
		}

		return out, nil
	}

	i, err := s.findTarget(x, t, kindGroupBy, false)
	if err != nil {
		return nil, err
	}

	e := t.items[i].e
	if err := noAggregates(e, "GROUP BY"); err != nil {
		return nil, err
	}
	if hasWindow(e) {
		return nil, sqlstate.New(sqlstate.WindowingError, "window functions are not allowed in GROUP BY").
			At(int(e.pos()))
	}
	if err := needEquality(e.typ(), x.Location()); err != nil {
		return nil, err
	}
	if k := slices.Index(g.targets, i); k >= 0 {
		return []int{k}, nil
	}

	g.keys = append(g.keys, e)
	g.targets = append(g.targets, i)
	return []int{len(g.keys) - 1}, nil
}

// groupingExpr is a GROUPING(…) call. Its result has one bit per argument, which is set if the row's grouping set omits
// that argument.
type groupingExpr struct {
	info
	level int // Number of levels out to the query whose groups it refers to.
	args  []expr
	g     *grouping
	keys  []int
}

func (e *groupingExpr) eval(f *frame) (value, error) {
	set := e.g.sets[f.up(e.level).groups[len(e.g.keys)].Int()]
	bits := int64(0)
	for _, k := range e.keys {
		bits <<= 1
		if !slices.Contains(set, k) {
			bits |= 1
		}
	}

	return pgtypes.NewInt(bits), nil
}

// groupingMax is the maximum number of arguments of GROUPING, whose result must fit in an integer.
const groupingMax = 31

// groupingCall analyzes GROUPING(…). Like an aggregate, the call belongs to the innermost query whose columns it refers
// to.
func (s *scope) groupingCall(n *parser.FuncCall) (expr, error) {
	if len(n.Args) > groupingMax {
		return nil, sqlstate.Errorf(sqlstate.TooManyArguments, "GROUPING must have fewer than %d arguments",
			groupingMax+1).At(int(n.Pos))
	}

	args, err := s.exprs(n.Args)
	if err != nil {
		return nil, err
	}

	e := &groupingExpr{info: typed(pgtypes.Int4, n.Pos), args: args, level: innermost(args)}
	of := s.out(e.level)
	if err := of.mayAggregate(groupingOperations, n.Pos); err != nil {
		return nil, err
	}

	of.groupings = append(of.groupings, e)
	s.refer(e.level)
	return e, nil
}

// bindGrouping matches each argument of a GROUPING call with a grouping expression. The call may be in a subquery.
func (g *grouping) bindGrouping(e *groupingExpr) error {
	if e.g != nil {
		return nil
	}

	for _, a := range e.args {
		at := slices.IndexFunc(g.keys, func(key expr) bool { return (&sameness{deeper: e.level}).same(key, a) })
		if at < 0 {
			return sqlstate.New(sqlstate.GroupingError,
				"arguments to GROUPING must be grouping expressions of the associated query level").At(int(a.pos()))
		}
		e.keys = append(e.keys, at)
	}

	e.g = g
	return nil
}
