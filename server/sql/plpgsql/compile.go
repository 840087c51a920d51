package plpgsql

import (
	"fmt"
	"strconv"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/budget"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
	"seqd/server/sql/spi"
)

const (
	// bytesPerToken is the approximate memory that one token needs, including its share of the syntax tree.
	bytesPerToken = 96
	// maxNesting limits how deeply statements can be nested.
	maxNesting = 1000
)

// compiler is a recursive-descent parser that resolves the names of variables and types as it goes. Its methods
// report an error by panicking with a compileError.
type compiler struct {
	tokens
	s       spi.Session
	program *Program
	visible visible
	nesting int
	// validating is set for CREATE FUNCTION and DO. Only then are syntax errors in embedded SQL reported early.
	validating bool
}

type compileError struct{ err error }

func throw(err error) { panic(compileError{err}) }

// must returns v, or throws err.
func must[T any](v T, err error) T {
	if err != nil {
		throw(err)
	}
	return v
}

func compile(s spi.Session, call *spi.Call, signature string, validating bool) (*Program, error) {
	fn := call.Function
	c := &compiler{
		s:          s,
		validating: validating,
		program:    &Program{function: fn, signature: signature, result: call.Result},
	}
	c.text = fn.Body
	var account budget.Account
	account.Reset(s.Budget())
	defer account.Close()

	err := parser.Scan(s.Meter(), fn.Body, s.Strings(), func(t parser.Token) error {
		c.append(t)
		return account.Take(bytesPerToken)
	})
	if err == nil {
		c.program.size = bytesPerToken*len(c.list) + len(fn.Body)
		err = c.function(call)
	}
	if err == nil {
		return c.program, nil
	}

	e := spi.InQuery(err, fn.Body, 0)
	if validating && spi.InDefinition(e, fn.Body, s.QueryText()) {
		return nil, e
	}

	return nil, spi.WithContext(e, fmt.Sprintf(`compilation of PL/pgSQL function "%s" near line %d`,
		fn.Name, c.lastLine()))
}

// function compiles the whole body.
func (c *compiler) function(call *spi.Call) (err error) {
	defer func() {
		if r := recover(); r != nil {
			thrown, ok := r.(compileError)
			if !ok {
				panic(r)
			}
			err = thrown.err
		}
	}()

	p := c.program
	c.enter(p.function.Name, false)
	c.parameters(call)
	p.found = c.declare("found", boolType)
	c.options()
	p.body = c.block(c.label())
	c.accept(";")

	if !c.atEnd() {
		c.unexpected()
	}

	return nil
}

// triggerVariables lists the special variables of a trigger function. frame.setTrigger assigns them.
var triggerVariables = []spi.Field{
	{Name: "new", Type: recordType},
	{Name: "old", Type: recordType},
	{Name: "tg_name", Type: nameType},
	{Name: "tg_when", Type: textType},
	{Name: "tg_level", Type: textType},
	{Name: "tg_op", Type: textType},
	{Name: "tg_relid", Type: scalar(pgtypes.Oid)},
	{Name: "tg_relname", Type: nameType},
	{Name: "tg_table_name", Type: nameType},
	{Name: "tg_table_schema", Type: nameType},
	{Name: "tg_nargs", Type: intType},
	{Name: "tg_argv", Type: scalar(pgtypes.TextArray)},
}

