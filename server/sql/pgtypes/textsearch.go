package pgtypes

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// PostgreSQL's limits for tsvector and tsquery.
const (
	maxLexeme    = 2047      // Bytes in one lexeme.
	maxLexemes   = 1<<20 - 1 // Bytes in all lexemes of a tsvector, with their positions.
	maxPosition  = 16383
	maxPositions = 256 // Positions of one lexeme.
	maxDistance  = 16384
	maxNegations = 29 // Consecutive operators ! that always fit on the stack of PostgreSQL's parser.
)

var lexemeEscaper = strings.NewReplacer(`'`, `''`, `\`, `\\`)

func quoteLexeme(s string) string { return "'" + lexemeEscaper.Replace(s) + "'" }

// searchParser reads a tsvector or a tsquery. Its methods throw their errors (see meter.Throw).
type searchParser struct {
	m     *meter.Meter
	typ   OID
	input string
	rest  string
}

func (p *searchParser) require(ok bool) {
	if !ok {
		p.requireOr(false, "syntax error in "+Format(p.typ))
	}
}

func (p *searchParser) requireOr(ok bool, message string) {
	if !ok {
		meter.Throw(sqlstate.Errorf(sqlstate.SyntaxError, `%s: "%s"`, message, meter.Excerpt(p.input)))
	}
}

func (p *searchParser) supportIf(ok bool, hint string) {
	if !ok {
		meter.Throw(unsupportedInput(p.typ, p.input, hint))
	}
}

func (p *searchParser) accept(token string) (ok bool) {
	p.rest, ok = strings.CutPrefix(p.rest, token)
	return ok
}

// span removes and returns the longest prefix that consists of the given characters.
func (p *searchParser) span(characters string) string {
	s := p.rest
	for p.rest != "" && strings.IndexByte(characters, p.rest[0]) >= 0 {
		p.m.Tick(1)
		p.rest = p.rest[1:]
	}
	return s[:len(s)-len(p.rest)]
}

// skipSpaces skips white space, and reports whether anything follows it.
func (p *searchParser) skipSpaces() bool {
	p.span(spaces)
	p.rejectUnicodeSpace()
	return p.rest != ""
}

// rejectUnicodeSpace fails if the next character is white space in some locales only.
func (p *searchParser) rejectUnicodeSpace() {
	r, size := utf8.DecodeRuneInString(p.rest)
	p.supportIf(size < 2 || !unicode.IsSpace(r), "Separate lexemes with ASCII spaces, or put them in single quotes.")
}

// lexeme reads a word. Unless it is quoted, it ends at one of the delimiters.
func (p *searchParser) lexeme(delimiters string) string {
	var word []byte
	for quoted := p.accept("'"); quoted || p.rest != ""; p.rest = p.rest[1:] {
		p.require(p.rest != "")
		if p.accept(`\`) {
			p.requireOr(p.rest != "", "there is no escaped character")
		} else if quoted {
			if p.accept("'") && !strings.HasPrefix(p.rest, "'") {
				break
			}
		} else if word != nil && strings.IndexByte(delimiters, p.rest[0]) >= 0 {
			break
		} else {
			p.rejectUnicodeSpace()
		}

		word = meter.Append(p.m, word, p.rest[0])
	}

	p.require(word != nil)
	switch {
	case len(word) <= maxLexeme:
	case p.typ == tsquery:
		meter.Throw(sqlstate.Errorf(sqlstate.ProgramLimitExceeded, `word is too long in tsquery: "%s"`, p.input))
	default:
		meter.Throw(sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"word is too long (%d bytes, max %d bytes)", len(word), maxLexeme))
	}

	return string(word)
}

// position is a position of a lexeme in a tsvector. Its weight is one of the letters A to D.
type position struct {
	number int
	weight byte
}

// positions reads the positions after a lexeme, if it has any, and appends them to list.
func (p *searchParser) positions(list []position) []position {
	for more := p.accept(":"); more; more = p.accept(",") {
		digits := p.span("0123456789")
		p.require(digits != "")
		p.supportIf(len(digits) < 10, "Use positions from 1 to 16383.")
		number, _ := strconv.Atoi(digits)
		p.requireOr(number > 0, "wrong position info in tsvector")

		weight := byte('D')
		for _, c := range []byte(p.span("0123456789*ABCDabcd")) {
			if c == '*' {
				c = 'A'
			}
			if c > '9' {
				p.require(weight == 'D')
				weight = c &^ 0x20
			}
		}

		p.rejectUnicodeSpace()
		p.require(p.rest == "" || p.rest[0] == ',' || isSpaceByte(p.rest[0]))
		list = meter.Append(p.m, list, position{min(number, maxPosition), weight})
	}

	return list
}

// unique sorts positions, and keeps the highest weight of each.
func (p *searchParser) unique(list []position) []position {
	slices.SortFunc(list, func(a, b position) int {
		p.m.Tick(meter.Step)
		return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.weight, b.weight))
	})

	var kept []position
	for _, next := range slices.Compact(list) {
		if n := len(kept); n > 0 && kept[n-1].number == next.number {
			// At these limits, PostgreSQL keeps an arbitrary weight.
			p.supportIf(n < maxPositions && next.number < maxPosition, "Give each position only one weight.")
		} else if n == maxPositions {
			break
		} else {
			kept = append(kept, next)
		}
	}

	return kept
}

// normalizeTSVector sorts the lexemes and their positions, and merges duplicates.
func normalizeTSVector(m *meter.Meter, s string) (_ string, err error) {
	defer meter.Catch(&err)

	checkSize := func(bytes int) {
		if bytes > maxLexemes {
			meter.Throw(sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
				"string is too long for tsvector (%d bytes, max %d bytes)", bytes, maxLexemes))
		}
	}

	p := searchParser{m: m, typ: tsvector, input: s, rest: s}
	lexemes := map[string][]position{}
	for size := 0; p.skipSpaces(); {
		checkSize(size)
		word := p.lexeme(":" + spaces)
		m.Tick(meter.Step)
		if _, ok := lexemes[word]; !ok {
			m.Grow(2 * meter.Step) // An entry of the map, and one of the sorted list.
		}

		lexemes[word] = p.positions(lexemes[word])
		size += len(word)
	}

	var out []byte
	size := 0
	for i, word := range slices.SortedFunc(maps.Keys(lexemes), func(a, b string) int {
		m.Tick(meter.Step)
		return strings.Compare(a, b)
	}) {
		if i > 0 {
			out = m.Write(out, " ")
		}
		out = m.Write(out, quoteLexeme(word))
		size += len(word)

		separator := ":"
		for j, at := range p.unique(lexemes[word]) {
			if j == 0 {
				size += size%2 + 2 // Padding, and the number of positions.
			}
			out = m.Write(out, separator+strconv.Itoa(at.number)+strings.TrimSuffix(string(at.weight), "D"))
			separator = ","
			size += 2
		}
	}

	checkSize(size)
	return meter.String(out), nil
}

// The precedence of the operators of a tsquery.
const (
	searchOr = iota
	searchAnd
	searchPhrase
	searchOperand
)

// operator reads a binary operator of the given precedence. It returns "" if none follows.
func (p *searchParser) operator(level int) string {
	p.skipSpaces()
	switch {
	case level == searchOr && p.accept("|"):
		return "|"
	case level == searchAnd && p.accept("&"):
		return "&"
	case level != searchPhrase || !p.accept("<"):
		return ""
	case p.accept("->"):
		return "<->"
	}

	digits := p.span("0123456789")
	p.require(digits != "")
	distance, _ := strconv.Atoi(digits)
	if distance > maxDistance {
		meter.Throw(sqlstate.Errorf(sqlstate.InvalidParameterValue,
			"distance in phrase operator must be an integer value between zero and %d inclusive", maxDistance))
	}

	p.require(p.accept(">"))
	if distance == 1 {
		return "<->"
	}

	return "<" + strconv.Itoa(distance) + ">"
}

// query reads the operands that operators of at least the given precedence connect. It returns their text, and the
// precedence of its outermost operator.
func (p *searchParser) query(level, depth int) (text []byte, precedence int) {
	if level == searchOperand {
		return p.operand(depth)
	}

	text, precedence = p.query(level+1, depth)
	for op := p.operator(level); op != ""; op = p.operator(level) {
		right, inner := p.query(level+1, depth)
		text = p.enclose(text, precedence < level)
		right = p.enclose(right, inner < level || (inner == searchPhrase && level == searchPhrase))
		text = p.m.Write(p.m.Write(text, " "+op+" "), meter.String(right))
		precedence = level
	}

	return text, precedence
}

func (p *searchParser) enclose(text []byte, needed bool) []byte {
	if !needed {
		return text
	}
	return p.m.Write(p.m.Write([]byte("( "), meter.String(text)), " )")
}

// operand is query for a lexeme or a query in parentheses, with any negations before it.
func (p *searchParser) operand(depth int) (text []byte, precedence int) {
	negations := strings.Count(p.span("!"+spaces), "!")
	p.supportIf(negations <= maxNegations && depth <= maxNesting, "Nest the operators less deeply.")
	p.requireOr(p.skipSpaces(), "no operand in tsquery")

	const delimiters = "!&|()<:" + spaces
	if p.accept("(") {
		text, precedence = p.query(searchOr, depth+1)
		p.require(p.accept(")"))
	} else {
		p.require(strings.IndexByte(delimiters, p.rest[0]) < 0)
		text = p.m.Write(nil, quoteLexeme(p.lexeme(delimiters))+p.modifiers())
		precedence = searchOperand
	}

	if negations == 0 {
		return text, precedence
	}

	text = p.enclose(text, precedence < searchOperand)
	return p.m.Write([]byte(strings.Repeat("!", negations)), meter.String(text)), searchOperand
}

// modifiers reads the prefix mark and the weights after a lexeme of a tsquery, and returns them in their usual order.
func (p *searchParser) modifiers() string {
	if !p.accept(":") {
		return ""
	}

	return strings.TrimSuffix(":"+ordered("*ABCD", strings.ToUpper(p.span("*ABCDabcd"))), ":")
}

func normalizeTSQuery(m *meter.Meter, s string) (_ string, err error) {
	defer meter.Catch(&err)

	p := searchParser{m: m, typ: tsquery, input: s, rest: s}
	if !p.skipSpaces() {
		return "", nil
	}

	text, _ := p.query(searchOr, 0)
	p.require(p.rest == "")
	return meter.String(text), nil
}
