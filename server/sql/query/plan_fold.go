package query

import (
	"math"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/pgtypes"
)

// foldMemory limits the memory of the values that are computed during constant folding.
var foldMemory = budget.NewNode(64<<10, math.MaxInt64, 1)

// constFolder performs constant folding (eval_const_expressions). It evaluates immutable calls with constant
// arguments, and the branches of CASE, COALESCE, AND and OR that can be decided. As in PostgreSQL, a failure is a
// planning error, even in a branch that no row would have reached.
type constFolder struct {
	a     *analyzer
	err   error
	frame *frame // Shared by all evaluations; nil until the first.
}

// query folds the constants in a query and in its nested queries.
func (f *constFolder) query(q *query) {
	for _, c := range q.ctes {
		if c.refs > 0 {
			f.query(c.q)
		}
	}

	if q.left != nil {
		f.query(q.left)
		f.query(q.right)
	}

	q.exprs(func(e *expr) {
		for i, unread := range q.unread {
			if unread && e == &q.targets[i] {
				return
			}
		}
		f.expr(e)
	})

	for i := range q.convert {
		if q.convert[i] != nil {
			f.expr(&q.convert[i])
		}
	}

	if q.from != nil {
		q.from.walk(f.expr, f.query)
	}
	if f.err == nil {
		f.err = f.a.shareSortKeys(q)
	}
}

// expr folds an expression in place. It stops at the first error, which it stores in f.err.
func (f *constFolder) expr(e *expr) {
	if f.err != nil || *e == nil {
		return
	}
	if f.err = f.a.grow(0); f.err != nil {
		return
	}

	switch n := (*e).(type) {
	case *caseExpr:
		f.caseExpr(e, n)
		return
	case *coalesceExpr:
		f.coalesce(e, n)
		return
	case *boolExpr:
		f.boolean(e, n)
		return
	case *sublinkExpr:
		f.query(n.q)
	case *aggExpr: // its parts are folded with the grouping
		return
	}

	visitChildren(*e, f.expr)
	if f.err == nil && f.foldable(*e) {
		f.replace(e)
	}
}

func isConst(e expr) bool {
	_, ok := e.(*constExpr)
	return ok
}

// foldable reports whether a node is immutable and all its inputs are constants.
func (f *constFolder) foldable(e expr) bool {
	switch n := e.(type) {
	case *callExpr:
		if n.Fn.Set || n.Fn.Volatility != 'i' {
			return false
		}
		if n.user != nil {
			n.user.constant = constOr(n.args, isConstantCall)
			return false
		}

		// A strict function returns NULL if any argument is NULL.
		if n.Fn.Strict {
			for _, a := range n.args {
				if c, ok := a.(*constExpr); ok && c.v.IsNull() {
					return constOr(n.args, isConst)
				}
			}
		}

	case *ioCastExpr:
		if isMutable(n) {
			return false
		}

	case *relabelExpr:
		if pgtypes.IsReg(n.t) {
			return false
		}

	case *notExpr, *nullTestExpr, *booleanTestExpr, *minMaxExpr, *nullIfExpr, *distinctExpr, *arrayExpr, *subscriptExpr:

	case *arrayOpExpr:
		if n.call.Fn.Volatility != 'i' {
			return false
		}
		return isConst(n.call.args[0]) && isConst(n.arr)

	default:
		return false
	}

	all := true
	visitChildren(e, func(c *expr) { all = all && (isConst(*c) || f.a.isLiteralParam(*c)) })
	return all
}

func constOr(list []expr, is func(expr) bool) bool {
	for _, e := range list {
		if !is(e) {
			return false
		}
	}
	return true
}