// parameters declares the variables of the outermost scope.
func (c *compiler) parameters(call *spi.Call) {
	p := c.program
	fn := call.Function
	switch {
	case pgtypes.OID(fn.Result) == pgtypes.EventTrigger:
		throw(sqlstate.New(sqlstate.FeatureNotSupported, "event triggers are not supported"))
	case p.isTrigger() && len(fn.Params) > 0:
		throw(sqlstate.New(sqlstate.InvalidFunctionDefinition, "trigger functions cannot have declared arguments").
			WithHint("The arguments of the trigger can be accessed through TG_NARGS and TG_ARGV instead."))
	case p.isTrigger():
		if call.Trigger == nil && !c.validating {
			throw(errNotTrigger())
		}
		for _, special := range triggerVariables {
			p.trigger = append(p.trigger, c.declare(special.Name, special.Type))
		}
		return
	case isPseudoType(p.result.OID) && !p.returnsVoid():
		throw(sqlstate.Errorf(sqlstate.FeatureNotSupported, "PL/pgSQL functions cannot return type %s",
			c.s.TypeName(p.result)))
	}

	for i, param := range fn.Params {
		if isPseudoType(call.Params[i].OID) {
			throw(sqlstate.Errorf(sqlstate.FeatureNotSupported, "PL/pgSQL functions cannot accept type %s",
				c.s.TypeName(call.Params[i])))
		}

		v := c.declare("$"+strconv.Itoa(i+1), call.Params[i])
		if param.Name != "" {
			if _, taken := c.visible.scope.names[param.Name]; taken {
				throw(sqlstate.Errorf(sqlstate.InvalidFunctionDefinition,
					`parameter name "%s" used more than once`, param.Name))
			}
			v.name = param.Name
			c.alias(param.Name, v)
		}

		if param.IsInput() {
			p.inputs = append(p.inputs, v)
		}
		if param.IsOutput() {
			p.outputs = append(p.outputs, v)
		}
	}

	if pgtypes.IsPolymorphic(pgtypes.OID(fn.Result)) && len(p.outputs) == 0 {
		c.declare("$0", p.result)
	}
}

func errNotTrigger() error {
	return sqlstate.New(sqlstate.FeatureNotSupported, "trigger functions can only be called as triggers")
}

// isPseudoType reports whether no variable can have the type.
func isPseudoType(oid pgtypes.OID) bool {
	return pgtypes.IsPseudo(oid) && oid != pgtypes.Record && oid != pgtypes.ArrayOf(pgtypes.Record)
}

// conflictRules lists the values of plpgsql.variable_conflict.
var conflictRules = map[string]spi.Conflict{
	"error":        spi.Ambiguous,
	"use_variable": spi.UseVariable,
	"use_column":   spi.UseColumn,
}

// options compiles the directives at the start of a body, such as #variable_conflict. Their defaults are settings.
func (c *compiler) options() {
	p := c.program
	p.conflict = conflictRules[must(c.s.Setting("plpgsql.variable_conflict"))]
	p.printStrictParams = must(c.s.Setting("plpgsql.print_strict_params")) == "on"
	for c.accept("#") {
		switch {
		case c.accept("variable_conflict"):
			rule, ok := conflictRules[c.peek().Text]
			if !ok {
				c.unexpected()
			}
			c.next()
			p.conflict = rule
		case c.accept("print_strict_params"):
			value := c.name()
			if value != "on" && value != "off" {
				throw(sqlstate.Errorf(sqlstate.InternalError, "unrecognized print_strict_params option %s", value))
			}
			p.printStrictParams = value == "on"
		case c.accept("option"): // This debugging aid prints to the server's standard output in PostgreSQL.
			c.expect("dump")
		default:
			c.unexpected()
		}
	}
}

// enter opens a scope, and leave closes it.
func (c *compiler) enter(label string, isLoop bool) *scope {
	c.visible.scope = &scope{outer: c.visible.scope, label: label, isLoop: isLoop}
	return c.visible.scope
}

func (c *compiler) leave() { c.visible.scope = c.visible.scope.outer }

// declare adds a variable to the current scope.
func (c *compiler) declare(name string, typ spi.Type) *variable {
	v := &variable{name: name, index: len(c.program.variables), typ: typ}
	c.program.variables = append(c.program.variables, v)
	c.alias(name, v)
	return v
}

// alias adds a name for a variable to the current scope.
func (c *compiler) alias(name string, v *variable) {
	s := c.visible.scope
	if s.names == nil {
		s.names = map[string]declaration{}
	}
	s.names[name] = declaration{variable: v, order: c.visible.declared}
	c.visible.declared++
}

// unsupported rejects a feature of PL/pgSQL at the next token.
func (c *compiler) unsupported(feature, hint string) {
	throw(c.errorAt(c.peek(), sqlstate.FeatureNotSupported, "%s", feature).WithHint("%s", hint))
}

func (c *compiler) rejectCursor() {
	c.unsupported("cursors are not supported in PL/pgSQL",
		"Use FOR … IN query LOOP to read the rows of a query one at a time.")
}
