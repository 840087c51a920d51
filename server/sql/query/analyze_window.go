package query

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/builtin"
	"seqd/server/sql/function"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// windowCall is a call of a window function in one query level.
type windowCall struct {
	fn     *builtin.Function
	agg    *aggExpr // an aggregate used as a window function
	args   []expr
	filter expr
	spec   *windowSpec
	slot   int // index of its result
}

// windowSpec is a window definition: the partitioning, the sort order and the frame.
type windowSpec struct {
	partition []expr
	order     []sortKey
	mode      string // ROWS, RANGE, GROUPS
	start     windowBound
	end       windowBound
	exclude   string
}

// windowBound is the start or the end of a window frame. offset is nil for UNBOUNDED and CURRENT ROW.
type windowBound struct {
	unbounded, following bool
	offset               expr
	// inRange is the in_range call that compares a row with the bound. It is set for a RANGE frame with an offset.
	inRange *callExpr
}

// exprs visits a window's expressions.
func (w *windowSpec) exprs(visit func(*expr)) {
	visitAll(w.partition, visit)
	for i := range w.order {
		visit(&w.order[i].e)
	}

	for _, b := range []*windowBound{&w.start, &w.end} {
		if b.offset != nil {
			visit(&b.offset)
		}
	}
}

// sameOrder reports whether two windows have the same PARTITION BY and ORDER BY.
func (w *windowSpec) sameOrder(o *windowSpec) bool {
	if len(w.partition) != len(o.partition) || len(w.order) != len(o.order) {
		return false
	}

	for i := range w.partition {
		if !sameExpr(w.partition[i], o.partition[i]) {
			return false
		}
	}

	for i, k := range w.order {
		if p := o.order[i]; !sameExpr(k.e, p.e) || k.desc != p.desc || k.nullsFirst != p.nullsFirst {
			return false
		}
	}

	return true
}

func hasWindow(e expr) bool {
	return anyExpr(e, func(e expr) bool {
		_, ok := e.(*windowExpr)
		return ok
	})
}

// windowFunction analyzes a call with OVER (transformWindowFuncCall).
func (s *scope) windowFunction(
	c *parser.FuncCall, fn *builtin.Function, args []expr, filter expr, result pgtypes.OID,
) (expr, error) {
	at := int(c.Pos)
	switch s.kind {
	case kindTarget, kindOrderBy, kindDistinctOn:
	case kindAggregate:
		return nil, sqlstate.New(sqlstate.GroupingError,
			"aggregate function calls cannot contain window function calls").At(at)
	case kindWindowArgs:
		return nil, sqlstate.New(sqlstate.WindowingError, "window function calls cannot be nested").At(at)
	default:
		return nil, sqlstate.Errorf(sqlstate.WindowingError, "window functions are not allowed in %s",
			s.kind.clause()).At(at)
	}

	call := &windowCall{fn: fn, args: args, filter: filter, slot: len(s.wins)}
	switch {
	case c.Distinct:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported,
			"DISTINCT is not implemented for window functions").At(at)
	case fn.Kind == 'a' && len(c.OrderBy) > 0:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported,
			"aggregate ORDER BY is not implemented for window functions").At(at)
	case fn.Kind == 'w' && filter != nil:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported,
			"FILTER is not implemented for non-aggregate window functions").At(at)
	case fn.Kind == 'a':
		impl := function.FindAggregate(fn)
		if impl == nil {
			return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "aggregate function %s is not supported",
				fn.Name).At(at)
		}
		call.agg = &aggExpr{
			info: typed(result, c.Pos),
			fn:   fn,
			args: args,
			star: c.Star,
			impl: impl,
			call: function.Call{Fn: fn, Result: result, Args: typesOf(args)},
		}
	case windowFunctions[fn.Source] == nil:
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "window function %s is not supported", fn.Name).At(at)
	}

	var err error
	if call.spec, err = s.windowSpec(c.Over); err != nil {
		return nil, err
	}

	s.wins = append(s.wins, call)
	return &windowExpr{info: typed(result, c.Pos), call: call}, nil
}

