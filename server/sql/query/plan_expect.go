package query

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/function"
	"seqd/server/sql/parser"
)

// A statement that uses many sequences announces them to its session before it calls nextval on them. The server can
// then reserve values for all of them in one commit. Announcements are only hints. They do not change which calls are
// made, or in which order.

// Expecter is implemented by a Session that accepts announcements.
type Expecter interface {
	// Expect announces a call of NextVal, or of IdentityValue if identity is true.
	Expect(seq engine.OID, identity bool)
}

const (
	// MinExpected is the smallest number of sequences that is worth announcing.
	MinExpected = 3
	// scoutRows is the number of rows whose sequences are announced at once.
	scoutRows = 1024
)

// expecter returns the session's Expecter, or nil.
func (r *execution) expecter() Expecter {
	s := r.Session
	if frozen, ok := s.(*snapshot); ok {
		s = frozen.Session
	}
	e, _ := s.(Expecter)
	return e
}

// planExpected makes the nextval calls of a finished query and of the queries in its FROM and WITH announce their
// sequences.
func planExpected(q *query) {
	var constant []*callExpr
	collect := func(e *expr) {
		eachCertainNextval(*e, func(call *callExpr) {
			if constantOf(call.args[0]) != nil {
				constant = append(constant, call)
			} else {
				planScout(q, call)
			}
		})
	}

	visitAll(q.targets, collect)
	if q.group != nil {
		for _, agg := range q.group.aggs {
			visitChildren(agg, collect)
		}
	}

	if values, ok := q.from.(*valuesSource); ok {
		values.walk(collect, nil)
	} else if q.from != nil {
		q.from.walk(func(*expr) {}, planExpected)
	}

	for _, c := range q.ctes {
		if c.q != nil {
			planExpected(c.q)
		}
	}

	announceTogether(constant)
}

// constantOf returns the constant that e is or relabels, or nil.
func constantOf(e expr) *constExpr {
	if n, ok := e.(*relabelExpr); ok {
		return constantOf(n.arg)
	}
	c, _ := e.(*constExpr)
	return c
}

// eachCertainNextval visits the nextval calls that are made whenever e is evaluated without an error. It skips
// conditional expressions such as CASE.
func eachCertainNextval(e expr, visit func(*callExpr)) { eachCertainCall(e, "nextval_oid", visit) }

// eachCertainCall is like eachCertainNextval, for the built-in function with the given source.
func eachCertainCall(e expr, source string, visit func(*callExpr)) {
	switch n := e.(type) {
	case *callExpr:
		if n.Fn.Source == source {
			visit(n)
			return
		}
	case *relabelExpr, *ioCastExpr, *domainExpr, *arrayExpr, *rowExpr:
	default:
		return
	}

	visitChildren(e, func(c *expr) { eachCertainCall(*c, source, visit) })
}

// ExpectedSequence is a sequence that a statement will use.
type ExpectedSequence struct {
	OID      engine.OID
	Identity bool // The call is one of IdentityValue.
}

// maxExpectedByInsert limits the result of expectedByInsert.
const maxExpectedByInsert = 16

// expectedByInsert returns the sequences for Session.ExpectInsert. It returns none if the statement can wait for
// another lock before it uses them, because locking them early could then cause a deadlock.
func (a *analyzer) expectedByInsert() (list []ExpectedSequence) {
	if len(a.modifications) != 1 || len(a.locks) > 0 || a.callsAdvisoryLock {
		return nil
	}
	m := a.modifications[0]
	if m.verb != verbInsert || m.catalog != nil {
		return nil
	}

	runsFirst := func(t engine.Trigger) bool {
		return t.Type&(engine.TriggerBefore|engine.TriggerRow) == engine.TriggerBefore
	}
	mayWait := func(call *callExpr) bool { return call.user.fn.Volatility == 'v' }
	if slices.ContainsFunc(m.guard.rel.t.Triggers, runsFirst) || slices.ContainsFunc(a.userCalls, mayWait) {
		return nil
	}

	add := func(call *callExpr) {
		arg := constantOf(call.args[0])
		if arg == nil || arg.v.IsNull() || len(list) == maxExpectedByInsert {
			return
		}

		oid := engine.OID(arg.v.OID())
		if !slices.ContainsFunc(list, func(x ExpectedSequence) bool { return x.OID == oid }) {
			list = append(list, ExpectedSequence{oid, call.impl == function.IdentityValue})
		}
	}
	collect := func(e *expr) {
		eachCertainNextval(*e, add)
		eachCertainCall(*e, "currval_oid", add)
	}

	var visit func(*query)
	visit = func(q *query) {
		visitAll(q.targets, collect)
		if values, ok := q.from.(*valuesSource); ok {
			values.walk(collect, nil)
		} else if q.from != nil {
			q.from.walk(func(*expr) {}, visit)
		}
	}

	visit(m.q)
	return list
}

// before makes a call run f first.
func (e *callExpr) before(f func(*execution)) {
	call := e.impl.Func
	e.impl = &function.Implementation{Func: func(s function.Session, c *function.Call, args []value) (value, error) {
		if r, ok := s.(*execution); ok {
			f(r)
		}
		return call(s, c, args)
	}}
}

