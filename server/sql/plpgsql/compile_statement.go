package plpgsql

import (
	"fmt"
	"strings"

	"seqd/protocol/sqlstate"
)

// statements compiles statements up to the keyword that ends their list.
func (c *compiler) statements() (list []statement) {
	c.nesting++
	if c.nesting > maxNesting {
		throw(c.errorAt(c.peek(), sqlstate.StatementTooComplex,
			"PL/pgSQL statements are nested more than %d levels deep", maxNesting))
	}

	c.program.depth = max(c.program.depth, c.nesting)
	for c.startsAssignment() || !c.sees("end", "exception", "when", "else", "elsif", "elseif") {
		if !c.accept("null") {
			list = append(list, c.statement())
		}
		c.expect(";")
	}

	c.nesting--
	return list
}

// startsAssignment reports whether the next tokens are the target of an assignment. Most keywords of PL/pgSQL are
// not reserved, so this test comes before any test for a keyword.
func (c *compiler) startsAssignment() bool {
	names, length := c.dottedName()
	after := c.ahead(length)
	return names != nil && (after.is(":=") || after.is("=") || after.is("["))
}

// statement compiles one statement without its semicolon.
func (c *compiler) statement() statement {
	label := c.label()
	at := source{line: c.peek().line, kind: strings.ToUpper(c.peek().Text)}
	switch {
	case c.sees("declare", "begin"):
		return c.block(label)
	case c.sees("loop", "while"):
		return c.whileLoop(at, label)
	case c.accept("for"):
		return c.forLoop(at, label)
	case c.accept("foreach"):
		return c.arrayLoop(at, label)
	case label != "":
	case c.startsAssignment():
		return c.assignment(source{at.line, "assignment"})
	case c.accept("if"):
		return c.ifStatement(at)
	case c.accept("case"):
		return c.caseStatement(at)
	case c.sees("exit", "continue"):
		return c.jump(at)
	case c.sees("return"):
		return c.returnStatement(at)
	case c.accept("raise"):
		return c.raise(at)
	case c.accept("assert"):
		return c.assert(at)
	case c.accept("get"):
		return c.diagnostics(at)
	case c.accept("execute"):
		return c.execute(at)
	case c.sees("perform"):
		return c.perform(at)
	case c.sees("call", "do"):
		return c.call(at)
	case c.sees("open", "fetch", "move", "close"):
		c.rejectCursor()
	case c.sees("commit", "rollback"):
		c.unsupported("transaction control is not supported in PL/pgSQL", "Commit in the client, between the calls.")
	case c.peek().isName():
		return c.sqlStatement(source{at.line, "SQL statement"})
	}

	c.unexpected()
	return nil
}

// assignment compiles target [subscripts] := expression.
func (c *compiler) assignment(at source) statement {
	first := c.at
	s := &assignment{source: at, target: c.assignable()}
	for c.accept("[") {
		var sub subscript
		if !c.sees(":") {
			sub.upper = c.expression("]", ":")
		}

		sub.slice = c.accept(":")
		if sub.slice {
			sub.lower = sub.upper
			sub.upper = nil
			if !c.sees("]") {
				sub.upper = c.expression("]")
			}
		}

		c.expect("]")
		s.subscripts = append(s.subscripts, sub)
	}

	if c.sees(".") {
		c.unsupported("assignment to a field of an array element is not supported", "Assign the whole element.")
	}
	if !c.accept(":=", "=") {
		c.unexpected()
	}

	s.value = c.expression(";")
	s.value.form, s.value.shown = asAssignment, c.textFrom(first)
	return s
}

func (c *compiler) ifStatement(at source) statement {
	s := &choice{source: at}
	for more := true; more; more = c.accept("elsif", "elseif") {
		s.branches = append(s.branches, c.branch(c.expression("then")))
	}

	if c.accept("else") {
		s.otherwise = c.statements()
	}

	c.expect("end", "if")
	return s
}

func (c *compiler) branch(condition *query) branch {
	c.expect("then")
	return branch{condition, c.statements()}
}

// caseStatement compiles CASE. In the simple form, each condition compares a hidden variable with a list of values.
func (c *compiler) caseStatement(at source) statement {
	s := &choice{source: at}
	if !c.sees("when") {
		s.operand = c.expression("when")
		s.hidden = c.declare(fmt.Sprintf("__Case__Variable_%d__", len(c.program.variables)), intType)
	}

	for c.accept("when") {
		condition := c.expression("then")
		if s.hidden != nil {
			condition.text = `"` + s.hidden.name + `" IN (` + condition.text + `)`
			condition.shown = condition.text
		}
		s.branches = append(s.branches, c.branch(condition))
	}

	s.mustMatch = !c.accept("else")
	if !s.mustMatch {
		s.otherwise = c.statements()
	}

	c.expect("end", "case")
	return s
}

// returnStatement compiles RETURN, RETURN NEXT and RETURN QUERY.
func (c *compiler) returnStatement(at source) statement {
	p, keyword := c.program, c.next()
	if c.sees("next", "query") {
		return c.returnRows(at, keyword)
	}

	reject := func(code sqlstate.Code, message string) *sqlstate.Error {
		return c.errorAt(c.peek(), code, "%s", message)
	}
	switch {
	case !p.function.ReturnsSet && !p.returnsVoid() && len(p.outputs) == 0:
		return &returnStatement{source: at, value: c.expression(";")}
	case c.sees(";"):
	case p.function.ReturnsSet:
		throw(reject(sqlstate.DatatypeMismatch, "RETURN cannot have a parameter in function returning set").
			WithHint("Use RETURN NEXT or RETURN QUERY."))
	case !p.returnsVoid():
		throw(reject(sqlstate.DatatypeMismatch, "RETURN cannot have a parameter in function with OUT parameters"))
	case p.function.Procedure:
		throw(reject(sqlstate.SyntaxError, "RETURN cannot have a parameter in a procedure"))
	default:
		throw(reject(sqlstate.DatatypeMismatch, "RETURN cannot have a parameter in function returning void"))
	}

	return &returnStatement{source: at}
}

func (c *compiler) returnRows(at source, keyword token) statement {
	at.kind += " " + strings.ToUpper(c.peek().Text)
	if !c.program.function.ReturnsSet {
		throw(c.errorAt(keyword, sqlstate.DatatypeMismatch, "cannot use %s in a non-SETOF function", at.kind))
	}
	if c.next().is("query") {
		return &returnQuery{source: at, rows: c.command(";")}
	}
	if len(c.program.outputs) == 0 {
		return &returnNext{source: at, value: c.expression(";")}
	}
	if !c.sees(";") {
		throw(c.errorAt(c.peek(), sqlstate.DatatypeMismatch,
			"RETURN NEXT cannot have a parameter in function with OUT parameters"))
	}

	return &returnNext{source: at}
}