// windowSpec analyzes OVER: a name, or a definition that may build on a named one.
func (s *scope) windowSpec(d *parser.WindowDef) (*windowSpec, error) {
	if d.Name == "" {
		return s.defineWindow(d, s.windowDefs)
	}

	i, err := namedWindow(s.windowDefs, d.Name, d.Pos)
	if err != nil {
		return nil, err
	}

	return s.defineWindow(&s.windowDefs[i], s.windowDefs[:i])
}

func namedWindow(list []parser.WindowDef, name string, at parser.Pos) (int, error) {
	if i := slices.IndexFunc(list, func(d parser.WindowDef) bool { return d.Name == name }); i >= 0 {
		return i, nil
	}
	return 0, sqlstate.Errorf(sqlstate.UndefinedObject, `window "%s" does not exist`, name).At(int(at))
}

// windowClause analyzes the WINDOW clause. It reports errors in a window even if no function uses that window.
func (s *scope) windowClause() (named []*windowSpec, err error) {
	for i, d := range s.windowDefs {
		if err := s.a.growBy(i/64, 0); err != nil {
			return nil, err
		}
		if first, _ := namedWindow(s.windowDefs, d.Name, d.Pos); first < i {
			return nil, sqlstate.Errorf(sqlstate.WindowingError, `window "%s" is already defined`, d.Name).
				At(int(d.Pos))
		}

		w, err := s.defineWindow(&d, s.windowDefs[:i])
		if err != nil {
			return nil, err
		}

		named = append(named, w)
	}

	return named, nil
}

// baseWindow returns the window that a definition extends: the named window that it refers to, or the default window.
func (s *scope) baseWindow(d *parser.WindowDef, before []parser.WindowDef) (*windowSpec, error) {
	if err := s.a.grow(nodeSize); err != nil {
		return nil, err
	}
	if d.RefName == "" {
		return &windowSpec{mode: "RANGE", start: windowBound{unbounded: true}}, nil
	}

	i, err := namedWindow(before, d.RefName, d.Pos)
	if err != nil {
		return nil, err
	}

	w, err := s.defineWindow(&before[i], before[:i])
	refuse := func(format string) *sqlstate.Error {
		return sqlstate.Errorf(sqlstate.WindowingError, format, d.RefName).At(int(d.Pos))
	}
	switch {
	case err != nil:
		return nil, err
	case d.PartitionBy != nil:
		return nil, refuse(`cannot override PARTITION BY clause of window "%s"`)
	case d.OrderBy != nil && w.order != nil:
		return nil, refuse(`cannot override ORDER BY clause of window "%s"`)
	case before[i].Frame != nil:
		e := refuse(`cannot copy window "%s" because it has a frame clause`)
		if d.Name == "" && d.OrderBy == nil && d.Frame == nil {
			e = e.WithHint("Omit the parentheses in this OVER clause.")
		}
		return nil, e
	}

	return w, nil
}

// defineWindow analyzes one window definition, which may extend a window in before (transformWindowDefinitions).
func (s *scope) defineWindow(d *parser.WindowDef, before []parser.WindowDef) (*windowSpec, error) {
	w, err := s.baseWindow(d, before)
	if err != nil {
		return nil, err
	}

	in := s.inClause(kindWindow)
	for _, sb := range d.OrderBy {
		e, err := in.key(sb.Expr)
		if err != nil {
			return nil, err
		}

		k, err := in.sortKey(sb, e)
		if err != nil {
			return nil, err
		}

		w.order = append(w.order, k)
	}

	for _, x := range d.PartitionBy {
		e, err := in.key(x)
		if err == nil {
			err = needEquality(e.typ(), e.pos())
		}
		if err != nil {
			return nil, err
		}
		w.partition = append(w.partition, e)
	}

	return w, in.windowFrame(w, d)
}

// windowFrame analyzes a frame clause.
func (s *scope) windowFrame(w *windowSpec, d *parser.WindowDef) (err error) {
	f := d.Frame
	switch {
	case f == nil:
		return nil
	case f.Mode == "GROUPS" && len(w.order) == 0:
		return sqlstate.New(sqlstate.WindowingError, "GROUPS mode requires an ORDER BY clause").At(int(d.Pos))
	case f.Mode == "RANGE" && len(w.order) != 1 && (f.Start.Offset != nil || f.End.Offset != nil):
		return sqlstate.New(sqlstate.WindowingError,
			"RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column").At(int(d.Pos))
	}

	w.mode = f.Mode
	w.exclude = f.Exclude
	if w.start, err = s.frameBound(w, f.Start); err == nil {
		w.end, err = s.frameBound(w, f.End)
	}

	return err
}

