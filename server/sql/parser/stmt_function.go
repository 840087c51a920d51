package parser

import (
	"cmp"
	"slices"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// doStmt parses DoStmt.
func (p *parser) doStmt() Statement {
	p.want(kwDo)
	s := &DoStmt{}
	hasBody := false
	hasLanguage := false
	for first := true; first || p.tok.kind == tokString || p.tok.kind == kwLanguage; first = false {
		pos := p.tok.pos
		repeated := false
		if p.got(kwLanguage) {
			s.Language = p.nonReservedWordOrString()
			repeated = hasLanguage
			hasLanguage = true
		} else {
			s.Body = p.sconst()
			s.BodyPos = pos
			repeated = hasBody
			hasBody = true
		}

		if repeated && s.Err == "" {
			s.Err = "conflicting or redundant options"
			s.ErrPos = pos
		}
	}

	if !hasBody {
		s.Err = cmp.Or(s.Err, "no inline code specified")
	}
	if !hasLanguage {
		s.Language = "plpgsql"
	}

	return s
}

// callStmt parses CallStmt.
func (p *parser) callStmt() Statement {
	p.want(kwCall)
	pos := p.tok.pos
	name := p.funcName()

	if p.tok.kind != '(' {
		p.unexpected()
	}

	f, _, _ := p.application(name, pos)
	return &CallStmt{Call: f}
}

// funcName parses func_name.
func (p *parser) funcName() []string {
	if p.tok.kind.isColID() && p.peek() == '.' {
		return p.anyName()
	}
	if k := p.tok.kind; k.isColID() && !k.isTypeFunctionName() { // Such a word can only be a schema.
		p.advance()
		p.unexpected()
	}

	return []string{p.take(p.tok.kind.isTypeFunctionName())}
}

// functionName parses function_with_argtypes.
func (p *parser) functionName() (f FunctionName) {
	if k := p.tok.kind; k.isColID() && !k.isTypeFunctionName() && p.peek() != '.' {
		return FunctionName{Names: []string{p.colID()}}
	}

	f.Names = p.funcName()
	f.HasParams = p.got('(')
	if f.HasParams {
		if p.tok.kind != ')' {
			p.list(func() { f.Params = append(f.Params, p.functionParam()) })
		}
		p.want(')')
	}

	return f
}

// paramMode parses an optional arg_class.
func (p *parser) paramMode() byte {
	switch {
	case p.got(kwIn):
		if p.got(kwOut) {
			return 'b'
		}
		return 'i'
	case p.got(kwOut):
		return 'o'
	case p.got(kwInout):
		return 'b'
	case p.got(kwVariadic):
		return 'v'
	}

	return 0
}

// functionParam parses func_arg: an optional mode and an optional name in either order, and a type.
func (p *parser) functionParam() (param FunctionParam) {
	param.Mode = p.paramMode()
	if k := p.tok.kind; k.isTypeFunctionName() {
		next := p.peek()
		startsType := next.isColID() || next.isTypeFunctionName() || next == kwIn || next == kwVariadic
		if startsType && (k != kwDouble || next != kwPrecision) {
			param.Name = p.take(true)
			if param.Mode == 0 {
				param.Mode = p.paramMode()
			}
		}
	}

	param.Type = p.functionType()
	return param
}

// functionType parses func_type: a type name, or table.column%TYPE.
func (p *parser) functionType() TypeName {
	t := p.typeName()
	if p.tok.kind == '%' && len(t.Names) > 1 && t.Typmods == nil && t.ArrayDims == 0 {
		p.wants('%', kwType)
		t.PercentType = true
	}
	return t
}

// startsFunction reports whether the words after CREATE lead to FUNCTION or PROCEDURE.
func (p *parser) startsFunction() bool {
	saved := *p
	defer func() { *p = saved }()
	p.gotWords(kwOr, kwReplace)
	return p.tok.kind == kwFunction || p.tok.kind == kwProcedure
}

// createFunction parses CreateFunctionStmt, after CREATE.
func (p *parser) createFunction() Statement {
	s := &CreateFunctionStmt{Replace: p.gotWords(kwOr, kwReplace)}
	s.Procedure = p.tok.kind == kwProcedure
	p.advance()
	s.Names = p.funcName()
	p.want('(')

	if p.tok.kind != ')' {
		p.list(func() {
			param := p.functionParam()
			if p.got(kwDefault) || p.got('=') {
				start := p.tok.start
				param.Default = p.expr()
				param.DefaultText = p.expressionFrom(start)
			}
			s.Params = append(s.Params, param)
		})
	}

	p.want(')')
	if !s.Procedure && p.tok.kind == kwReturns && p.peek() != kwNull {
		p.advance()
		p.returns(s)
	}

	for {
		o, ok := p.createFunctionOption()
		if !ok {
			break
		}
		s.Options = append(s.Options, o)
	}

	start := p.tok.start
	p.standardBody(s)
	if s.Standard {
		s.BodyText = p.textFrom(start)
		s.Escapes = p.strings.Escapes
	}

	return s
}

// returns parses the rest of a RETURNS clause.
func (p *parser) returns(s *CreateFunctionStmt) {
	s.Table = p.got(kwTable)
	if !s.Table {
		t := p.functionType()
		s.Returns = &t
		return
	}

	hasOutput := slices.ContainsFunc(s.Params, func(x FunctionParam) bool { return x.Mode == 'o' || x.Mode == 'b' })
	p.want('(')

	p.list(func() {
		s.Params = append(s.Params, FunctionParam{
			Mode: 't',
			Name: p.take(p.tok.kind.isTypeFunctionName()),
			Type: p.functionType(),
		})
	})

	p.want(')')
	if hasOutput {
		p.fail(sqlstate.SyntaxError, 0, "OUT and INOUT arguments aren't allowed in TABLE functions")
	}
}

// standardBody parses opt_routine_body.
func (p *parser) standardBody(s *CreateFunctionStmt) {
	if p.tok.kind == kwReturn {
		s.Standard, s.Body = true, []RawStmt{p.routineStmt()}
		return
	}

	s.Standard = p.gotWords(kwBegin, kwAtomic)
	if !s.Standard {
		return
	}

	outer := p.down()
	for !p.got(kwEnd) {
		if p.tok.kind != ';' {
			s.Body = append(s.Body, p.routineStmt())
		}
		p.want(';')
	}

	p.up(outer)
}

// routineStmt parses routine_body_stmt. It converts RETURN to SELECT.
func (p *parser) routineStmt() RawStmt {
	start := p.tok.start
	pos := p.tok.pos
	if !p.got(kwReturn) {
		stmt := p.stmt()
		return RawStmt{Stmt: stmt, Text: p.src[start:p.prevEnd], Pos: pos}
	}

	stmt := &SelectStmt{Targets: []ResTarget{{Expr: p.expr()}}}
	return RawStmt{Stmt: stmt, Text: p.src[start:p.prevEnd], Pos: pos}
}

// createFunctionOption parses createfunc_opt_item. It returns false if no option follows.
func (p *parser) createFunctionOption() (FunctionOption, bool) {
	o := FunctionOption{Pos: p.tok.pos}
	switch {
	case p.got(kwAs):
		o.Name = "as"
		o.List = []string{p.sconst()}
		if p.got(',') {
			o.List = append(o.List, p.sconst())
		}
	case p.got(kwLanguage):
		o.Name = "language"
		o.Value = p.nonReservedWordOrString()
	case p.got(kwTransform):
		o.Name = "transform"
		p.list(func() {
			p.wants(kwFor, kwType)
			p.typeName()
		})
	case p.got(kwWindow):
		o.Name = "window"
	default:
		return p.functionOption()
	}

	return o, true
}

// functionOption parses common_func_opt_item. It returns false if no option follows.
func (p *parser) functionOption() (FunctionOption, bool) {
	o := FunctionOption{Pos: p.tok.pos}
	switch k := p.tok.kind; {
	case p.gotWords(kwCalled, kwOn, kwNull, kwInput):
		o.Name = "strict"
	case p.gotWords(kwReturns, kwNull, kwOn, kwNull, kwInput), p.got(kwStrict):
		o.Name = "strict"
		o.Bool = true
	case k == kwImmutable, k == kwStable, k == kwVolatile:
		o.Name = "volatility"
		o.Value = p.take(true)
	case p.gotWords(kwExternal, kwSecurity), p.got(kwSecurity):
		o.Name = "security"
		o.Bool = p.got(kwDefiner)
		if !o.Bool {
			p.want(kwInvoker)
		}
	case p.got(kwLeakproof):
		o.Name = "leakproof"
		o.Bool = true
	case p.gotWords(kwNot, kwLeakproof):
		o.Name = "leakproof"
	case k == kwCost, k == kwRows:
		o.Name = p.take(true)
		o.Value, _ = p.signedNumber()
	case p.got(kwSupport):
		o.Name = "support"
		o.List = p.anyName()
	case p.got(kwParallel):
		o.Name = "parallel"
		o.Value = p.colID()
	case p.got(kwSet):
		o.Name = "set"
		o.Set = &VariableSetStmt{Pos: p.tok.pos}
		p.setRest(o.Set)
	case k == kwReset:
		o.Name = "set"
		o.Set = p.resetStmt().(*VariableSetStmt)
	default:
		return o, false
	}

	return o, true
}

// alterFunction parses ALTER FUNCTION, PROCEDURE or ROUTINE, after ALTER.
func (p *parser) alterFunction() Statement {
	pos := p.tok.pos
	s := &AlterFunctionStmt{Object: functionObjects[p.tok.kind]}
	p.advance()
	s.Function = p.functionName()

	switch {
	case p.gotWords(kwRename, kwTo):
		s.NewName = p.colID()
	case p.gotWords(kwOwner, kwTo):
		owner := p.roleSpec()
		s.Owner = &owner
	case p.tok.kind == kwSet && p.peek() == kwSchema &&
		p.attempt(func() { p.wants(kwSet, kwSchema); s.NewSchema = p.colID() }):
	case p.tok.kind == kwDepends, p.tok.kind == kwNo:
		p.got(kwNo)
		p.wants(kwDepends, kwOn, kwExtension)
		p.colID()
		return &UnsupportedStmt{
			Tag: "ALTER " + strings.ToUpper(string(s.Object)) + " ... DEPENDS ON EXTENSION",
			Pos: pos,
		}
	default:
		for o, ok := p.functionOption(); ok; o, ok = p.functionOption() {
			s.Options = append(s.Options, o)
		}
		if s.Options == nil {
			p.unexpected()
		}
		p.got(kwRestrict)
	}

	return s
}

// dropFunction parses RemoveFuncStmt, after DROP.
func (p *parser) dropFunction() Statement {
	s := &DropFunctionStmt{Object: functionObjects[p.tok.kind]}
	p.advance()
	s.IfExists = p.ifExists()
	p.list(func() { s.Functions = append(s.Functions, p.functionName()) })
	s.Behavior = p.dropBehavior()
	return s
}

// ParseStandardBody parses CreateFunctionStmt.BodyText again, and returns its statements.
func ParseStandardBody(m *meter.Meter, text string, literals Strings) (Result, error) {
	r, err := ParseMetered(m, "CREATE FUNCTION f() "+text, literals)
	if err != nil {
		return Result{}, err
	}
	return Result{Stmts: r.Stmts[0].Stmt.(*CreateFunctionStmt).Body}, nil
}

// IsReturn reports whether the text of a SQL-standard body, or of one of its statements, is a RETURN statement.
func IsReturn(text string) bool {
	const word = "RETURN"
	return len(text) >= len(word) && strings.EqualFold(text[:len(word)], word)
}
