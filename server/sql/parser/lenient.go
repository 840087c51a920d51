package parser

import (
	"slices"
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// A dump from a newer PostgreSQL can contain syntax that this parser does not know. A syntax error in one default
// would lose a whole table and its identity sequences. ParseWithoutViews therefore replaces the constructs named in
// this file with nodes that a restore can skip. All other syntax errors are still reported.

// UnsupportedExpr is an expression that uses SQL/JSON syntax. Only ParseWithoutViews creates it.
type UnsupportedExpr struct{ Pos Pos }

// Location implements Expr.
func (e *UnsupportedExpr) Location() Pos { return e.Pos }

// attempt calls read. If read fails, attempt returns the parser to its previous state and returns false.
func (p *parser) attempt(read func()) (ok bool) {
	saved := *p
	defer func() {
		if r := recover(); r != nil {
			if _, failed := r.(bailout); !failed {
				panic(r)
			}
			*p = saved
		}
	}()

	read()
	return true
}

// skipUntil consumes tokens up to the end of the statement or of the enclosing parentheses. It also stops at a token
// outside parentheses for which stop returns true. It returns the consumed text in upper case.
func (p *parser) skipUntil(stop func(kind) bool) string {
	start := p.tok.start
	for depth := 0; p.tok.kind != tokEOF && p.tok.kind != ';'; p.advance() {
		k := p.tok.kind
		if depth == 0 && (k == ')' || stop(k)) {
			break
		}

		switch k {
		case '(', '[':
			depth++
		case ')', ']':
			depth--
		}
	}

	return strings.ToUpper(p.textFrom(min(start, p.prevEnd)))
}

// usesSQLJSON reports whether upper-case text contains a predicate or a function of SQL/JSON.
func usesSQLJSON(text string) bool {
	for _, syntax := range []string{
		" IS JSON", " IS NOT JSON", "JSON(", "JSON_OBJECT(", "JSON_ARRAY(", "JSON_SERIALIZE(",
		"JSON_EXISTS(", "JSON_QUERY(", "JSON_VALUE(",
	} {
		if strings.Contains(text, syntax) {
			return true
		}
	}

	return false
}

// sqlJSONFunctions lists the functions whose arguments can have special syntax in PostgreSQL 16 to 18.
var sqlJSONFunctions = map[string]bool{
	"json": true, "json_array": true, "json_arrayagg": true, "json_exists": true,
	"json_object": true, "json_objectagg": true,
	"json_query": true, "json_serialize": true, "json_table": true, "json_value": true,
}

// rejectSQLJSON fails with 0A000 (feature_not_supported) for a construct of SQL/JSON.
func (p *parser) rejectSQLJSON(construct string, pos Pos) { p.throw(errSQLJSON(construct, pos)) }

func errSQLJSON(construct string, pos Pos) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support the SQL/JSON syntax of %s", construct).
		WithHint("Use the JSON functions and operators of PostgreSQL 15, such as json_build_object.").At(int(pos))
}

// UnsupportedSQLJSON returns an error if a call that matches no function is SQL/JSON syntax in PostgreSQL 16 to 18, as
// in JSON_ARRAY(1, 2). Otherwise it returns nil.
func UnsupportedSQLJSON(c *FuncCall) error {
	name := c.Name[0]
	if len(c.Name) == 1 && (sqlJSONFunctions[name] || name == "json_scalar") &&
		(name != "json_object" || len(c.Args) == 0) {
		return errSQLJSON(upper(name), c.Pos)
	}
	return nil
}

// lenientExpr calls read to parse a default, a check or a generation expression.
func (p *parser) lenientExpr(read func() Expr) (e Expr) {
	if !p.skipViews {
		return read()
	}
	if p.attempt(func() { e = read() }) {
		return e
	}

	saved := *p
	if usesSQLJSON(p.skipUntil(func(k kind) bool {
		return k == ',' || k == kwNot || k == kwConstraint || k == kwCollate || k == kwCheck || k == kwPrimary ||
			k == kwUnique || k == kwReferences
	})) {
		return &UnsupportedExpr{Pos: saved.tok.pos}
	}

	*p = saved
	return read() // Report the syntax error.
}

