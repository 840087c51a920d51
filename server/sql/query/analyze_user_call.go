package query

import (
	"cmp"
	"slices"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/namespace"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// userCall is the part of a callExpr that only the call of a user-defined function has. The arguments of the
// callExpr are those of the input parameters, in order, including defaults.
type userCall struct {
	fn     *engine.Function
	params []spi.Type // Types of fn.Params.
	result spi.Type
	// written lists the arguments that appear in the call's text, in the order in which they were written.
	written []writtenArg
	// constant is set if the function is immutable and its arguments are constants. It then runs at most once per
	// execution. PostgreSQL runs it during planning, but seqd never runs user code while it analyzes a statement.
	constant bool
	// unread is set if the statement does not need the result (see markUnread).
	unread bool
	// lazy is set if a set-returning function can compute its rows on demand (see lazySet).
	lazy bool
	// implied is set if the call is part of a parameter default or a domain constraint, and not of the analyzed text.
	implied bool
	// index is set if the call computes a key of an index.
	index bool
}

// writtenArg is an argument as it was written in a call.
type writtenArg struct {
	place    int    // Index in callExpr.args.
	name     string // Parameter name, or "" in positional notation.
	variadic bool
}

// userCall builds the call of a user-defined function.
func (s *scope) userCall(c *parser.FuncCall, m *match, args []expr, filter expr) (expr, error) {
	if m.user.Procedure {
		return nil, sqlstate.Errorf(sqlstate.WrongObjectType, "%s is a procedure",
			signature(c.Name, c.ArgNames, typesOf(args))).
			WithHint("To call a procedure, use CALL.").At(int(c.Pos))
	}
	if err := checkCallForm(c, m.fn, filter != nil); err != nil {
		return nil, err
	}

	call, err := s.buildUserCall(c, m, args)
	if err != nil {
		return nil, err
	}
	if m.fn.Set {
		return s.setReturning(call)
	}

	return call, nil
}

// buildUserCall supplies the defaults, resolves polymorphic types and converts the arguments.
func (s *scope) buildUserCall(c *parser.FuncCall, m *match, args []expr) (*callExpr, error) {
	a := s.a
	if c.Variadic && c.ArgNames != nil && m.fn.Variadic != 0 && m.places[len(args)-1] != len(m.declared)-1 {
		return nil, s.noFunction(c, typesOf(args))
	}

	_, implied := a.s.(catalogSession)
	u := &userCall{fn: m.user, implied: implied}
	call := &callExpr{Fn: m.fn, impl: userImplementation, user: u}

	for i, place := range m.places {
		if w := (writtenArg{place: place}); i == 0 || place != m.places[i-1] {
			if i < len(c.ArgNames) {
				w.name = c.ArgNames[i]
			}
			w.variadic = m.fn.Variadic != 0 && place == len(m.declared)-1
			u.written = append(u.written, w)
		}
	}

	given := len(args)
	args, err := a.addDefaults(m, args)
	if err != nil {
		return nil, err
	}

	inputs := typesOf(args)
	wanted := a.baseTypes(m.wanted)
	actual := func(declared engine.OID) (spi.Type, error) {
		_, typ, err := bindPolymorphic(inputs, wanted, pgtypes.OID(declared))
		if err != nil {
			return spi.Type{}, err
		}
		return declaredType(a.s, cmp.Or(a.polymorphicDomain(pgtypes.OID(declared), wanted, args), typ))
	}

	if err := u.resolveTypes(actual); err != nil {
		return nil, err
	}
	if call.args, err = a.userArguments(m, args, given, actual); err != nil {
		return nil, err
	}

	call.info = info{t: valueType(u.result), mod: u.result.Typmod, at: c.Pos}
	call.Result, call.Args = call.t, typesOf(call.args)
	call.Out = outArgs(u.outputs())
	a.userCalls = append(a.userCalls, call)

	return call, a.growBy(1+len(u.params)+len(u.result.Fields), nodeSize)
}

// requireExecute adds the user-defined functions to the functions whose EXECUTE privilege the plan checks.
func (a *analyzer) requireExecute() {
	for _, call := range a.userCalls {
		if oid := call.Fn.OID; !call.user.unread && !slices.Contains(a.calls, oid) {
			a.calls = append(a.calls, oid)
		}
	}
}

// markUnread exempts the calls in an unread column of a subquery from the check at the start of the statement.
func markUnread(e expr) {
	anyExpr(e, func(e expr) bool {
		if call, ok := e.(*callExpr); ok && call.user != nil {
			call.user.unread = true
		}
		return false
	})
}

// addDefaults appends the defaults of the parameters that a call omits, and extends m accordingly.
func (a *analyzer) addDefaults(m *match, args []expr) ([]expr, error) {
	place := -1
	for i := range m.user.Params {
		p := &m.user.Params[i]
		if !p.IsInput() && len(m.declared) < len(m.user.Params) {
			continue
		}

		place++
		if slices.Contains(m.places, place) {
			continue
		}

		x, err := parseExpression(a.s, p.Default)
		if err != nil {
			return nil, err
		}

		e, err := a.nestedDefinition(x)
		if err != nil {
			return nil, sqlstate.CopyAt(err, 0)
		}

		args = append(args, e)
		m.places = append(m.places, place)
		m.wanted = append(m.wanted, m.declared[place])
	}

	return args, nil
}

// resolveTypes sets the types of the parameters and the result. actual resolves a declared type.
func (u *userCall) resolveTypes(actual func(engine.OID) (spi.Type, error)) (err error) {
	u.params = make([]spi.Type, len(u.fn.Params))
	for i := range u.params {
		if u.params[i], err = actual(u.fn.Params[i].Type); err != nil {
			return err
		}
	}

	if u.result, err = actual(u.fn.Result); err != nil {
		return err
	}
	if out := u.outputs(); len(out) > 1 || (len(out) == 1 && u.fn.Procedure) {
		u.result = spi.Type{OID: pgtypes.Record, Typmod: -1, Fields: out}
	}

	return nil
}

// outputs returns the output parameters.
func (u *userCall) outputs() (out []spi.Field) {
	for i := range u.fn.Params {
		if p := &u.fn.Params[i]; p.IsOutput() {
			out = append(out, spi.Field{Name: p.Name, Type: u.params[i]})
		}
	}

	for i := range out {
		if out[i].Name == "" && (len(out) > 1 || u.fn.Procedure) {
			out[i].Name = "column" + itoa(i+1)
		}
	}

	return out
}

// userArguments converts the arguments of a call, and returns one for each of m.declared. The arguments from
// index given on are defaults.
func (a *analyzer) userArguments(
	m *match, args []expr, given int, actual func(engine.OID) (spi.Type, error),
) ([]expr, error) {
	out := make([]expr, len(m.declared))
	last := len(out) - 1
	var elements []expr
	for i, arg := range args {
		typ, err := actual(engine.OID(m.wanted[i]))
		if err != nil {
			return nil, err
		}

		ctx := coerceImplicit
		if i >= given {
			ctx = coerceAssignment
		}

		e, err := a.coerceTo(arg, valueType(typ), typ.Typmod, ctx, 0)
		if e == nil && err == nil {
			err = sqlstate.Errorf(sqlstate.DatatypeMismatch, "cannot pass type %s to a parameter of type %s",
				pgtypes.Format(arg.typ()), pgtypes.Format(valueType(typ))).At(int(arg.pos()))
		}
		if err == nil && !pgtypes.IsPolymorphic(m.wanted[i]) {
			e, err = a.changeDomain(arg, e, typ.Domain, false)
		}
		if err != nil {
			return nil, err
		}

		out[m.places[i]] = e
		if m.variadic && m.places[i] == last {
			elements = append(elements, e)
		}
	}

	if elements != nil {
		elem := elements[0].typ()
		if pgtypes.ArrayOf(elem) == 0 {
			return nil, sqlstate.Errorf(sqlstate.UndefinedObject, "could not find array type for data type %s",
				pgtypes.Format(elem)).
				At(int(elements[0].pos()))
		}
		out[last] = &arrayExpr{info: typed(pgtypes.ArrayOf(elem), elements[0].pos()), elem: elem, args: elements}
	}

	return out, nil
}

// rowFunction analyzes row.name as the call name(row). It returns nil if no user-defined function fits.
func (s *scope) rowFunction(name string, row func() (expr, error), at parser.Pos) (expr, error) {
	if (s.a.viewing() == nil && s.a.s.Database().FunctionsNamed(engine.InvalidOID, name) == nil) ||
		s.a.s.Database().FunctionCount() == 0 {
		return nil, nil
	}
	if withoutSubquery[s.kind] != "" || s.kind == kindGenerated {
		return nil, nil // The stored text could not bind the function.
	}

	arg, err := row()
	if err != nil {
		return nil, err
	}

	c := &parser.FuncCall{Name: []string{name}, Pos: at}
	m, err := s.resolveUserCall(c, []expr{arg})
	if m == nil || m.user == nil {
		return nil, err
	}

	return s.userCall(c, m, []expr{arg}, nil)
}

// AnalyzeCall is like Analyze, for CALL. The plan returns one row, which has the output parameters. If the
// procedure has none, the plan's Columns are nil and the row is empty.
func AnalyzeCall(stmt *parser.CallStmt, s Session, declared []pgtypes.OID) (*Plan, error) {
	a := newAnalyzer(s, declared)
	defer a.memory.Close()
	return a.callPlan(stmt)
}

func (a *analyzer) callPlan(stmt *parser.CallStmt) (*Plan, error) {
	s := &scope{level: &level{}, a: a, kind: kindCall}
	call, err := s.procedureCall(stmt.Call)
	if err != nil {
		return nil, err
	}

	f := fromFunction{e: call, call: call, out: shapeOf(call.user.result.Fields)}
	q := &query{volatile: true}
	for i, out := range call.user.result.Fields {
		typ := valueType(out.Type)
		q.targets = append(q.targets, &columnExpr{info: typed(typ, 0), slot: i, name: out.Name})
		q.cols = append(q.cols, Column{Name: out.Name, Type: typ, Typmod: -1, Domain: out.Type.Domain})
	}

	q.from, q.slots = &functionSource{funcs: []fromFunction{f}}, f.width()
	plan := &Plan{Columns: q.cols, root: q, procedure: call.user.fn}
	return plan, a.finish(plan, q)
}

// procedureCall resolves the procedure of a CALL.
func (s *scope) procedureCall(c *parser.FuncCall) (*callExpr, error) {
	args, filter, err := s.callArguments(c)
	if err != nil {
		return nil, err
	}

	overloads, err := s.userOverloads(c, true)
	if err != nil {
		return nil, err
	}

	m, err := s.bestMatch(c, append(s.builtinOverloads(c.Name), overloads...), args, "procedure")
	written := signature(c.Name, c.ArgNames, typesOf(args))
	switch {
	case err != nil:
		return nil, err
	case m == nil:
		if err := s.checkFunctionName(c, nil); err != nil && sqlstate.CodeOf(err) != sqlstate.UndefinedFunction {
			return nil, err
		}
		return nil, sqlstate.Errorf(sqlstate.UndefinedFunction, "procedure %s does not exist", written).
			WithHint("No procedure matches the given name and argument types. You might need to add explicit type casts.").At(int(c.Pos))
	case m.fn.Kind != 'p':
		return nil, sqlstate.Errorf(sqlstate.WrongObjectType, "%s is not a procedure", written).
			WithHint("To call a function, use SELECT.").At(int(c.Pos))
	}

	m.fn.Kind = 'f'
	if err := checkCallForm(c, m.fn, filter != nil); err != nil {
		return nil, err
	}

	call, err := s.buildUserCall(c, m, args)
	if err != nil {
		return nil, err
	}

	var inputs []expr
	for i, arg := range call.args {
		if m.user.Params[i].IsInput() {
			inputs = append(inputs, arg)
		}
	}

	call.args = inputs
	call.user.written = nil
	return call, nil
}

// Procedure returns the procedure that the plan of a CALL runs. It returns nil for any other plan.
func (p *Plan) Procedure() *engine.Function { return p.procedure }

// CallsFunctions reports whether the statement calls a user-defined function or procedure, directly or through a
// view, a default or a domain. It does not cover the constraints and triggers of a table that the statement changes.
func (p *Plan) CallsFunctions() bool { return p.callsFunctions }

// defineResult gives the call of a function that returns record the columns of a column definition list.
func (u *userCall) defineResult(s Session, name string, d namespace.Declared) {
	u.result.Fields = append(u.result.Fields, spi.Field{Name: name, Type: describeType(s, d)})
}