// announceTogether takes calls with constant arguments. It makes each call for the first sequence announce all
// sequences, which happens once per row.
func announceTogether(calls []*callExpr) {
	if len(calls) < MinExpected {
		return
	}

	var list []ExpectedSequence
	var first []*callExpr
	seen := map[engine.OID]bool{}
	for _, call := range calls {
		arg := constantOf(call.args[0]).v
		if arg.IsNull() {
			continue
		}

		seq := engine.OID(arg.OID())
		if !seen[seq] {
			seen[seq] = true
			list = append(list, ExpectedSequence{seq, call.impl == function.IdentityValue})
		}
		if seq == list[0].OID {
			first = append(first, call)
		}
	}

	if len(list) < MinExpected {
		return
	}
	if len(first)*len(list) > 2*len(calls) {
		first = first[:1] // The rows use different sequences. Repeated announcements would cost more than the calls.
	}

	announce := func(r *execution) {
		if to := r.expecter(); to != nil {
			for _, x := range list {
				to.Expect(x.OID, x.Identity)
			}
		}
	}

	for _, call := range first {
		call.before(announce)
	}
}

// scout finds the sequences of a call such as nextval(oid) FROM pg_class. It scans the query's FROM a second time,
// ahead of the query, and evaluates only the call's argument. The query's own scan is unaffected.
type scout struct {
	f     frame
	in    tableIterator // Nil until the scan has started.
	calls int           // Number of calls that the query has made.
	rows  int           // Number of rows that the scout has read.
	done  bool
}

// planScout gives a call a scout, if its argument depends on the row and reading the rows again has no side effects.
func planScout(q *query, call *callExpr) {
	arg := call.args[0]
	if q.from == nil || !anyExpr(arg, func(e expr) bool { _, ok := e.(*columnExpr); return ok }) ||
		anyExpr(arg, func(e expr) bool { _, grouped := e.(*groupExpr); return grouped }) || !repeatableExpr(arg) ||
		q.srfs != nil || q.windows != nil || q.offset != nil || !repeatableRows(q) {
		return
	}

	limit := -1
	if q.limit != nil && q.group == nil {
		n, ok := q.limit.(*constExpr)
		if !ok || (q.sort != nil && !q.presorted) {
			return
		}
		if !n.v.IsNull() {
			limit = int(n.v.Int())
		}
	}

	call.before(func(r *execution) {
		if r.scouts == nil {
			r.scouts = map[*callExpr]*scout{}
		}

		s := r.scouts[call]
		if s == nil {
			s = &scout{}
			r.scouts[call] = s
		}

		// A query that makes a single call needs no scout.
		s.calls++
		if s.calls > max(s.rows, 1) && !s.done {
			s.advance(r, q, arg, limit)
		}
	})
}

// advance announces the sequences of the next rows. An error only stops the scout, because the query will either
// encounter the same error or never reach it.
func (s *scout) advance(r *execution, q *query, arg expr, limit int) {
	to := r.expecter()
	seen := map[engine.OID]bool{}
	err := catchOpaque(func() (err error) {
		s.done = to == nil
		if s.done {
			return nil
		}

		if s.in == nil {
			own := &execution{
				Session:   r.Session,
				args:      r.args,
				cells:     make([]value, len(r.cells)),
				memory:    r.memory,
				timeSlice: r.timeSlice,
			}
			s.f = frame{execution: own, row: make([]value, q.slots)}
			if s.in, err = q.openFrom(&s.f); err != nil {
				s.in = nil
				return err
			}
			if q.where != nil {
				s.in = &filterRows{in: s.in, f: &s.f, cond: q.where}
			}
		}

		for range scoutRows {
			ok := s.rows != limit
			if ok {
				ok, err = s.in.next()
			}

			s.done = !ok
			if s.done || err != nil {
				return err
			}

			s.rows++
			v, err := arg.eval(&s.f)
			if err != nil {
				return err
			}
			if seq := engine.OID(v.OID()); !v.IsNull() && !seen[seq] {
				seen[seq] = true
				to.Expect(seq, false)
			}
		}

		return nil
	})

	// If the rows mostly repeat their sequences, further announcements would not pay for the second scan.
	s.done = s.done || err != nil || len(seen) < scoutRows/2
	if s.done && s.in != nil {
		s.in.close()
	}
}

// repeatableRows reports whether the FROM and WHERE of q can be evaluated again, on their own and without side effects.
func repeatableRows(q *query) bool {
	return q.outerLevels == 0 && q.marks == nil && q.ctes == nil && q.op == parser.SetOpNone &&
		!slices.ContainsFunc(q.gate, func(e expr) bool { return !repeatableExpr(e) }) &&
		(q.where == nil || repeatableExpr(q.where)) && (q.from == nil || repeatableSource(q.from))
}

func repeatableSource(src source) bool {
	ok := true
	switch n := src.(type) {
	case *relationSource, *valuesSource, *functionSource:
	case *filterSource:
		ok = repeatableSource(n.in)
	case *joinSource:
		ok = repeatableSource(n.left) && repeatableSource(n.right)
	case *subquerySource:
		ok = repeatableRows(n.q)
		n.q.exprs(func(e *expr) { ok = ok && repeatableExpr(*e) })
	default:
		return false
	}

	src.walk(func(e *expr) { ok = ok && repeatableExpr(*e) }, func(*query) {})
	return ok
}

func repeatableExpr(e expr) bool {
	return !isVolatile(e) && !anyExpr(e, func(e expr) bool {
		_, subquery := e.(*sublinkExpr)
		call, _ := e.(*callExpr)
		return subquery || (call != nil && call.user != nil) // Even a stable function can raise a notice.
	})
}
