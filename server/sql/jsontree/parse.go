package jsontree

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// maxDepth bounds how deep values may be nested. PostgreSQL's limit is the size of its stack.
const maxDepth = 5000

type tokenKind byte

const (
	endToken tokenKind = iota
	stringToken
	numberToken
	trueToken
	falseToken
	nullToken
	punctuation
)

// parser reads a text token by token.
type parser struct {
	m          *meter.Meter
	src        string
	start, end int // where the current token begins and ends in src
	kind       tokenKind
	text       string // the characters of a stringToken
	// decode makes \u0000 and unpaired surrogates an error, because a text value cannot contain them.
	decode  bool
	depth   int
	discard bool        // Whether the parser builds no tree.
	out     *normalizer // Receives the jsonb format of the text; may be nil.
}

// Parse parses a JSON text. If decode is set, it rejects escapes that do not represent a valid character. jsonb
// requires this, as do functions that extract strings from json.
func Parse(m *meter.Meter, src string, decode bool) (*Node, error) {
	p := parser{m: m, src: src, decode: decode}
	return p.document()
}

// Validate checks the syntax of a JSON text without building a tree.
func Validate(m *meter.Meter, src string) error {
	p := parser{m: m, src: src, discard: true}
	_, err := p.document()
	return err
}

func (p *parser) document() (*Node, error) {
	if err := p.next(); err != nil {
		return nil, err
	}

	n, err := p.value()
	if err != nil {
		return nil, err
	}
	if p.kind != endToken {
		return nil, p.expected("end of input")
	}

	return n, nil
}

func (p *parser) is(c byte) bool { return p.kind == punctuation && p.src[p.start] == c }

func (p *parser) value() (*Node, error) {
	p.depth++
	if p.depth > maxDepth {
		return nil, sqlstate.New(sqlstate.StatementTooComplex, "stack depth limit exceeded").
			WithHint("JSON values can be nested at most %d levels deep, whatever max_stack_depth says.", maxDepth)
	}
	defer func() { p.depth-- }()

	kind, ok := p.valueKind()
	if !ok {
		return nil, p.expected("JSON value")
	}

	var n *Node
	if !p.discard {
		p.m.Grow(nodeSize)
		n = &Node{Kind: kind, Text: p.tokenText()}
	}

	start := p.start
	var err error
	switch kind {
	case Object:
		err = p.object(n)
	case Array:
		err = p.array(n)
	default:
		err = p.out.scalar(kind, p.tokenText())
	}

	if err != nil {
		return nil, err
	}
	if n != nil {
		n.Raw = p.src[start:p.end]
	}

	return n, p.next()
}

// nodeSize is the size of a Node in bytes.
const nodeSize = 96

// valueKind returns the kind of the value that starts at the current token. ok is false if no value starts there.
func (p *parser) valueKind() (kind Kind, ok bool) {
	switch {
	case p.is('{'):
		return Object, true
	case p.is('['):
		return Array, true
	case p.kind == stringToken:
		return String, true
	case p.kind == numberToken:
		return Number, true
	case p.kind == trueToken, p.kind == falseToken:
		return Bool, true
	}

	return Null, p.kind == nullToken
}

// tokenText returns the content of the current token if it is a string, and otherwise its source text.
func (p *parser) tokenText() string {
	if p.kind == stringToken {
		return p.text
	}
	return p.src[p.start:p.end]
}

// array reads an array. Afterwards the closing bracket is the current token.
func (p *parser) array(n *Node) error {
	if err := p.next(); err != nil {
		return err
	}

	p.out.write("[")
	if p.is(']') {
		p.out.write("]")
		return nil
	}

	for first := true; ; first = false {
		if p.kind == punctuation && !p.is('[') && !p.is('{') && first {
			return p.expected(`array element or "]"`)
		}

		item, err := p.value()
		if err != nil {
			return err
		}
		if n != nil {
			n.Items = meter.Append(p.m, n.Items, item)
		}
		if p.is(']') {
			p.out.write("]")
			return nil
		}

		p.out.write(", ")
		if !p.is(',') {
			return p.expected(`"," or "]"`)
		}
		if err := p.next(); err != nil {
			return err
		}
	}
}

