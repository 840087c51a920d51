package plpgsql

import (
	"slices"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
	"seqd/server/sql/spi"
)

// label compiles an optional <<label>>.
func (c *compiler) label() string {
	if !c.accept("<<") {
		return ""
	}
	label := c.name()
	c.expect(">>")
	return label
}

// endLabel compiles the optional label after END or END LOOP.
func (c *compiler) endLabel(label string) {
	if !c.peek().isName() {
		return
	}

	switch end := c.next(); {
	case label == "":
		throw(c.errorAt(end, sqlstate.SyntaxError, `end label "%s" specified for unlabeled block`, end.Text))
	case label != end.Text:
		throw(c.errorAt(end, sqlstate.SyntaxError, `end label "%s" differs from block's label "%s"`, end.Text, label))
	}
}

// block compiles [DECLARE …] BEGIN … [EXCEPTION …] END [label].
func (c *compiler) block(label string) *block {
	b := &block{scope: c.enter(label, false)}
	defer c.leave()

	if c.accept("declare") {
		for !c.sees("begin") {
			if c.sees("<<") {
				throw(c.errorAt(c.peek(), sqlstate.SyntaxError, "block label must be placed before DECLARE, not after"))
			}
			if !c.accept("declare") {
				c.declaration(b)
			}
		}
	}

	b.source = source{c.peek().line, "statement block"}
	c.expect("begin")
	b.body = c.statements()

	if c.accept("exception") {
		b.sqlState, b.sqlErrM = c.declare("sqlstate", textType), c.declare("sqlerrm", textType)
		b.sqlState.constant = true
		b.sqlErrM.constant = true
		for len(b.handlers) == 0 || c.sees("when") {
			b.handlers = append(b.handlers, c.handler())
		}
	}

	c.expect("end")
	c.endLabel(label)
	return b
}

// handler compiles WHEN condition [OR condition …] THEN statements.
func (c *compiler) handler() (h handler) {
	c.expect("when")
	for more := true; more; more = c.accept("or") {
		switch name := c.name(); name {
		case "others":
			h.conditions = append(h.conditions, conditionOthers)
		case "sqlstate":
			h.conditions = append(h.conditions, c.sqlState())
		default:
			h.conditions = append(h.conditions, must(conditionCodes(name))...)
		}
	}

	c.expect("then")
	h.body = c.statements()
	return h
}

// sqlState compiles the string constant after SQLSTATE.
func (c *compiler) sqlState() sqlstate.Code {
	if c.peek().Class != parser.TokenString {
		c.unexpected()
	}
	if !isSQLState(c.peek().Text) {
		c.syntaxError("invalid SQLSTATE code")
	}

	return sqlstate.Code(c.next().Text)
}

// declaration compiles the declaration of a variable or an alias.
func (c *compiler) declaration(b *block) {
	name := c.peek()
	if _, taken := b.scope.names[name.Text]; taken && name.isName() {
		c.syntaxError("duplicate declaration")
	}

	c.name()
	c.checkShadowing(name)

	switch {
	case c.sees("cursor", "scroll"), c.sees("no") && c.ahead(1).is("scroll"):
		c.rejectCursor()
	case c.accept("alias"):
		c.expect("for")
		c.alias(name.Text, c.aliased())
		c.expect(";")
		return
	}

	constant := c.accept("constant")
	typ := c.dataType()
	if isPseudoType(typ.OID) {
		throw(sqlstate.Errorf(sqlstate.FeatureNotSupported, `variable "%s" has pseudo-type %s`,
			name.Text, c.s.TypeName(typ)))
	}
	if c.sees("collate") {
		c.unsupported("COLLATE is not supported in a declaration",
			"Put the COLLATE clause in the expressions that use the variable.")
	}

	not := c.peek()
	if c.accept("not") {
		c.expect("null")
	}

	var initial *query
	if c.accept(":=", "=", "default") {
		initial = c.expression(";")
	} else if not.is("not") {
		throw(c.errorAt(not, sqlstate.NullValueNotAllowed,
			`variable "%s" must have a default value, since it's declared NOT NULL`, name.Text))
	}

	c.expect(";")
	v := c.declare(name.Text, typ)
	v.line, v.constant, v.notNull, v.initial = name.line, constant, not.is("not"), initial
	b.variables = append(b.variables, v)
}

// checkShadowing reports a declaration that hides a variable, if the extra check shadowed_variables is on. Only
// CREATE FUNCTION makes this check.
func (c *compiler) checkShadowing(name token) {
	if c.program.signature != "" || c.visible.lookup([]string{name.Text}).variable == nil {
		return
	}

	severity, _ := extraCheck(c.s, "shadowed_variables")
	if severity == "" {
		return
	}

	e := c.errorAt(name, sqlstate.DuplicateAlias, `variable "%s" shadows a previously defined variable`, name.Text)
	e.Severity = severity
	if severity == sqlstate.SeverityError {
		throw(e)
	}

	e = spi.InQuery(e, c.text, 0)
	spi.InDefinition(e, c.text, c.s.QueryText())
	c.s.Notice(e)
}

// aliased compiles the variable after ALIAS FOR.
func (c *compiler) aliased() *variable {
	names, length := c.dottedName()
	if names == nil {
		c.unexpected()
	}

	r := c.visible.lookup(names)
	if r.variable == nil || r.field != "" {
		throw(c.errorAt(c.peek(), sqlstate.UndefinedObject, `variable "%s" does not exist`, dotted(names)))
	}

	c.at += length
	return r.variable
}

// dataType compiles the type of a variable.
func (c *compiler) dataType() spi.Type {
	if names, length := c.dottedName(); names != nil && c.ahead(length).is("%") {
		switch suffix := c.ahead(length + 1); {
		case suffix.is("rowtype"):
			c.at += length + 2
			return must(c.s.RowType(must(parser.MakeRangeVar(names))))
		case suffix.is("type"):
			if typ, ok := c.typeOf(names); ok {
				c.at += length + 2
				return typ
			}
		}
	}

	first := c.at
	for depth := 0; !c.sees("collate", "not", "=", ":=", "default", ";") && (depth > 0 || !c.sees(",", ")")); {
		if c.atEnd() {
			c.syntaxError("incomplete data type declaration")
		}
		depth += nestingOf(c.next())
	}

	if first == c.at {
		c.syntaxError("missing data type declaration")
	}

	name, err := parser.ParseTypeName(c.textFrom(first))
	if err != nil {
		throw(spi.WithContext(sqlstate.CopyAt(err, c.position(c.list[first])),
			`invalid type name "`+sqlstate.Clip(c.textFrom(first))+`"`))
	}

	typ, err := c.s.ResolveType(&name)
	if err != nil {
		throw(sqlstate.CopyAt(err, c.position(c.list[first])))
	}

	return typ
}

// typeOf resolves name%TYPE, where name is a variable or a column.
func (c *compiler) typeOf(names []string) (spi.Type, bool) {
	if r := c.visible.lookup(names); r.variable != nil && r.field == "" {
		return r.variable.typ, true
	}

	last := len(names) - 1
	if last == 0 {
		return spi.Type{}, false
	}

	row, err := c.s.RowType(must(parser.MakeRangeVar(names[:last])))
	if err != nil && sqlstate.CodeOf(err) != sqlstate.UndefinedTable {
		throw(err)
	}

	i := slices.IndexFunc(row.Fields, func(f spi.Field) bool { return f.Name == names[last] })
	if i < 0 {
		return spi.Type{}, false
	}

	return row.Fields[i].Type, true
}
