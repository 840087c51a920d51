package query

import (
	"slices"

	"seqd/engine"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// Index keys, index predicates and generated columns must be immutable. PostgreSQL checks this after it has inlined
// simple SQL functions, so the body of such a function counts, and not its declared volatility. seqd reads the body
// only for this check. The stored expression still calls the function, like any other user-defined function (see
// exec_owner.go). As in PostgreSQL, replacing the function does not repeat the check.

// inlinedExpr describes an expression after inlining.
type inlinedExpr struct {
	mutable bool
	varies  bool    // The expression reads a column.
	cost    float64 // Sum of the COST of its calls.
}

// maxRepeatedCost is the highest cost of an argument that inlining may evaluate more than once.
const maxRepeatedCost = 10

// inliner follows the calls of SQL functions in an expression.
type inliner struct {
	a      *analyzer
	active []engine.OID // The functions whose bodies enclose the current expression.
}

// checkImmutable returns rejection unless e is immutable (contain_mutable_functions_after_planning).
func (a *analyzer) checkImmutable(e expr, rejection error) error {
	if !anyExpr(e, isMutable) {
		return nil
	}

	x, err := (&inliner{a: a}).expr(e, nil)
	if err == nil && x.mutable {
		return rejection
	}

	return err
}

// expr describes e. params are the arguments of the function whose body contains e.
func (in *inliner) expr(e expr, params []inlinedExpr) (x inlinedExpr, err error) {
	var args []inlinedExpr
	visitChildren(e, func(child *expr) {
		if err == nil && *child != nil {
			var arg inlinedExpr
			arg, err = in.expr(*child, params)
			args = append(args, arg)
		}
	})

	if err != nil {
		return x, err
	}

	switch n := e.(type) {
	case *paramExpr:
		return params[n.n], nil
	case *columnExpr:
		x.varies = true
	case *ioCastExpr:
		x.cost = 2
	case *callExpr:
		x.cost = 1
		if n.user == nil {
			break
		}
		if body, ok, err := in.call(n, args); ok || err != nil {
			return body, err
		}
		x.cost = float64(n.user.fn.Cost)
	}

	x.mutable = isMutable(e)
	for _, arg := range args {
		x.mutable = x.mutable || arg.mutable
		x.varies = x.varies || arg.varies
		x.cost += arg.cost
	}

	if !x.mutable && !x.varies {
		x.cost = 0 // The expression is folded to a constant.
	}

	return x, nil
}

// call describes the body of a call, and reports whether PostgreSQL inlines the call (inline_function).
func (in *inliner) call(c *callExpr, args []inlinedExpr) (x inlinedExpr, ok bool, err error) {
	fn := c.user.fn
	if fn.Language != engine.LanguageSQL || fn.SecurityDefiner || fn.ReturnsSet || len(fn.Settings) > 0 ||
		pgtypes.OID(fn.Result) == pgtypes.Record || slices.Contains(in.active, fn.OID) ||
		mayCall(&execution{Session: in.a.s}, fn) != nil {
		return x, false, nil
	}

	body, err := in.body(c)
	if err != nil && fn.Volatility == 'i' && !dependsOnLoad(err) {
		return x, false, nil // The declaration is sufficient.
	}
	if err != nil {
		return x, false, spi.WithContext(spi.InQuery(err, fn.Body, 0), `SQL function "`+fn.Name+`" during inlining`)
	}
	if body == nil || !keepsMeaning(fn, body, args) {
		return x, false, nil
	}

	in.active = append(in.active, fn.OID)
	x, err = in.expr(body, args)
	in.active = in.active[:len(in.active)-1]
	return x, true, err
}

// body analyzes the body of a called function. It returns nil unless the body is a SELECT of a single expression.
func (in *inliner) body(c *callExpr) (expr, error) {
	fn := c.user.fn
	s := in.a.s
	parse := parser.ParseMetered
	text := fn.Body
	literals := parser.Strings{}
	if fn.Standard != nil {
		parse = parser.ParseStandardBody
		text = fn.Standard.Query
		literals = parser.Strings{Escapes: fn.Standard.Escapes}
	}
	if err := in.a.grow(0); err != nil {
		return nil, err
	}

	parsed, err := parse(s.TimeSlice().Meter(), text, literals)
	if err != nil || len(parsed.Stmts) != 1 {
		return nil, err
	}

	stmt, ok := parsed.Stmts[0].Stmt.(*parser.SelectStmt)
	if !ok || stmt.From != nil || stmt.Into != nil {
		return nil, nil
	}

	if fn.Standard != nil {
		if !s.Database().HasAll(fn.Standard) {
			return nil, nil
		}
		s = bodySession(s, fn, stmt, namespace.NewBindings(fn.Standard))
	}

	a := newAnalyzer(s, nil)
	defer a.memory.Close()

	a.variables = callParameters{c.user}
	a.params = &params{}
	q, err := a.query(stmt, nil)
	if err != nil || !q.isSingle() || len(q.targets) != 1 {
		return nil, err
	}
	if anyExpr(q.targets[0], func(e expr) bool { _, is := e.(*sublinkExpr); return is }) {
		return nil, nil
	}

	return a.coerceTo(q.targets[0], c.t, -1, coerceAssignment, 0)
}

// keepsMeaning reports whether the body of a function can replace a call with the given arguments.
func keepsMeaning(fn *engine.Function, body expr, args []inlinedExpr) bool {
	if (fn.Volatility == 'i' && anyExpr(body, isMutable)) || (fn.Volatility == 's' && isVolatile(body)) ||
		(fn.Strict && anyExpr(body, isNonStrict)) {
		return false
	}

	uses := make([]int, len(args))
	anyExpr(body, func(e expr) bool {
		if p, ok := e.(*paramExpr); ok {
			uses[p.n]++
		}
		return false
	})

	for i, n := range uses {
		if (n == 0 && fn.Strict) || (n > 1 && args[i].cost > maxRepeatedCost) {
			return false
		}
	}

	return true
}

// isNonStrict reports whether a node can return a value for a NULL operand (contain_nonstrict_functions).
func isNonStrict(e expr) bool {
	switch n := e.(type) {
	case *callExpr:
		return !n.Fn.Strict
	case *boolExpr, *caseExpr, *coalesceExpr, *minMaxExpr, *nullIfExpr, *distinctExpr, *nullTestExpr, *booleanTestExpr,
		*arrayExpr, *rowExpr, *rowCompareExpr:
		return true
	}

	return false
}

// callParameters implements spi.Variables for a body that is not going to run. The slot of a parameter, and of each of
// its fields, is the index of its argument.
type callParameters struct{ call *userCall }

// Conflict implements spi.Variables.
func (callParameters) Conflict() spi.Conflict { return spi.UseColumn }

// Numbered implements spi.Variables.
func (p callParameters) Numbered(n int) (spi.Variable, bool) {
	slot := -1
	for i := range p.call.fn.Params {
		if p.call.fn.Params[i].IsInput() {
			slot++
			if slot == n-1 {
				return spi.Variable{Slot: slot, Type: p.call.params[i]}, true
			}
		}
	}

	return spi.Variable{}, false
}

// Named implements spi.Variables. It resolves [function.]parameter[.field].
func (p callParameters) Named(names []string) (spi.Variable, bool, error) {
	inputs := inputNames(p.call.fn)
	if len(names) > 1 && names[0] == p.call.fn.Name && slices.Contains(inputs, names[1]) {
		names = names[1:]
	}

	v, ok := p.Numbered(slices.Index(inputs, names[0]) + 1)
	if !ok || len(names) == 1 {
		return v, ok, nil
	}

	i := slices.IndexFunc(v.Type.Fields, func(f spi.Field) bool { return f.Name == names[1] })
	if i < 0 || len(names) > 2 {
		return v, false, nil
	}

	return spi.Variable{Slot: v.Slot, Type: v.Type.Fields[i].Type}, true, nil
}
