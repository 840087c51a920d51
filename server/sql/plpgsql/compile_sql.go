package plpgsql

import (
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// This file finds the SQL that is embedded in a body. The compiler only needs to know where it ends.

func dotted(names []string) string { return strings.Join(names, ".") }

// nestingOf returns 1 for an opening parenthesis or bracket, -1 for a closing one, and otherwise 0.
func nestingOf(t token) int {
	switch {
	case t.is("("), t.is("["):
		return 1
	case t.is(")"), t.is("]"):
		return -1
	}

	return 0
}

// skipTo consumes tokens up to the first of the terminators that is not in parentheses or brackets. what names the
// skipped text in the error message.
func (c *compiler) skipTo(what string, terminators ...string) {
	for depth := 0; depth > 0 || !c.sees(terminators...); c.next() {
		ended := c.atEnd() || c.sees(";")
		depth += nestingOf(c.peek())
		if depth < 0 || (ended && depth > 0) {
			c.syntaxError("mismatched parentheses")
		}
		if ended {
			throw(c.errorAt(c.peek(), sqlstate.SyntaxError, `missing "%s" at end of SQL %s`,
				strings.ToUpper(terminators[0]), what))
		}
	}
}

// expression compiles an expression that ends at one of the terminators.
func (c *compiler) expression(terminators ...string) *query {
	first := c.at
	c.skipTo("expression", terminators...)
	return c.expressionFrom(first)
}

// expressionFrom compiles the tokens that were consumed since first as an expression.
func (c *compiler) expressionFrom(first int) *query {
	if first == c.at {
		c.syntaxError("missing expression")
	}
	return c.newQuery(asExpression, c.textFrom(first), first)
}

// newQuery adds SQL text to the program. first is the index of the token at which the text starts.
func (c *compiler) newQuery(form form, text string, first int) *query {
	q := &query{form: form, text: text, shown: text, visible: c.visible}
	c.program.queries = append(c.program.queries, q)
	parsed, err := parser.ParseMetered(c.s.Meter(), q.sql(), c.s.Strings())
	switch code := sqlstate.CodeOf(err); {
	case err == nil:
		q.simple = form != asStatement && isSimple(parsed)
	case code == sqlstate.SyntaxError && c.validating:
		offset := max(sqlstate.From(err).Position-len(q.prefix())-1, 0)
		throw(sqlstate.CopyAt(err, c.position(c.list[first])+offset))
	default:
		// The error is reported if the statement runs. Only a cancellation must not wait until then.
		if err := c.s.Interrupted(); err != nil {
			throw(err)
		}
	}

	return q
}

// isSimple reports whether an expression reads no table. PostgreSQL evaluates such an expression without running a
// query, so it does not appear in the CONTEXT of an error.
func isSimple(parsed parser.Result) bool {
	s, ok := parsed.Stmts[0].Stmt.(*parser.SelectStmt)
	return ok && len(s.From) == 0 && s.Where == nil && len(parser.NodesIn[*parser.SubLink](s)) == 0
}

// sqlStatement compiles an SQL statement, and removes its INTO clause.
func (c *compiler) sqlStatement(at source) statement {
	s := &sqlStatement{source: at}
	first := c.at
	var intoStart, intoEnd int
	definesRoutine := c.definesRoutine()
	for depth := 0; depth > 0 || !c.sees(";"); {
		if c.atEnd() {
			c.syntaxError("unexpected end of function definition")
		}

		t := c.next()
		switch previous := c.list[max(c.at-2, first)]; {
		case definesRoutine && (t.is("begin") || t.is("case")):
			depth++
		case definesRoutine && t.is("end"):
			depth--
		case t.is("into") && !previous.is("insert") && !previous.is("merge") && !c.list[first].is("import"):
			if s.into != nil {
				c.syntaxErrorAt(t, "INTO specified more than once")
			}
			s.into = c.into()
			intoStart = t.Start
			intoEnd = c.list[c.at-1].End
		default:
			depth = max(depth+nestingOf(t), 0)
		}
	}

	text := c.textFrom(first)
	if s.into != nil { // Spaces replace the clause, so that the positions of errors stay correct.
		blank := strings.Repeat(" ", utf8.RuneCountInString(c.text[intoStart:intoEnd]))
		text = strings.TrimRight(c.text[c.list[first].Start:intoStart]+blank+c.text[intoEnd:c.list[c.at-1].End],
			" \t\r\n")
	}

	s.query = c.newQuery(asStatement, text, first)
	return s
}

// definesRoutine reports whether the next statement creates a function or a procedure. Its BEGIN ATOMIC body can
// contain semicolons.
func (c *compiler) definesRoutine() bool {
	object := c.ahead(1)
	if object.is("or") {
		object = c.ahead(3)
	}
	return c.sees("create") && (object.is("function") || object.is("procedure"))
}

// into compiles [STRICT] target [, …].
func (c *compiler) into() *into {
	strict := c.accept("strict")
	target := c.targets()
	if target.row != nil && c.sees(",") {
		throw(c.errorAt(c.peek(), sqlstate.SyntaxError, "record variable cannot be part of multiple-item INTO list"))
	}

	target.strict = strict
	return &target
}

// targets compiles one row variable or a list of scalar variables.
func (c *compiler) targets() (target into) {
	for more := true; more; more = c.accept(",") {
		t := c.peek()
		r := c.assignable()
		if r.field == "" && r.variable.isRow() {
			if target.list != nil {
				throw(c.errorAt(t, sqlstate.SyntaxError, `"%s" is not a scalar variable`, r.variable.name))
			}
			return into{row: r.variable}
		}

		target.list = append(target.list, r)
	}

	return target
}

// assignable compiles the name of a variable or field that a statement assigns.
func (c *compiler) assignable() reference {
	names, length := c.dottedName()
	if names == nil {
		c.unexpected()
	}

	r := c.visible.lookup(names)
	if r.variable == nil {
		throw(c.errorAt(c.peek(), sqlstate.SyntaxError, `"%s" is not a known variable`, dotted(names)))
	}
	if r.variable.constant {
		throw(errConstant(r.variable).At(c.position(c.peek())))
	}

	c.at += length
	return r
}

func errConstant(v *variable) *sqlstate.Error {
	return sqlstate.Errorf(errorInAssignment, `variable "%s" is declared CONSTANT`, v.name)
}

// execute compiles the rest of EXECUTE text [INTO …] [USING …]. The clauses may be in either order.
func (c *compiler) execute(at source) statement {
	s := &sqlStatement{source: at, query: c.expression(";", "into", "using"), dynamic: true}
	for {
		switch {
		case s.into == nil && c.accept("into"):
			s.into = c.into()
		case s.using == nil && c.accept("using"):
			s.using = c.expressions(";", "into")
		default:
			return s
		}
	}
}

// expressions compiles a list of expressions that are separated by commas.
func (c *compiler) expressions(terminators ...string) (list []*query) {
	terminators = append(terminators, ",")
	for more := true; more; more = c.accept(",") {
		list = append(list, c.expression(terminators...))
	}
	return list
}

// command compiles a query, or EXECUTE text [USING …].
func (c *compiler) command(terminator string) command {
	if !c.accept("execute") {
		first := c.at
		c.skipTo("statement", terminator)
		return command{query: c.statementFrom(first)}
	}

	dynamic := command{query: c.expression(terminator, "using"), dynamic: true}
	if c.accept("using") {
		dynamic.using = c.expressions(terminator)
	}

	return dynamic
}

// statementFrom compiles the tokens that were consumed since first as an SQL statement.
func (c *compiler) statementFrom(first int) *query {
	if first == c.at {
		c.syntaxError("missing SQL statement")
	}
	return c.newQuery(asStatement, c.textFrom(first), first)
}

// perform compiles PERFORM, which stands for SELECT.
func (c *compiler) perform(at source) statement {
	first := c.at
	c.skipTo("statement", ";")
	// The text starts one character late, because SELECT is shorter than PERFORM.
	c.list[first].Start++
	return &perform{source: at, query: c.newQuery(asStatement, "SELECT"+c.textFrom(first)[len("SELECT"):], first)}
}

// call compiles CALL or DO. It notes which arguments are variables, because they receive the output parameters.
func (c *compiler) call(at source) statement {
	s := &callStatement{source: at}
	first := c.at

	if c.sees("call") {
		c.skipTo("statement", ";", "(")
		for c.accept("(", ",") && !c.sees(")") {
			s.arguments = append(s.arguments, c.argument())
		}
		c.accept(")")
	}

	c.skipTo("statement", ";")
	s.query = c.statementFrom(first)
	return s
}

func (c *compiler) argument() (a argument) {
	if c.ahead(1).is("=>") || c.ahead(1).is(":=") {
		a.name = c.next().Text
		c.next()
	}
	if names, length := c.dottedName(); names != nil && (c.ahead(length).is(",") || c.ahead(length).is(")")) {
		a.target = c.visible.lookup(names)
	}

	c.skipTo("statement", ")", ",")
	return a
}