// lenientStmt parses a statement of a message.
func (p *parser) lenientStmt() (s Statement) {
	if !p.skipViews {
		return p.stmt()
	}
	if p.attempt(func() { s = p.stmt() }) {
		return s
	}
	if u := p.lenientFunction(); u != nil {
		return u
	}
	if u := p.lenientTrigger(); u != nil {
		return u
	}

	saved := *p
	commas := 0
	text := p.skipUntil(func(k kind) bool {
		if k == ',' {
			commas++
		}
		return false
	})

	has := func(words string) bool { return strings.Contains(text, words) }
	feature := ""
	switch {
	case (strings.HasPrefix(text, "CREATE INDEX ") || strings.HasPrefix(text, "CREATE UNIQUE INDEX ")) &&
		usesSQLJSON(text):
		feature = "SQL/JSON syntax"
	case strings.HasPrefix(text, "ALTER TABLE ") && commas == 0 && has(" ADD CONSTRAINT ") &&
		(has(" WITHOUT OVERLAPS)") || has(", PERIOD ")):
		feature = "temporal constraints"
	case strings.HasPrefix(text, "ALTER DEFAULT PRIVILEGES ") && has(" ON LARGE OBJECTS "):
		feature = "large objects"
	default:
		*p = saved
		return p.stmt() // Report the syntax error.
	}

	return &UnsupportedStmt{Tag: feature, Pos: saved.tok.pos}
}

// lenientFunction skips a CREATE FUNCTION or CREATE PROCEDURE whose defaults or SQL-standard body have unknown syntax.
// It returns nil for any other statement.
func (p *parser) lenientFunction() *UnsupportedStmt {
	saved := *p
	if p.got(kwCreate) && p.startsFunction() && p.attempt(func() { p.skipStatement(false) }) {
		return &UnsupportedStmt{Tag: "the syntax of this function", Pos: saved.tok.pos}
	}
	*p = saved
	return nil
}

// LoadTargets calls found with the table of each INSERT and COPY FROM statement in sql. It reads only the beginning
// of each statement, so it also works on text with syntax errors. It stops at the first invalid token.
//
// LoadTargets returns an error only if m stops it. The caller can then use MayLoad.
func LoadTargets(m *meter.Meter, sql string, literals Strings, found func(RangeVar)) (stopped error) {
	defer meter.Catch(&stopped)

	p, err := newParser(m, sql)
	if err != nil {
		return nil
	}

	p.strings = literals
	_ = p.run(func() { // The caller already has an error for this text.
		for p.tok.kind != tokEOF {
			p.attempt(func() { p.loadTarget(found) })
			for p.tok.kind != tokEOF && !p.got(';') {
				p.advance()
			}
		}
	})

	return nil
}

// MayLoad quickly reports whether the first statement of sql, and any later one, could be an INSERT or a COPY. It
// does not recognize literals or comments, so a result can be true although there is no such statement.
func MayLoad(sql string) (first, later bool) {
	const mostStatements, mostSpaces = 10_000, 100
	starts := func(s string) bool {
		word := strings.ToLower(strings.TrimLeft(s[:min(len(s), mostSpaces)], " \t\n\r\f\v"))
		return (len(s) > mostSpaces && len(word) < len("insert")) ||
			slices.ContainsFunc([]string{"insert", "copy", "with", "--", "/*"}, func(w string) bool {
				return strings.HasPrefix(word, w)
			})
	}

	rest := sql
	more := true
	for n := 0; more && !later; n++ {
		_, rest, more = strings.Cut(rest, ";")
		later = n == mostStatements || starts(rest)
	}

	return starts(sql), later
}

// loadTarget reads the beginning of a statement, and calls found if the statement is an INSERT or a COPY FROM.
func (p *parser) loadTarget(found func(RangeVar)) {
	if p.tok.kind == kwWith {
		p.skipUntil(func(k kind) bool { return k == kwInsert })
	}

	switch {
	case p.gotWords(kwInsert, kwInto):
		found(p.qualifiedName())
	case p.got(kwCopy):
		name := p.qualifiedName()
		p.skipUntil(func(k kind) bool { return k == kwFrom || k == kwTo })
		if p.tok.kind == kwFrom {
			found(name)
		}
	}
}