func (p *parser) object(n *Node) error {
	if err := p.next(); err != nil {
		return err
	}
	if p.is('}') {
		p.out.write("{}")
		return nil
	}

	base := p.out.beginObject()
	for first := true; ; first = false {
		if p.kind != stringToken {
			if first {
				return p.expected(`string or "}"`)
			}
			return p.expected("string")
		}

		key := p.text
		p.out.key(key)
		if err := p.next(); err != nil {
			return err
		}
		if !p.is(':') {
			return p.expected(`":"`)
		}
		if err := p.next(); err != nil {
			return err
		}

		item, err := p.value()
		if err != nil {
			return err
		}
		if n != nil {
			n.Keys, n.Items = meter.Append(p.m, n.Keys, key), meter.Append(p.m, n.Items, item)
		}
		if p.is('}') {
			p.out.endObject(base)
			return nil
		}

		p.out.write(", ")
		if !p.is(',') {
			return p.expected(`"," or "}"`)
		}
		if err := p.next(); err != nil {
			return err
		}
	}
}

// next reads the next token, which becomes the current one.
func (p *parser) next() error {
	p.m.Tick(meter.Step)
	i := p.end
	for i < len(p.src) && strings.IndexByte(" \t\n\r", p.src[i]) >= 0 {
		p.m.Tick(1)
		i++
	}

	p.start = i
	p.end = i
	if i == len(p.src) {
		p.kind = endToken
		return nil
	}

	switch c := p.src[i]; {
	case strings.IndexByte("{}[],:", c) >= 0:
		p.kind = punctuation
		p.end = i + 1
		return nil
	case c == '"':
		p.kind = stringToken
		return p.string()
	case c == '-' || (c >= '0' && c <= '9'):
		p.kind = numberToken
		return p.number()
	default:
		return p.word()
	}
}

// inWord reports whether c can be part of a word (JSON_ALPHANUMERIC_CHAR).
func inWord(c byte) bool {
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c >= utf8.RuneSelf
}

func (p *parser) word() error {
	for p.end < len(p.src) && inWord(p.src[p.end]) {
		p.m.Tick(1)
		p.end++
	}

	switch p.src[p.start:p.end] {
	case "true":
		p.kind = trueToken
	case "false":
		p.kind = falseToken
	case "null":
		p.kind = nullToken
	case "":
		p.end++
		return p.invalidToken()
	default:
		return p.invalidToken()
	}

	return nil
}

func (p *parser) digits(i int) (int, bool) {
	start := i
	for i < len(p.src) && p.src[i] >= '0' && p.src[i] <= '9' {
		p.m.Tick(1)
		i++
	}
	return i, i > start
}

func (p *parser) number() error {
	i := p.start
	ok := true
	if p.src[i] == '-' {
		i++
	}

	if i < len(p.src) && p.src[i] == '0' {
		i++
	} else {
		i, ok = p.digits(i)
	}

	if ok && i < len(p.src) && p.src[i] == '.' {
		i, ok = p.digits(i + 1)
	}

	if ok && i < len(p.src) && (p.src[i] == 'e' || p.src[i] == 'E') {
		i++
		if i < len(p.src) && (p.src[i] == '+' || p.src[i] == '-') {
			i++
		}
		i, ok = p.digits(i)
	}

	for p.end = i; p.end < len(p.src) && inWord(p.src[p.end]); p.end++ {
		p.m.Tick(1)
		ok = false
	}

	if !ok {
		return p.invalidToken()
	}

	return nil
}

// string reads a string. If it has no escapes, its content is not copied.
func (p *parser) string() error {
	i := p.start + 1
	for ; i < len(p.src) && p.src[i] >= ' ' && p.src[i] != '\\'; i++ {
		p.m.Tick(1)
		if p.src[i] == '"' {
			p.end = i + 1
			p.text = p.src[p.start+1 : i]
			return nil
		}
	}

	if p.discard {
		defer p.m.Release(p.m.Mark())
	}

	return p.escapedString(p.m.Write(nil, p.src[p.start+1:i]), i)
}

