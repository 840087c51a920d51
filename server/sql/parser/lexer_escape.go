package parser

import (
	"unicode/utf8"

	"seqd/protocol/sqlstate"
)

// Strings controls how string literals are parsed. The zero value matches PostgreSQL's defaults.
type Strings struct {
	// Escapes enables backslash escapes in '…', as in E'…' (standard_conforming_strings = off).
	Escapes bool
	// Warns enables a warning for the first escape in such a literal (escape_string_warning = on).
	Warns bool
	// NoQuote rejects the escape \' (see backslash_quote).
	NoQuote bool
}

// escapes holds the state for scanning an E'…' string, or a '…' string with escapes.
type escapes struct {
	*lexer
	pos    Pos  // Position of the string.
	warn   bool // Whether the next escape causes a warning.
	out    []byte
	first  rune // A high surrogate that a low surrogate must follow.
	verify bool // Whether an escape specified a byte, so the result may be invalid UTF-8.
}

// escapeString scans E'…', or a '…' with escapes. from is the offset after the opening quote.
func (l *lexer) escapeString(t *token, from int, warn bool) *sqlstate.Error {
	e := escapes{lexer: l, pos: t.pos, warn: warn}
	for i := from; ; {
		l.meter.Tick(2)
		if i >= len(l.src) {
			if e.first != 0 {
				return l.errorAt("invalid Unicode surrogate pair", i, i)
			}
			return l.errorAt("unterminated quoted string", t.start, len(l.src))
		}

		c := l.src[i]
		switch {
		case c == '\\':
			n, err := e.escape(i)
			if err != nil {
				return err
			}
			if n == 0 { // The message ends with a backslash.
				return l.errorAt("unterminated quoted string", t.start, len(l.src))
			}

			i += n
			continue

		case e.first != 0:
			_, n := utf8.DecodeRuneInString(l.src[i:])
			return l.errorAt("invalid Unicode surrogate pair", i, i+n)

		case c == '\'' && l.at(i+1) == '\'':
			i++

		case c == '\'':
			t.end = i + 1
			more := l.continuation(t.end)
			if more < 0 {
				return e.finish(t)
			}
			i = more
			continue
		}

		e.out = append(e.out, c)
		i++
	}
}

func (e *escapes) finish(t *token) *sqlstate.Error {
	t.kind = tokString
	t.text = string(e.out)
	if e.verify {
		return checkUTF8(nil, t.text)
	}
	return nil
}

// escape reads the escape at offset i and returns its length.
func (e *escapes) escape(i int) (int, *sqlstate.Error) {
	c := e.at(i + 1)
	if c == 'u' || c == 'U' {
		return e.unicode(i, c)
	}
	if e.first != 0 {
		return 0, e.errorAt("invalid Unicode surrogate pair", i, i+1)
	}
	if i+1 >= len(e.src) {
		return 0, nil
	}
	if c == '\'' && e.strings.NoQuote {
		return 0, sqlstate.New(sqlstate.NonstandardUseOfEscape, `unsafe use of \' in a string literal`).
			WithHint(`Use '' to write quotes in strings. \' is insecure in client-only encodings.`).At(int(e.pos))
	}

	e.warnOf(c)
	n := 2
	switch {
	case c >= '0' && c <= '7':
		v := int(c - '0')
		for ; n < 4 && e.at(i+n) >= '0' && e.at(i+n) <= '7'; n++ {
			v = v<<3 | int(e.at(i+n)-'0')
		}
		e.byte(byte(v))

	case c == 'x' && isHex(e.at(i+2)):
		v := hexValue(e.at(i + 2))
		n = 3
		if isHex(e.at(i + 3)) {
			v = v<<4 | hexValue(e.at(i+3))
			n = 4
		}
		e.byte(v)

	default:
		e.out = append(e.out, plainEscape(c))
		if c >= utf8.RuneSelf { // Copy the rest of a multibyte character.
			_, size := utf8.DecodeRuneInString(e.src[i+1:])
			e.out = append(e.out, e.src[i+2:i+1+size]...)
			n = 1 + size
		}
	}

	return n, nil
}

// warnOf adds the warning for a string's first escape. c is the character after the backslash.
func (e *escapes) warnOf(c byte) {
	if !e.warn {
		return
	}

	e.warn = false
	what := "escape"
	hint := `Use the escape string syntax for escapes, e.g., E'\r\n'.`
	switch c {
	case '\'':
		what = `\'`
		hint = "Use '' to write quotes in strings, or use the escape string syntax (E'...')."
	case '\\':
		what = `\\`
		hint = `Use the escape string syntax for backslashes, e.g., E'\\'.`
	}

	e.notices = append(e.notices,
		sqlstate.Warningf(sqlstate.NonstandardUseOfEscape, "nonstandard use of %s in a string literal", what).
			WithHint("%s", hint).At(int(e.pos)))
}

// byte appends a byte that was specified by a numeric escape.
func (e *escapes) byte(b byte) {
	if b == 0 || b >= utf8.RuneSelf {
		e.verify = true
	}
	e.out = append(e.out, b)
}

// plainEscape returns the byte for an escape such as \b or \n. Any other character represents itself.
func plainEscape(c byte) byte {
	switch c {
	case 'b':
		return '\b'
	case 'f':
		return '\f'
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	}

	return c
}

// unicode reads \uXXXX and \UXXXXXXXX.
func (e *escapes) unicode(i int, letter byte) (int, *sqlstate.Error) {
	digits := 4
	if letter == 'U' {
		digits = 8
	}

	var v uint32
	for k := 0; k < digits; k++ {
		c := e.at(i + 2 + k)
		if !isHex(c) {
			return 0, sqlstate.New(sqlstate.InvalidEscapeSequence, "invalid Unicode escape").
				WithHint(`Unicode escapes must be \uXXXX or \UXXXXXXXX.`).At(int(e.posAt(i)))
		}
		v = v<<4 | uint32(hexValue(c))
	}

	e.warnOf(letter)
	n := 2 + digits
	c := rune(v & 0x7fffffff)
	low := v <= utf8.MaxRune && isLowSurrogate(c)
	switch {
	case low != (e.first != 0):
		return 0, e.errorAt("invalid Unicode surrogate pair", i, i+n)
	case low:
		c = joinSurrogates(e.first, c)
		e.first = 0
	case v <= utf8.MaxRune && isHighSurrogate(c):
		e.first = c
		return n, nil
	case v == 0 || v > utf8.MaxRune:
		return 0, e.errorAt("invalid Unicode escape value", i, i+n)
	}

	e.out = utf8.AppendRune(e.out, c)
	return n, nil
}