// frameBound analyzes the start or the end of a window frame. The offset must be the same for all rows.
func (s *scope) frameBound(w *windowSpec, b parser.FrameBound) (windowBound, error) {
	out := windowBound{unbounded: b.Unbounded, following: b.Following}
	if b.Offset == nil {
		return out, nil
	}

	e, err := s.expr(b.Offset)
	if err == nil {
		err = noAggregates(e, "window "+w.mode)
	}
	if err != nil {
		return out, err
	}
	if set := lastSet(e); set != nil {
		return out, sqlstate.New(sqlstate.FeatureNotSupported,
			"set-returning functions are not allowed in window definitions").At(int(set.pos()))
	}

	typ := pgtypes.Int8
	if w.mode == "RANGE" {
		if out.inRange, err = inRangeFor(w.order[0].typ, e); err != nil {
			return out, err
		}
		typ = out.inRange.Fn.Args[2]
	}

	if out.offset, err = s.a.toType(e, typ, w.mode); err != nil {
		return out, err
	}

	return out, noVariables(e, w.mode)
}

// inRangeFor chooses the in_range function for the type of a window's ORDER BY column and the type of an offset.
func inRangeFor(column pgtypes.OID, offset expr) (*callExpr, error) {
	preferred := offset.typ()
	if preferred == pgtypes.Unknown {
		preferred = column
	}

	var found *builtin.Function
	known := false
	for _, fn := range builtin.Functions("in_range") {
		if fn.Args[0] != column {
			continue
		}
		known = true
		if canCoerceOne(offset.typ(), fn.Args[2]) && (found == nil || fn.Args[2] == preferred) {
			found = fn
		}
	}

	const refusal = "RANGE with offset PRECEDING/FOLLOWING is not supported for column type %s"
	switch {
	case found != nil:
		return &callExpr{
			info:   typed(pgtypes.Bool, offset.pos()),
			Fn:     found,
			Result: pgtypes.Bool,
			Args:   found.Args,
			impl:   function.FindInRange(found),
		}, nil
	case known:
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, refusal+" and offset type %s",
			pgtypes.Format(column), pgtypes.Format(offset.typ())).
			WithHint("Cast the offset value to an appropriate type.").At(int(offset.pos()))
	case column == pgtypes.Varchar: // varchar is sorted as text.
		column = pgtypes.Text
	}

	return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, refusal, pgtypes.Format(column)).At(int(offset.pos()))
}

// orderWindows puts the window functions in the order in which PostgreSQL computes them, because a
// window without ORDER BY sees the rows in the order that the previous window left. Windows whose sort
// keys appear later in the query run first. If one key list is a prefix of another, the longer one runs
// first.
func (a *analyzer) orderWindows(q *query, groupKeys []expr, named []*windowSpec) error {
	if len(q.windows) < 2 {
		return nil
	}

	var seen targetList
	for _, k := range q.sort {
		if _, err := seen.add(a, q.targets[k.target]); err != nil {
			return err
		}
	}

	for _, e := range groupKeys {
		if _, err := seen.add(a, e); err != nil {
			return err
		}
	}

	for _, c := range q.windows {
		named = append(named, c.spec)
	}

	ranks := map[*windowSpec][]int{}
	for _, w := range named {
		keys := slices.Clone(w.order)
		for _, e := range w.partition {
			keys = append(keys, sortKey{e: e})
		}

		rank := make([]int, len(keys))
		for i, k := range keys {
			at, err := seen.add(a, k.e)
			if err != nil {
				return err
			}
			rank[i] = 2 * at
			if k.desc {
				rank[i]++
			}
		}

		ranks[w] = slices.Concat(rank[len(w.order):], rank[:len(w.order)])
	}

	slices.SortStableFunc(q.windows, func(a, b *windowCall) int { return slices.Compare(ranks[b.spec], ranks[a.spec]) })
	return nil
}

func isInteger(t pgtypes.OID) bool {
	return t == pgtypes.Int2 || t == pgtypes.Int4 || t == pgtypes.Int8
}
