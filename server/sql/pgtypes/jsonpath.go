package pgtypes

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"sync"

	"seqd/server/sql/jsontree"
	"seqd/server/sql/meter"
)

// jsonpathToken matches the next token. A number must not touch a word, and a word must not contain an escape.
var jsonpathToken = sync.OnceValue(func() *regexp.Regexp {
	const word = `[^-?%$.[\]{}()|&!=<>@#,*:+/\\"\s]`
	return regexp.MustCompile(`^(?:\$?"(?:[^"\\]|\\.)*"|(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?` + word + `*|` +
		`\$?` + word + `+|\*\*|&&|\|\||[<>=!]=|<>|(?s:.))`)
})

var jsonpathNumber = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:(?:0|[1-9]\d*)(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d{1,3})?$`)
})

// plainPattern matches regular expressions that PostgreSQL accepts if Go does.
var plainPattern = sync.OnceValue(func() *regexp.Regexp {
	const (
		class      = `\[\^?(?:\w-\w|[^-[\]\\^]|\\[dsw[:punct:]])+-?\]`
		atom       = `[^\\[\](){}*+?|^$]|\\[dswDSW[:punct:]]|\)|` + class
		quantifier = `(?:[*+?]|\{[1-9]?\d(?:,(?:[1-9]?\d)?)?\})\??`
	)
	return regexp.MustCompile(`^(?:[(|^$]|(?:` + atom + `)(?:` + quantifier + `)?)*$`)
})

// The precedence of the operators of a jsonpath.
const (
	pathOr = iota
	pathAnd
	pathComparison
	pathSum
	pathProduct
	pathSign
	pathOperand
)

var pathOperators = [...][]string{
	pathOr:         {"||"},
	pathAnd:        {"&&"},
	pathComparison: {"==", "!=", "<>", "<", "<=", ">", ">="},
	pathSum:        {"+", "-"},
	pathProduct:    {"*", "/", "%"},
}

// pathExpr is a part of a jsonpath in PostgreSQL's output format.
type pathExpr struct {
	text       string
	accessors  string // The accessors after an operator, which need parentheses around text.
	precedence int    // Of the outermost operator.
	predicate  bool   // The result is a truth value that can be a condition.
	number     bool   // The text is only a numeric literal.
}

// jsonpathParser reads a jsonpath. It lacks some rare syntax, such as comments, so PostgreSQL may accept a text
// that it rejects. Its methods throw their errors (see meter.Throw).
type jsonpathParser struct {
	m                   *meter.Meter
	input, token, rest  string
	depth               int
	filters, subscripts int // How many of each enclose the token.
}

func (p *jsonpathParser) require(ok bool) {
	if !ok {
		meter.Throw(unsupportedInput(jsonpath, p.input,
			"Check the syntax. Omit comments, use only JSON's escapes in strings, and simplify any like_regex pattern."))
	}
}

// next advances by one token, and returns the previous one.
func (p *jsonpathParser) next() string {
	previous := p.token
	p.rest = strings.TrimLeft(p.rest, " \t\n\r\f")
	p.token = jsonpathToken().FindString(p.rest)
	p.rest = p.rest[len(p.token):]
	p.m.Tick(meter.Step * (1 + len(p.token)))

	p.require(!isPathWord(strings.TrimPrefix(p.token, "$")) || !strings.HasPrefix(p.rest, `"`))
	return previous
}

// isPathWord reports whether a token is a keyword or an unquoted key.
func isPathWord(token string) bool {
	return token != "" && (token[0] == '_' || token[0] > '~' || (token[0]|0x20 >= 'a' && token[0]|0x20 <= 'z'))
}

// accept skips the token if it is the given one. Keywords can have any case.
func (p *jsonpathParser) accept(token string) bool {
	return len(p.token) == len(token) && strings.EqualFold(p.token, token) && p.next() != ""
}

func (p *jsonpathParser) expect(token string) { p.require(p.accept(token)) }

// unquote returns the value of a string token.
func (p *jsonpathParser) unquote(token string) string {
	p.require(strings.HasPrefix(token, `"`))
	n, err := jsontree.Parse(p.m, token, true)
	p.require(err == nil)
	return n.Text
}

func (p *jsonpathParser) quote(s string) string {
	return meter.String(jsontree.AppendString(p.m, nil, s))
}