// escapedString continues to read a string at offset i. b holds the content before that offset.
func (p *parser) escapedString(b []byte, i int) error {
	high := rune(0) // the first half of a surrogate pair whose second half must follow; 0: none
	for {
		p.m.Tick(1)
		b = meter.Reserve(p.m, b, utf8.UTFMax)
		if i >= len(p.src) {
			p.end = i
			return p.invalidToken()
		}

		c := p.src[i]
		if high != 0 && c != '\\' {
			p.end = i + 1
			return p.wrong("Unicode low surrogate must follow a high surrogate.")
		}

		switch {
		case c == '"':
			p.end, p.text = i+1, meter.String(b)
			return nil
		case c < ' ':
			p.end = i
			return p.wrong(fmt.Sprintf("Character with value 0x%02x must be escaped.", c))
		case c != '\\':
			b = append(b, c)
			i++
			continue
		}

		i++
		if i >= len(p.src) {
			p.end = i
			return p.invalidToken()
		}

		if p.src[i] != 'u' {
			if high != 0 {
				p.end = i
				return p.wrong("Unicode low surrogate must follow a high surrogate.")
			}

			at := strings.IndexByte(`"\/bfnrt`, p.src[i])
			if at < 0 {
				_, size := utf8.DecodeRuneInString(p.src[i:])
				p.end = i + size
				return p.wrong(`Escape sequence "\` + p.src[i:p.end] + `" is invalid.`)
			}

			b = append(b, "\"\\/\b\f\n\r\t"[at])
			i++
			continue
		}

		var r rune
		for k := 1; k <= 4; k++ {
			if i+k >= len(p.src) {
				p.end = len(p.src)
				return p.invalidToken()
			}

			d := strings.IndexByte("0123456789abcdef", p.src[i+k]|0x20)
			if d < 0 || p.src[i+k] < '0' {
				_, size := utf8.DecodeRuneInString(p.src[i+k:])
				p.end = i + k + size
				return p.wrong(`"\u" must be followed by four hexadecimal digits.`)
			}

			r = r<<4 | rune(d)
		}

		i += 5
		if err := p.codePoint(&b, r, &high, i); err != nil {
			return err
		}
	}
}

// codePoint adds the character r of a \u escape. at is where the escape ends.
func (p *parser) codePoint(b *[]byte, r rune, high *rune, at int) error {
	if !p.decode {
		*high = 0
		*b = utf8.AppendRune(*b, r)
		return nil
	}

	p.end = at

	switch {
	case r >= 0xd800 && r < 0xdc00:
		if *high != 0 {
			return p.wrong("Unicode high surrogate must not follow a high surrogate.")
		}
		*high = r
		return nil
	case r >= 0xdc00 && r < 0xe000:
		if *high == 0 {
			return p.wrong("Unicode low surrogate must follow a high surrogate.")
		}
		*b = utf8.AppendRune(*b, 0x10000+(*high&0x3ff)<<10+r&0x3ff)
		*high = 0
		return nil
	case *high != 0:
		return p.wrong("Unicode low surrogate must follow a high surrogate.")
	case r == 0:
		e := p.wrong(`\u0000 cannot be converted to text.`)
		e.Code = sqlstate.UntranslatableCharacter
		e.Message = "unsupported Unicode escape sequence"
		return e
	}

	*b = utf8.AppendRune(*b, r)
	return nil
}

func (p *parser) invalidToken() error {
	return p.wrong(`Token "` + meter.Excerpt(p.src[p.start:p.end]) + `" is invalid.`)
}

// expected returns the error for a current token that is not what the grammar needs here.
func (p *parser) expected(what string) error {
	if p.kind == endToken {
		return p.wrong("The input string ended unexpectedly.")
	}
	return p.wrong("Expected " + what + `, but found "` + meter.Excerpt(p.src[p.start:p.end]) + `".`)
}

// wrong returns an error that shows the text before the current token's end (report_json_context).
func (p *parser) wrong(detail string) *sqlstate.Error {
	e := sqlstate.New(sqlstate.InvalidTextRepresentation, "invalid input syntax for type json").WithDetail("%s", detail)
	end := min(p.end, len(p.src))
	line := strings.Count(p.src[:end], "\n") + 1
	lineStart := strings.LastIndexByte(p.src[:end], '\n') + 1

	start := max(lineStart, end-49)
	for start < end && !utf8.RuneStart(p.src[start]) {
		start++
	}

	if start-lineStart <= 3 {
		start = lineStart
	}

	prefix := ""
	suffix := ""
	if start > lineStart {
		prefix = "..."
	}
	if p.kind != endToken && end < len(p.src) && p.src[end] != '\n' && p.src[end] != '\r' {
		suffix = "..."
	}

	e.Where = fmt.Sprintf("JSON data, line %d: %s%s%s", line, prefix, p.src[start:end], suffix)
	return e
}
