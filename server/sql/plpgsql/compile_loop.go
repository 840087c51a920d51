package plpgsql

import (
	"strconv"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// loopBody compiles LOOP statements END LOOP [label]. If counter is not "", the loop declares that variable.
func (c *compiler) loopBody(at source, label, counter string) (l loop, v *variable) {
	c.expect("loop")
	l = loop{source: at, scope: c.enter(label, true)}
	defer c.leave()

	if counter != "" {
		v = c.declare(counter, intType)
	}

	l.body = c.statements()
	c.expect("end", "loop")
	c.endLabel(label)
	return l, v
}

func (c *compiler) whileLoop(at source, label string) statement {
	s := &whileLoop{}
	if c.accept("while") {
		s.condition = c.expression("loop")
	}
	s.loop, _ = c.loopBody(at, label, "")
	return s
}

// forLoop compiles the rest of a FOR loop. The loop counts if its source contains "..", and otherwise reads a query.
func (c *compiler) forLoop(at source, label string) statement {
	first := c.at
	c.skipTo("expression", "in")
	in := c.at
	c.skipTo("expression", "loop", "..")
	counts := c.sees("..")
	c.at = first

	if counts {
		return c.integerLoop(at, label)
	}
	if source := c.list[in+1]; source.is("reverse") && !c.list[in+2].is("(") {
		throw(c.errorAt(source, sqlstate.SyntaxError, "cannot specify REVERSE in query FOR loop"))
	}

	c.at = in + 1
	if c.namesCursor() {
		c.rejectCursor()
	}

	c.at = first
	s := &queryLoop{
		target: c.loopTarget("loop variable of loop over rows must be a record variable or list of scalar variables"),
	}
	c.expect("in")

	s.rows = c.command("loop")
	if s.rows.dynamic {
		at.kind = "FOR over EXECUTE statement"
	} else {
		at.kind = "FOR over SELECT rows"
	}

	s.loop, _ = c.loopBody(at, label, "")
	return s
}

// namesCursor reports whether the source of a FOR loop is a variable, which could only be a cursor.
func (c *compiler) namesCursor() bool {
	names, length := c.dottedName()
	return names != nil && c.ahead(length).is("loop") && c.visible.lookup(names).variable != nil
}

// loopTarget compiles the variables that a loop assigns. unknown is the message for a name that is not a variable.
func (c *compiler) loopTarget(unknown string) into {
	if names, _ := c.dottedName(); len(names) == 1 && !c.ahead(1).is(",") && c.visible.lookup(names).variable == nil {
		throw(c.errorAt(c.peek(), sqlstate.SyntaxError, "%s", unknown))
	}
	return c.targets()
}

func (c *compiler) integerLoop(at source, label string) statement {
	counter := c.peek()
	c.name()
	if c.sees(",") {
		throw(c.errorAt(counter, sqlstate.SyntaxError, "integer FOR loop must have only one target variable"))
	}

	c.expect("in")
	s := &integerLoop{reverse: c.accept("reverse"), from: c.expression("..")}
	c.expect("..")
	s.to = c.expression("loop", "by")

	if c.accept("by") {
		s.by = c.expression("loop")
	}

	at.kind = "FOR with integer loop variable"
	s.loop, s.counter = c.loopBody(at, label, counter.Text)
	return s
}

// arrayLoop compiles the rest of FOREACH target [SLICE n] IN ARRAY expression LOOP ….
func (c *compiler) arrayLoop(at source, label string) statement {
	s := &arrayLoop{target: c.loopTarget("loop variable of FOREACH must be a known variable or list of variables")}
	if c.accept("slice") {
		if c.peek().Class != parser.TokenInteger {
			c.unexpected()
		}
		s.slice = must(strconv.Atoi(c.next().Text))
	}

	c.expect("in", "array")
	s.array = c.expression("loop")
	at.kind = "FOREACH over array"
	s.loop, _ = c.loopBody(at, label, "")

	return s
}

// jump compiles EXIT or CONTINUE [label] [WHEN condition].
func (c *compiler) jump(at source) statement {
	keyword := c.next()
	s := &jump{source: at, flow: flowExit, target: c.visible.scope.innermostLoop()}
	if keyword.is("continue") {
		s.flow = flowContinue
	}

	switch label := c.peek(); {
	case label.isName():
		c.next()
		s.target = c.visible.scope.labeled(label.Text)
		if s.target == nil {
			throw(c.errorAt(label, sqlstate.SyntaxError,
				`there is no label "%s" attached to any block or loop enclosing this statement`, label.Text))
		}
		if s.flow == flowContinue && !s.target.isLoop {
			throw(c.errorAt(label, sqlstate.SyntaxError, `block label "%s" cannot be used in CONTINUE`, label.Text))
		}
	case s.target != nil:
	case s.flow == flowExit:
		throw(c.errorAt(keyword, sqlstate.SyntaxError, "EXIT cannot be used outside a loop, unless it has a label"))
	default:
		throw(c.errorAt(keyword, sqlstate.SyntaxError, "CONTINUE cannot be used outside a loop"))
	}

	if c.accept("when") {
		s.condition = c.expression(";")
	}

	return s
}