// name returns a token that is a word or a string in quotes.
func (p *jsonpathParser) name(token string) string {
	if isPathWord(token) {
		return p.quote(token)
	}
	return p.quote(p.unquote(token))
}

// enclosed returns the text of an operand of an operator that has the given precedence.
func (p *jsonpathParser) enclosed(e pathExpr, precedence int) string {
	if e.precedence <= precedence {
		return p.m.Join("(", e.text, ")", e.accessors)
	}

	p.require(e.accessors == "") // PostgreSQL would omit the parentheses, which changes the meaning.
	return e.text
}

// typed reads an expression, which must be a predicate or must not be one.
func (p *jsonpathParser) typed(predicate bool) string {
	e := p.binary(pathOr)
	p.require(e.predicate == predicate)
	return p.enclosed(e, pathOr-1)
}

// binary reads the operands that operators of at least the given precedence connect.
func (p *jsonpathParser) binary(level int) pathExpr {
	if level == pathSign {
		return p.signed()
	}

	left := p.binary(level + 1)
	if level == pathComparison && !left.predicate {
		left = p.stringPredicate(left)
	}

	for chain := 0; slices.Contains(pathOperators[level], p.token); chain++ {
		p.require(chain < maxNesting) // Each operator copies the text before it, and adds parentheses.
		op := strings.Replace(p.next(), "<>", "!=", 1)
		right := p.binary(level + 1)
		p.require(left.predicate == (level <= pathAnd) && right.predicate == left.predicate)

		mark := p.m.Mark()
		text := p.m.Join(p.enclosed(left, level), " ", op, " ", p.enclosed(right, level))
		p.m.Release(mark) // The text replaces that of the operands.
		left = pathExpr{text: text, precedence: level, predicate: level <= pathComparison}
	}

	return left
}

// stringPredicate reads "starts with" or like_regex after its left operand, if either follows.
func (p *jsonpathParser) stringPredicate(left pathExpr) pathExpr {
	if p.accept("starts") {
		p.expect("with")
		p.require(len(p.token) > 1 && (p.token[0] == '"' || p.token[0] == '$'))
		text := p.m.Join(p.enclosed(left, pathComparison), " starts with ", p.primary().text)
		return pathExpr{text: text, precedence: pathComparison, predicate: true}
	}
	if !p.accept("like_regex") {
		return left
	}

	pattern := p.unquote(p.next())
	flags := ""
	if p.accept("flag") {
		written := p.unquote(p.next())
		p.require(strings.Trim(written, "ismq") == "")
		flags = ordered("ismq", written)
	}
	if !strings.Contains(flags, "q") {
		p.require(len(pattern) < 1000 && plainPattern().MatchString(pattern))
		_, err := syntax.Parse(pattern, syntax.Perl)
		p.require(err == nil)
	}

	text := p.m.Join(p.enclosed(left, pathSign), " like_regex ", p.quote(pattern))
	if flags != "" {
		text += ` flag "` + flags + `"`
	}

	return pathExpr{text: text, precedence: pathComparison, predicate: true}
}

// signed reads an operand with any signs before it and any accessors after it.
func (p *jsonpathParser) signed() pathExpr {
	p.depth++
	defer func() { p.depth-- }()
	p.require(p.depth <= maxNesting)

	if p.token != "-" && p.token != "+" {
		return p.operand()
	}

	sign := p.next()
	e := p.signed()
	p.require(!e.predicate)
	switch {
	case !e.number:
		return pathExpr{text: p.m.Join(sign, p.enclosed(e, pathSign)), precedence: pathSign}
	case sign == "-" && strings.Trim(e.text, "0.") != "":
		e.text = strings.TrimPrefix("-"+e.text, "--")
	}

	return e
}

