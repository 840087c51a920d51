package plpgsql

import (
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// raiseLevels lists the levels of RAISE.
var raiseLevels = map[string]sqlstate.Severity{
	"exception": sqlstate.SeverityError, "warning": sqlstate.SeverityWarning, "notice": sqlstate.SeverityNotice,
	"info": sqlstate.SeverityInfo, "log": sqlstate.SeverityLog, "debug": sqlstate.SeverityDebug,
}

// raise compiles the rest of RAISE [level] [format, arguments | condition | SQLSTATE code] [USING options].
func (c *compiler) raise(at source) statement {
	s := &raise{source: at, severity: sqlstate.SeverityError, again: c.sees(";")}
	if s.again {
		return s
	}
	if severity, ok := raiseLevels[c.peek().Text]; ok && c.peek().Class == parser.TokenWord {
		s.severity = severity
		c.next()
	}

	switch {
	case c.peek().Class == parser.TokenString:
		s.format = splitFormat(c.next().Text)
		if c.accept(",") {
			s.arguments = c.expressions(";", "using")
		}
	case c.accept("sqlstate"):
		s.code = c.sqlState()
		s.condition = string(s.code)
	case !c.sees("using"):
		s.condition = c.name()
		s.code = must(conditionCodes(s.condition))[0]
	}

	if c.accept("using") {
		for more := true; more; more = c.accept(",") {
			s.options = append(s.options, c.raiseOption())
		}
	}

	switch placeholders := max(len(s.format)-1, 0); {
	case !c.sees(";"):
		c.unexpected()
	case placeholders > len(s.arguments):
		throw(sqlstate.New(sqlstate.SyntaxError, "too few parameters specified for RAISE"))
	case placeholders < len(s.arguments):
		throw(sqlstate.New(sqlstate.SyntaxError, "too many parameters specified for RAISE"))
	}

	return s
}

// splitFormat splits the format of RAISE at each placeholder. Two percent signs stand for one.
func splitFormat(format string) (parts []string) {
	var part strings.Builder
	for i := 0; i < len(format); i++ {
		switch {
		case format[i] != '%':
			part.WriteByte(format[i])
		case strings.HasPrefix(format[i:], "%%"):
			part.WriteByte('%')
			i++
		default:
			parts = append(parts, part.String())
			part.Reset()
		}
	}

	return append(parts, part.String())
}

func (c *compiler) raiseOption() raiseOption {
	if !c.sees("errcode", "message", "detail", "hint", "column", "constraint", "datatype", "table", "schema") {
		c.syntaxError("unrecognized RAISE statement option")
	}

	name := c.next().Text
	if !c.accept("=", ":=") {
		c.syntaxError(`syntax error, expected "="`)
	}

	return raiseOption{name, c.expression(";", ",")}
}

func (c *compiler) assert(at source) statement {
	s := &assert{source: at, condition: c.expression(";", ",")}
	if c.accept(",") {
		s.message = c.expression(";")
	}
	return s
}

// diagnostics compiles the rest of GET [CURRENT | STACKED] DIAGNOSTICS variable = item [, …].
func (c *compiler) diagnostics(at source) statement {
	get := c.list[c.at-1]
	s := &diagnostics{source: source{at.line, "GET DIAGNOSTICS"}}
	area := "CURRENT"
	s.stacked = c.accept("stacked")
	if s.stacked {
		s.kind = "GET STACKED DIAGNOSTICS"
		area = "STACKED"
	} else {
		c.accept("current")
	}

	c.expect("diagnostics")

	for more := true; more; more = c.accept(",") {
		t := c.peek()
		target := c.assignable()
		if (target.field == "" && target.variable.isRow()) || c.sees("[") {
			throw(c.errorAt(t, sqlstate.SyntaxError, `"%s" is not a scalar variable`, target.variable.name))
		}
		if !c.accept("=", ":=") {
			c.unexpected()
		}

		name := c.peek().Text
		_, stacked := stackedItems[name]
		if !stacked && !c.sees("row_count", "pg_context") {
			c.syntaxError("unrecognized GET DIAGNOSTICS item")
		}
		if stacked != s.stacked && name != "pg_context" {
			throw(c.errorAt(get, sqlstate.SyntaxError, "diagnostics item %s is not allowed in GET %s DIAGNOSTICS",
				strings.ToUpper(name), area))
		}

		c.next()
		s.items = append(s.items, diagnosticsItem{target, name})
	}

	return s
}
