// Package parser converts the text of a query message to syntax trees. It is a hand-written implementation of
// PostgreSQL 15's lexer and of its grammar for the statements that seqd supports. It does not access the catalog;
// names are resolved later.
//
// Three things follow PostgreSQL closely because they affect what clients see: the keywords and their categories;
// the SQLSTATE, text and position of every error; and the shape of the tree (ast.go). As in an LALR(1) parser, a
// syntax error is reported at the first token that cannot continue any statement, so the parser uses one token of
// lookahead wherever gram.y does.
//
// The input is untrusted. Time and memory are linear in its length, and no tree is deeper than MaxDepth, so it is
// safe to walk a statement recursively.
//
// A tree shares no memory with the text, so a name or a definition can be kept without keeping a long message alive.
// The exceptions are RawStmt.Text and the statements that sharesLiterals lists.
//
// Most functions parse one rule of PostgreSQL's grammar (gram.y). Their comments name the rule or show the
// statement, as in "limitCount parses limit_clause".
package parser

import (
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

const (
	// MaxDepth is the maximum depth of a syntax tree. It limits both nesting (parentheses, CASE, subqueries, NOT
	// NOT …) and chains (1+1+…, x::t::t …). PostgreSQL is limited only by its stack. With max_stack_depth at
	// 2 MB, it reaches a depth of 4,052 for sums and function calls, 1,953 for CASE, 2,099 for subqueries, 7,226
	// for UNION and 13,085 for casts.
	MaxDepth = 5000

	// maxRecursion limits the parser's own recursion, which happens before there is a tree to measure. It is twice
	// MaxDepth, because an operand and the parentheses around it each take one level.
	maxRecursion = 2 * MaxDepth

	// maxTokens limits the memory needed to parse a message. A token adds at most about 200 bytes to the tree.
	maxTokens = 1 << 20
)

// Result is the result of parsing a message.
type Result struct {
	Stmts   []RawStmt
	Notices []*sqlstate.Error // Notices in source order. They must be sent even if parsing fails.
}

// Parse calls ParseWith with standard-conforming strings.
func Parse(sql string) (Result, error) { return ParseWith(sql, Strings{}) }

// ParseWith parses a whole message, which may contain any number of statements. If any of them has a syntax error,
// none of them may run. The error is a *sqlstate.Error.
func ParseWith(sql string, strings Strings) (Result, error) { return ParseMetered(nil, sql, strings) }

// ParseMetered is like ParseWith, but can be canceled through m.
func ParseMetered(m *meter.Meter, sql string, strings Strings) (Result, error) {
	return parse(m, sql, strings, nil)
}

func parse(m *meter.Meter, sql string, strings Strings, json *translation) (r Result, stopped error) {
	defer meter.Catch(&stopped)

	p, err := newParser(m, sql)
	if err == nil {
		p.strings = strings
		p.json = json
		err = p.run(func() { r.Stmts = p.stmtMulti() })
		r.Notices = p.notices
	}

	if err != nil {
		r.Stmts = nil
		return r, err
	}

	return r, nil
}

// ParseTypeName parses a type name as the input function of regtype does (parseTypeString). Its errors have no
// position, because the text is a value rather than part of the message.
func ParseTypeName(s string) (TypeName, error) {
	var t TypeName
	p, err := newParser(nil, s)
	if err == nil {
		err = p.run(func() {
			if p.tok.kind == tokEOF {
				p.fail(sqlstate.SyntaxError, 0, `invalid type name "%s"`, s)
			}

			t = p.typeName()
			if p.tok.kind != tokEOF {
				p.unexpected()
			}
			if t.SetOf {
				p.fail(sqlstate.SyntaxError, 0, `invalid type name "%s"`, s)
			}
		})
	}

	if err != nil {
		return TypeName{}, err.At(0)
	}

	return t, nil
}

// parser is a recursive-descent parser with one token of lookahead.
type parser struct {
	skipViews bool         // see ParseWithoutViews
	copiesAll bool         // The current statement gets a copy of every token, and not only of its identifiers.
	json      *translation // Nil except in ParseSQLJSON.

	filter
	tok     token // The current token.
	prevEnd int   // End offset of the previous token.
	buf     token // The next token, if peek has read it.
	peeked  bool
	peekErr *sqlstate.Error

	depth int // Current recursion depth.
	high  int // height of the highest tree finished since the innermost mark (see mark)
}

func newParser(m *meter.Meter, sql string) (*parser, *sqlstate.Error) {
	l, err := newLexer(m, sql)
	if err != nil {
		return nil, err
	}
	return &parser{lexer: l}, nil
}

// bailout is the panic value that carries an error from the recursive calls up to run.
type bailout struct{ err *sqlstate.Error }

// run reads the first token and calls f. It converts a panic from fail or throw to an error.
func (p *parser) run(f func()) (err *sqlstate.Error) {
	defer func() {
		if r := recover(); r != nil {
			b, ok := r.(bailout)
			if !ok {
				panic(r)
			}
			err = b.err
		}
	}()

	p.advance()
	f()
	return nil
}

// throw aborts parsing with an error.
func (p *parser) throw(err *sqlstate.Error) { panic(bailout{err}) }

func (p *parser) fail(code sqlstate.Code, pos Pos, format string, args ...any) {
	p.throw(sqlstate.Errorf(code, format, args...).At(int(pos)))
}

// unexpected reports a syntax error at the current token.
func (p *parser) unexpected() { p.yyerror("syntax error") }

// yyerror reports an error at the current token. The error includes the token's text.
func (p *parser) yyerror(message string) {
	p.throw(p.errorAt(message, p.tok.start, p.tok.end))
}

// advance moves to the next token. If peek found a lexical error in that token, the error is reported only now, so that
// an earlier syntax error takes precedence.
func (p *parser) advance() {
	p.prevEnd = p.tok.end
	if p.peeked {
		p.peeked = false
		if p.peekErr != nil {
			p.throw(p.peekErr)
		}
		p.tok = p.buf
	} else if err := p.token(&p.tok); err != nil {
		p.throw(err)
	}

	if p.json != nil {
		p.tok.pos = p.json.original(p.tok.pos)
	}
	if k := p.tok.kind; k == tokIdent || (p.copiesAll && !k.isKeyword()) {
		p.tok.text = strings.Clone(p.tok.text)
	}
}

// textFrom returns a copy of the source text from the given offset to the end of the previous token.
func (p *parser) textFrom(start int) string { return strings.Clone(p.src[start:p.prevEnd]) }

// peek returns the kind of the token after the current one.
func (p *parser) peek() kind {
	if !p.peeked {
		p.peekErr = p.token(&p.buf)
		p.peeked = true
		if p.peekErr != nil {
			p.buf.kind = tokEOF
		}
	}

	return p.buf.kind
}

// got consumes the current token if it is of kind k, and reports whether it did.
func (p *parser) got(k kind) bool {
	if p.tok.kind != k {
		return false
	}
	p.advance()
	return true
}

// want consumes the current token, which must be of kind k, and returns its position.
func (p *parser) want(k kind) Pos {
	if p.tok.kind != k {
		p.unexpected()
	}
	pos := p.tok.pos
	p.advance()
	return pos
}

// wants calls want for each kind in order.
func (p *parser) wants(kinds ...kind) {
	for _, k := range kinds {
		p.want(k)
	}
}

// gotWords consumes the keyword first if it is present. The remaining keywords must then follow.
func (p *parser) gotWords(first kind, rest ...kind) bool {
	if !p.got(first) {
		return false
	}
	p.wants(rest...)
	return true
}

// list calls item for each element of a comma-separated list.
func (p *parser) list(item func()) {
	for {
		item()
		if !p.got(',') {
			return
		}
	}
}

// ---- depth

// mark starts measuring the height of a subtree, and returns the argument for join. Until join is called, p.high is the
// height of the subtree so far.
func (p *parser) mark() (outer int) {
	outer = p.high
	p.high = 0
	return outer
}

// grow makes the tree just measured one level higher.
func (p *parser) grow() {
	p.high++
	if p.high > MaxDepth {
		p.tooDeep()
	}
}

// join ends the measurement that mark began. The enclosing tree is at least as high as the subtree.
func (p *parser) join(outer int) { p.high = max(p.high, outer) }

// down and up must enclose every recursive call. They limit the parser's stack depth and count one level of the tree.
func (p *parser) down() (outer int) {
	p.depth++
	if p.depth > maxRecursion {
		p.tooDeep()
	}
	return p.mark()
}

func (p *parser) up(outer int) {
	p.depth--
	p.grow()
	p.join(outer)
}

func (p *parser) tooDeep() {
	p.throw(sqlstate.New(sqlstate.StatementTooComplex, "stack depth limit exceeded").
		WithHint("Expressions can be nested or chained at most %d levels deep, whatever max_stack_depth says.",
			MaxDepth))
}