func (p *jsonpathParser) operand() pathExpr {
	predicate := func(parts ...string) pathExpr {
		return pathExpr{text: p.m.Join(parts...), precedence: pathOperand, predicate: true}
	}
	inParentheses := func(predicate bool) string {
		p.expect("(")
		text := p.typed(predicate)
		p.expect(")")
		return text
	}

	var e pathExpr
	switch {
	case p.accept("exists"):
		return predicate("exists (", inParentheses(false), ")")
	case p.accept("!"):
		if p.accept("exists") {
			return predicate("!(exists (", inParentheses(false), "))")
		}
		return predicate("!(", inParentheses(true), ")")
	case p.accept("("):
		e = p.binary(pathOr)
		p.expect(")")
		if e.predicate && p.accept("is") {
			p.expect("unknown")
			return predicate("(", e.text, ") is unknown")
		}
	default:
		e = p.primary()
	}

	var accessors []byte
	for p.token == "." || p.token == "[" || p.token == "?" {
		accessors = p.m.Write(accessors, p.accessor())
	}

	if accessors == nil {
		return e
	}

	p.require(!e.predicate)
	switch {
	case e.precedence < pathOperand:
		e.accessors = p.m.Join(e.accessors, meter.String(accessors))
		return e
	case e.number:
		e.text = "(" + e.text + ")"
	}

	return pathExpr{text: p.m.Join(e.text, meter.String(accessors)), precedence: pathOperand}
}

func (p *jsonpathParser) primary() pathExpr {
	e := pathExpr{precedence: pathOperand}
	switch token := p.next(); {
	case token == "$", token == "@" && p.filters > 0, token == "null", token == "true", token == "false":
		e.text = token
	case strings.ToLower(token) == "last" && p.subscripts > 0:
		e.text = "last"
	case strings.HasPrefix(token, `$"`):
		e.text = "$" + p.name(token[1:])
	case strings.HasPrefix(token, "$"):
		e.text = "$" + p.quote(token[1:])
	case jsonpathNumber().MatchString(token):
		v, err := ParseText(Numeric, token)
		p.require(err == nil)
		e.text = TextOf(Numeric, v)
		e.number = true
		p.m.Grow(len(e.text))
	default:
		e.text = p.quote(p.unquote(token))
	}

	return e
}

// accessor reads a filter, a list of subscripts, a key, a wildcard or a method.
func (p *jsonpathParser) accessor() string {
	switch {
	case p.accept("?"):
		p.filters++
		p.expect("(")
		condition := p.typed(true)
		p.expect(")")
		p.filters--
		return p.m.Join("?(", condition, ")")
	case p.accept("["):
		return p.subscriptList()
	}

	p.expect(".")
	switch {
	case p.accept("*"):
		return ".*"
	case p.accept("**"):
		return ".**" + p.levels()
	}

	key := p.next()
	if !p.accept("(") {
		return "." + p.name(key)
	}

	argument := ""
	method := strings.ToLower(key)
	if method == "datetime" && p.token != ")" {
		argument = p.quote(p.unquote(p.next()))
	}

	methods := []string{"abs", "ceiling", "datetime", "double", "floor", "keyvalue", "size", "type"}
	p.require(len(method) == len(key) && slices.Contains(methods, method))
	p.expect(")")
	return "." + method + "(" + argument + ")"
}

func (p *jsonpathParser) subscriptList() string {
	if p.accept("*") {
		p.expect("]")
		return "[*]"
	}

	p.subscripts++
	var text []byte
	for separator := "["; separator == "[" || p.accept(","); separator = "," {
		text = p.m.Write(p.m.Write(text, separator), p.typed(false))
		if p.accept("to") {
			text = p.m.Write(p.m.Write(text, " to "), p.typed(false))
		}
	}

	p.subscripts--
	p.expect("]")
	return meter.String(p.m.Write(text, "]"))
}

// levels reads the range of nesting levels after the wildcard **, if there is one.
func (p *jsonpathParser) levels() string {
	if !p.accept("{") {
		return ""
	}

	level := func() string {
		if p.accept("last") {
			return "last"
		}
		n, err := strconv.ParseInt(p.token, 10, 32)
		p.require(err == nil && strconv.FormatInt(n, 10) == p.token)
		return p.next()
	}

	first := level()
	last := first
	if p.accept("to") {
		last = level()
	}

	p.expect("}")
	switch {
	case first == last:
		return "{" + first + "}"
	case first == "0" && last == "last":
		return ""
	}

	return "{" + first + " to " + last + "}"
}

func normalizeJSONPath(m *meter.Meter, s string) (_ string, err error) {
	defer meter.Catch(&err)

	p := jsonpathParser{m: m, input: s, rest: s}
	p.next()
	mode := ""
	if !p.accept("lax") && p.accept("strict") {
		mode = "strict "
	}

	e := p.binary(pathOr)
	p.require(p.token == "")
	return m.Join(mode, p.enclosed(e, pathSign)), nil
}
