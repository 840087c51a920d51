package query

import (
	"cmp"
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/function"
)

// setStage is the point in a query's execution at which a set-returning function expands the rows. A function runs
// before the first step that needs its value.
type setStage byte

const (
	unstaged setStage = iota
	beforeGroups
	beforeWindows
	beforeSort
	afterSort
)

// setReturning gives a set-returning function outside of FROM a slot for its current value.
func (s *scope) setReturning(c *callExpr) (expr, error) {
	within := func(what string) error {
		return sqlstate.Errorf(sqlstate.FeatureNotSupported,
			"%s function calls cannot contain set-returning function calls", what).
			WithHint("You might be able to move the set-returning function into a LATERAL FROM item.").At(int(c.at))
	}
	switch s.kind {
	case kindFromFunction:
		return c, nil
	case kindTarget, kindOrderBy, kindGroupBy, kindDistinctOn, kindWindow:
	case kindAggregate:
		return nil, within("aggregate")
	case kindWindowArgs:
		return nil, within("window")
	default:
		s.a.refusedSet = s.a.refusedSet || s.kind == kindValues
		return nil, sqlstate.Errorf(sqlstate.FeatureNotSupported, "set-returning functions are not allowed in %s",
			s.kind.clause()).At(int(c.at))
	}

	if c.user != nil {
		c.user.lazy = true
	}

	s.srfs = append(s.srfs, c)
	return &srfExpr{info: typed(c.t, c.at), slot: len(s.srfs) - 1, place: s.newSlots(1), call: c}, nil
}

// stageSets finds the set-returning functions of a query and assigns a stage to each.
func (q *query) stageSets() {
	if q.group != nil {
		for _, key := range q.group.keys {
			q.addSets(key, beforeGroups)
		}
	}

	for _, w := range q.windows {
		w.spec.exprs(func(e *expr) { q.addSets(*e, beforeWindows) })
	}

	bare := 0
	wrapped := 0
	for _, e := range q.targets {
		depth := q.addSets(e, beforeSort)
		if _, ok := e.(*srfExpr); ok {
			bare = max(bare, depth)
		} else {
			wrapped = max(wrapped, depth)
		}
	}

	q.besideSets = bare > wrapped
	slices.SortStableFunc(q.sets, func(a, b *srfExpr) int {
		return cmp.Or(cmp.Compare(a.stage, b.stage), cmp.Compare(a.depth, b.depth))
	})
}

// addSets assigns a stage to the set-returning functions in an expression, and returns their nesting depth.
func (q *query) addSets(e expr, stage setStage) (depth int) {
	set, ok := e.(*srfExpr)
	for _, have := range q.sets {
		if !ok || stage != beforeSort || have.stage == beforeSort {
			break
		}
		if have.stage == beforeWindows && sameExpr(have, set) {
			set.place = have.place // An earlier stage has already computed this value.
			return 0
		}
	}

	visitChildren(e, func(c *expr) { depth = max(depth, q.addSets(*c, stage)) })
	if !ok {
		return depth
	}
	if set.stage == unstaged {
		set.stage = stage
		set.depth = depth
		q.sets = append(q.sets, set)
	}

	return depth + 1
}

// withSets expands the rows of in with the set-returning functions of a stage. Functions at the same nesting depth
// advance in lockstep.
func (q *query) withSets(in tableIterator, f *frame, stage setStage) tableIterator {
	var last *projectSet
	for _, set := range q.sets {
		if set.stage != stage {
			continue
		}
		if last == nil || last.calls[0].depth != set.depth {
			last = &projectSet{in: in, f: f}
			in = last
		}
		last.calls = append(last.calls, set)
	}

	if last == nil || stage < beforeSort || !q.besideSets {
		return in
	}

	for i, e := range q.targets {
		if late := q.late != nil && q.late[i]; late == (stage == afterSort) && isVolatile(e) && !returnsSet(e) {
			last.beside = append(last.beside, e)
		}
	}

	return in
}

// projectSet runs set-returning functions in lockstep for each input row (ExecProjectSRF).
type projectSet struct {
	in    tableIterator
	calls []*srfExpr
	// beside lists the volatile targets that PostgreSQL evaluates before it knows whether the functions return another
	// row. As a result, a nextval call among them skips a value each time the functions run out of rows.
	beside []expr
	f      *frame
	sets   []function.Set
	on     bool
}

func (it *projectSet) next() (bool, error) {
	for {
		if !it.on {
			ok, err := it.in.next()
			if !ok || err != nil {
				return false, err
			}

			it.sets = it.sets[:0]
			for _, c := range it.calls {
				set, err := openSet(it.f, c.call)
				if err != nil {
					return false, err
				}
				it.sets = append(it.sets, set)
			}

			it.on = true
		}

		any := false
		for i, set := range it.sets {
			it.f.row[it.calls[i].place] = value{}
			if set == nil {
				continue
			}

			v, ok, err := set()
			if err != nil {
				return false, err
			}

			if ok {
				any = true
				it.f.row[it.calls[i].place] = v
			} else {
				it.sets[i] = nil
			}
		}

		if any {
			return true, it.f.tick()
		}

		it.on = false
		for _, e := range it.beside {
			if _, err := e.eval(it.f); err != nil {
				return false, err
			}
		}
	}
}

func (it *projectSet) close() { it.in.close() }