// replace computes a node, and puts a constant in its place.
func (f *constFolder) replace(e *expr) {
	if f.a.literals != nil && anyExpr(*e, f.a.isLiteralParam) {
		f.a.derive(e)
		return
	}
	if f.frame == nil {
		f.frame = &frame{execution: new(execution)}
	}

	r := f.frame.execution
	if len(r.cells) < f.a.cells {
		r.cells = make([]value, f.a.cells)
	}

	*r = execution{
		Session:   f.a.s,
		cells:     r.cells,
		stack:     r.stack[:0],
		memory:    foldMemory.Open(),
		timeSlice: f.a.s.TimeSlice(),
	}
	defer r.memory.Close()

	var v value
	err := catchOpaque(func() (err error) {
		v, err = (*e).eval(f.frame)
		return err
	})
	if sqlstate.CodeOf(err) == sqlstate.OutOfMemory {
		return // The value is too large to store in a plan, so compute it at run time.
	}

	if err == nil && v.Size() > nodeSize {
		growth := v.Size() // The result replaces its inputs in the plan.
		visitChildren(*e, func(input *expr) {
			if c, ok := (*input).(*constExpr); ok {
				growth -= c.v.Size()
			}
		})
		err = f.a.grow(max(0, growth))
	}

	if err != nil {
		f.err = err
		return
	}

	*e = &constExpr{t: (*e).typ(), mod: (*e).typmod(), at: (*e).pos(), v: v}
}

// caseExpr drops the branches that cannot be taken, and those after a branch that is always taken.
func (f *constFolder) caseExpr(e *expr, n *caseExpr) {
	if n.arg != nil {
		f.expr(&n.arg)
	}
	if n.arg != nil && isConst(n.arg) {
		f.bindCell(n)
	}

	var whens []caseWhen
	decided := false
	for _, w := range n.whens {
		f.expr(&w.cond)
		if c, ok := w.cond.(*constExpr); ok && f.err == nil {
			if !c.v.Bool() {
				continue
			}
			f.expr(&w.result)
			n.els = w.result
			decided = true
			break
		}

		f.expr(&w.result)
		whens = append(whens, w)
	}

	if !decided && n.els != nil {
		f.expr(&n.els)
	}
	if f.err != nil {
		return
	}

	n.whens = whens
	if len(whens) == 0 {
		if n.els == nil {
			n.els = &constExpr{t: n.t, mod: n.mod, at: n.at}
		}
		*e = n.els
	}
}

// bindCell puts a constant test value into the conditions.
func (f *constFolder) bindCell(n *caseExpr) {
	for i := range n.whens {
		substitute(&n.whens[i].cond, n.cell, n.arg)
	}
	n.arg = nil
}

func substitute(e *expr, cell *cellExpr, by expr) {
	if *e == expr(cell) {
		*e = by
		return
	}
	visitChildren(*e, func(c *expr) { substitute(c, cell, by) })
}

func (f *constFolder) coalesce(e *expr, n *coalesceExpr) {
	var args []expr
	for _, a := range n.args {
		f.expr(&a)
		if f.err != nil {
			return
		}

		if c, ok := a.(*constExpr); ok {
			if c.v.IsNull() {
				continue
			}
			args = append(args, a)
			break
		}

		args = append(args, a)
	}

	switch {
	case len(args) == 0:
		*e = &constExpr{t: n.t, mod: n.mod, at: n.at}
	case len(args) == 1 && isConst(args[0]):
		*e = args[0]
	default:
		n.args = args
	}
}

// boolean simplifies AND and OR. A constant input that determines the result replaces the whole expression.
func (f *constFolder) boolean(e *expr, n *boolExpr) {
	var args []expr
	null := false
	for _, a := range n.args {
		f.expr(&a)
		if f.err != nil {
			return
		}

		if c, ok := a.(*constExpr); ok {
			switch {
			case c.v.IsNull():
				null = true
			case c.v.Bool() == n.or:
				*e = a
				return
			}
			continue
		}

		args = append(args, a)
	}

	switch {
	case null && len(args) > 0:
		args = append(args, &constExpr{info: typed(pgtypes.Bool, n.at)})
		n.args = args
	case null:
		*e = &constExpr{info: typed(pgtypes.Bool, n.at)}
	case len(args) == 0:
		*e = &constExpr{info: typed(pgtypes.Bool, n.at), v: pgtypes.NewBool(!n.or)}
	case len(args) == 1:
		*e = args[0]
	default:
		n.args = args
	}
}
