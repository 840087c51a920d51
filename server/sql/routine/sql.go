package routine

import (
	"errors"
	"slices"
	"strconv"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

// This file implements the language SQL.

// sqlBodySize is the approximate size in bytes of a sqlBody without its statements.
const sqlBodySize = 500

// sqlBody is a compiled function in the language SQL.
type sqlBody struct {
	r      *Runner
	script *script
	params parameters
}

// parameters resolves the references to the parameters of a function. It implements spi.Variables.
type parameters struct {
	call  *spi.Call // only the function and the types are set
	slots []slot
}

// slot is a parameter, or a field of a parameter that is a row.
type slot struct {
	argument int // index in Call.Args
	field    int // -1 for the whole argument
}

// Function implements query.FunctionParameters.
func (p *parameters) Function() *engine.Function { return p.call.Function }

// Conflict implements spi.Variables.
func (p *parameters) Conflict() spi.Conflict { return spi.UseColumn }

// Numbered implements spi.Variables.
func (p *parameters) Numbered(n int) (spi.Variable, bool) {
	return p.find(func(argument int, _ string) bool { return argument == n-1 }, nil)
}

// Named implements spi.Variables. It resolves [function.]parameter[.field].
func (p *parameters) Named(names []string) (spi.Variable, bool, error) {
	if len(names) > 1 && names[0] == p.call.Function.Name {
		if v, ok := p.find(func(_ int, name string) bool { return name == names[1] }, names[2:]); ok {
			return v, true, nil
		}
	}

	v, ok := p.find(func(_ int, name string) bool { return name == names[0] }, names[1:])
	return v, ok, nil
}

// find resolves the input parameter that matches or, if fields has one element, its field of that name.
func (p *parameters) find(matches func(argument int, name string) bool, fields []string) (spi.Variable, bool) {
	argument := -1
	for i, param := range p.call.Function.Params {
		if !param.IsInput() {
			continue
		}

		argument++
		if !matches(argument, param.Name) {
			continue
		}

		s := slot{argument, -1}
		typ := p.call.Params[i]
		if len(fields) > 0 {
			s.field = slices.IndexFunc(typ.Fields, func(f spi.Field) bool { return f.Name == fields[0] })
			if s.field < 0 || len(fields) > 1 {
				break
			}
			typ = typ.Fields[s.field].Type
		}

		if !slices.Contains(p.slots, s) {
			p.slots = append(p.slots, s)
		}

		return spi.Variable{Slot: slices.Index(p.slots, s), Type: typ}, true
	}

	return spi.Variable{}, false
}

// values returns the value of each slot.
func (p *parameters) values(args []pgtypes.Value) []pgtypes.Value {
	values := make([]pgtypes.Value, len(p.slots))
	for i, s := range p.slots {
		if s.field < 0 {
			values[i] = args[s.argument]
		} else if row := args[s.argument].Record(); row != nil && s.field < len(row.Fields) {
			values[i] = row.Fields[s.field]
		}
	}

	return values
}

// parseSQL parses the body of a function. An error has a position in the body.
func (r *Runner) parseSQL(call *spi.Call) (b *sqlBody, err error) {
	b = &sqlBody{
		r:      r,
		params: parameters{call: &spi.Call{Function: call.Function, Params: call.Params, Result: call.Result}},
	}
	if standard := call.Function.Standard; standard != nil {
		b.script, err = r.prepareWith(parser.ParseStandardBody, standard.Query,
			parser.Strings{Escapes: standard.Escapes}, &b.params)
	} else {
		b.script, err = r.prepare(call.Function.Body, &b.params)
	}

	return b, err
}

func (r *Runner) compileSQL(call *spi.Call) (body, error) {
	b, err := r.parseSQL(call)
	if err != nil {
		return nil, (&sqlFrame{fn: call.Function}).report(err)
	}
	return b, nil
}

// validateSQL checks a function's body. If a parameter is polymorphic, only the syntax can be checked.
func (r *Runner) validateSQL(fn *engine.Function) error {
	call := &spi.Call{Function: fn, Params: make([]spi.Type, len(fn.Params))}
	polymorphic := false
	var err error
	for i, p := range fn.Params {
		polymorphic = polymorphic || pgtypes.IsPolymorphic(pgtypes.OID(p.Type))
		if call.Params[i], err = r.TypeByOID(p.Type); err != nil {
			return err
		}
	}

	if call.Result, err = r.TypeByOID(fn.Result); err != nil {
		return err
	}

	if pgtypes.OID(fn.Result) == pgtypes.Record {
		for i, p := range fn.Params {
			if p.IsOutput() {
				call.Result.Fields = append(call.Result.Fields, spi.Field{Name: p.Name, Type: call.Params[i]})
			}
		}
	}

	b, err := r.parseSQL(call)
	if err == nil {
		defer b.Close()
		if !polymorphic {
			err = b.check()
		}
	}

	if err == nil {
		return nil
	}

	e := spi.InQuery(err, fn.Body, 0)
	if e.InternalPosition == 0 {
		return spi.WithContext(e, `SQL function "`+fn.Name+`"`)
	}

	spi.InDefinition(e, fn.Body, r.QueryText())
	return e
}

// check analyzes the queries of the body, and checks the type of the result.
func (b *sqlBody) check() error {
	for i := range b.script.statements {
		switch s := &b.script.statements[i]; s.raw.Stmt.(type) {
		case *parser.SelectStmt, *parser.InsertStmt, *parser.UpdateStmt, *parser.DeleteStmt, *parser.MergeStmt,
			*parser.CallStmt, *parser.CreateTableAsStmt, *parser.ExplainStmt:
			if err := s.analyze(); err != nil {
				return err
			}
			if s.plan != nil && s.plan.Procedure() != nil && s.columns != nil {
				return errCallWithOutput()
			}
		}
	}

	_, err := b.checkResult()
	return err
}

func errCallWithOutput() error {
	return sqlstate.New(sqlstate.FeatureNotSupported,
		"calling procedures with output arguments is not supported in SQL functions")
}

// Size implements body.
func (b *sqlBody) Size() int { return sqlBodySize }

// Close implements body.
func (b *sqlBody) Close() { b.script.Close() }

// Run implements body.
func (b *sqlBody) Run(_ spi.Session, call *spi.Call) (pgtypes.Value, error) {
	f := &sqlFrame{fn: call.Function}
	b.r.stack.Push(f)
	defer b.r.stack.Pop()

	v, err := b.run(f, call)
	if err != nil {
		return pgtypes.Null(), f.report(err)
	}

	return v, nil
}

func (b *sqlBody) run(f *sqlFrame, call *spi.Call) (pgtypes.Value, error) {
	statements := b.script.statements
	fn := call.Function
	if len(statements) == 0 {
		_, err := b.checkResult()
		return pgtypes.Null(), err
	}

	for i := range statements {
		s := &statements[i]
		last := i == len(statements)-1
		f.statement = 0
		if err := b.r.Interrupted(); err != nil {
			return pgtypes.Null(), err
		}

		wholeRow := false
		res, err := s.run(func() (_ []pgtypes.Value, err error) {
			if s.plan != nil && s.plan.Procedure() != nil && s.columns != nil {
				return nil, errCallWithOutput()
			}

			if last {
				if wholeRow, err = b.checkResult(); err != nil {
					return nil, err
				}
			}

			f.statement = i + 1
			f.inlined = len(statements) == 1 && s.expression && !fn.SecurityDefiner &&
				!fn.ReturnsSet && !fn.Procedure && len(fn.Settings) == 0
			return b.params.values(call.Args), nil
		}, fn.Volatility != 'v')

		switch {
		case errors.Is(err, spi.ErrTransaction):
			err = sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s is not allowed in an SQL function", s.commandName())
		case errors.Is(err, spi.ErrCopy):
			err = sqlstate.New(sqlstate.FeatureNotSupported, "cannot COPY to/from client in an SQL function")
		case err != nil:
		case last && call.Result.OID != pgtypes.Void:
			if call.Cursor != nil && !s.expression && res.plan != nil && !res.plan.Changes() {
				b.suspend(f, res, call, wholeRow)
				return pgtypes.Null(), nil
			}
			return b.returnRows(res, call, wholeRow)
		default:
			err = res.drain()
		}

		if err != nil {
			return pgtypes.Null(), err
		}
	}

	return pgtypes.Null(), nil
}

// sqlFrame is a running function. It implements spi.Frame.
type sqlFrame struct {
	fn        *engine.Function
	statement int // number of the running statement, or 0 while it is being analyzed
	// inlined is set if PostgreSQL would replace the call by the body, so that the function is not in any CONTEXT.
	inlined bool
}

// Context implements spi.Frame.
func (f *sqlFrame) Context() string {
	switch {
	case f.inlined:
		return ""
	case f.statement == 0:
		return `SQL function "` + f.fn.Name + `" during startup`
	}

	return `SQL function "` + f.fn.Name + `" statement ` + strconv.Itoa(f.statement)
}

// report adds the function to the context of an error.
func (f *sqlFrame) report(err error) error {
	return spi.WithContext(spi.InQuery(err, f.fn.Body, 0), f.Context())
}
