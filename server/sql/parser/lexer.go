package parser

import (
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// lexer splits a message into tokens by the rules of PostgreSQL 15's scan.l. It makes one pass over the text. It
// remembers the current run of operator characters, so no input makes it examine a byte more than a few times.
type lexer struct {
	src     string
	strings Strings
	meter   *meter.Meter
	off     int // Offset of the next token, or of the white space before it.
	tokens  int // Number of tokens so far, which is limited to maxTokens.
	notices []*sqlstate.Error

	// These fields convert byte offsets to character positions. If the message is all ASCII, each byte is a character.
	ascii   bool
	charOff int // Byte offset for which charPos is known. It usually only increases.
	charPos Pos // characters before charOff

	run opRun
}

func newLexer(m *meter.Meter, src string) (lexer, *sqlstate.Error) {
	ascii := true
	for chunk := range m.Chunks(src) {
		ascii = isASCII(chunk)
		if !ascii {
			break
		}
	}

	if !ascii {
		if err := checkUTF8(m, src); err != nil {
			return lexer{}, err
		}
	}

	return lexer{meter: m, src: src, ascii: ascii}, nil
}

// isASCII reports whether s consists of ASCII characters other than NUL.
func isASCII(s string) bool {
	for i := range len(s) {
		if c := s[i]; c >= utf8.RuneSelf || c == 0 {
			return false
		}
	}
	return true
}

// checkUTF8 rejects text that is invalid UTF-8 or contains a NUL, with the message of report_invalid_encoding.
func checkUTF8(m *meter.Meter, s string) *sqlstate.Error {
	for i := 0; i < len(s); {
		m.Tick(1)
		r, n := utf8.DecodeRuneInString(s[i:])
		if r == 0 || (r == utf8.RuneError && n == 1) {
			return invalidByteSequence(s[i:])
		}
		i += n
	}

	return nil
}

// invalidByteSequence returns an error that shows the invalid sequence, whose length is determined by its first byte.
func invalidByteSequence(s string) *sqlstate.Error {
	n := 1
	switch c := s[0]; {
	case c&0xe0 == 0xc0:
		n = 2
	case c&0xf0 == 0xe0:
		n = 3
	case c&0xf8 == 0xf0:
		n = 4
	}

	var b strings.Builder
	for i := 0; i < min(n, len(s)); i++ {
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString("0x")
		const digits = "0123456789abcdef"
		b.WriteByte(digits[s[i]>>4])
		b.WriteByte(digits[s[i]&15])
	}

	return sqlstate.Errorf(sqlstate.CharacterNotInRepertoire,
		`invalid byte sequence for encoding "UTF8": %s`, b.String())
}

// posAt returns the position of a byte offset. It counts characters forward or backward from the offset of the previous
// call, so it is fastest when offsets increase.
func (l *lexer) posAt(off int) Pos {
	if l.ascii {
		return Pos(off + 1)
	}

	if off >= l.charOff {
		l.charPos += Pos(l.meter.RuneCount(l.src[l.charOff:off]))
	} else {
		l.charPos -= Pos(utf8.RuneCountInString(l.src[off:l.charOff]))
	}

	l.charOff = off
	return l.charPos + 1
}

// errorAt returns a syntax error as scanner_yyerror does: the message, followed by the text from start to end or by "at
// end of input".
func (l *lexer) errorAt(message string, start, end int) *sqlstate.Error {
	var e *sqlstate.Error
	if start >= len(l.src) {
		e = sqlstate.Errorf(sqlstate.SyntaxError, "%s at end of input", message)
	} else {
		e = sqlstate.Errorf(sqlstate.SyntaxError, `%s at or near "%s"`, message, meter.Excerpt(l.src[start:end]))
	}

	return e.At(int(l.posAt(start)))
}

// skipSpace skips white space and comments.
func (l *lexer) skipSpace() *sqlstate.Error {
	for l.off < len(l.src) {
		l.meter.Tick(1)
		c := l.src[l.off]
		switch {
		case isSpace(c):
			l.off++
		case c == '-' && strings.HasPrefix(l.src[l.off:], "--"):
			l.off = lineEnd(l.src, l.off)
		case c == '/' && strings.HasPrefix(l.src[l.off:], "/*"):
			end := commentEnd(l.meter, l.src, l.off)
			if end < 0 {
				return l.errorAt("unterminated /* comment", l.off, len(l.src))
			}
			l.off = end
		default:
			return nil
		}
	}

	return nil
}

// lineEnd returns the offset of the newline that ends a -- comment, or the end.
func lineEnd(s string, off int) int {
	if i := strings.IndexAny(s[off:], "\n\r"); i >= 0 {
		return off + i
	}
	return len(s)
}

// commentEnd returns the offset after the comment that starts at off, or -1 if the comment is unterminated. Comments
// can be nested.
func commentEnd(m *meter.Meter, s string, off int) int {
	depth := 0
	for i := off; i+1 < len(s); i++ {
		m.Tick(1)
		switch {
		case s[i] == '/' && s[i+1] == '*':
			depth++
			i++
		case s[i] == '*' && s[i+1] == '/':
			depth--
			i++
			if depth == 0 {
				return i + 1
			}
		}
	}

	return -1
}

// next scans the next token into t. The filter handles the UESCAPE clause and the keywords that depend on the following
// token (NOT, NULLS, WITH), as base_yylex does in PostgreSQL.
func (l *lexer) next(t *token) *sqlstate.Error {
	l.meter.Tick(4 * meter.Step)
	if err := l.skipSpace(); err != nil {
		*t = token{}
		return err
	}

	start := l.off
	*t = token{start: start, end: start, pos: l.posAt(start)}
	if start >= len(l.src) {
		return nil // tokEOF
	}

	l.tokens++
	if l.tokens > maxTokens {
		return sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"query string has more than %d tokens", maxTokens).WithHint("Send fewer or shorter statements at a time.")
	}

	var err *sqlstate.Error
	c := l.src[start]
	switch {
	case isIdentStart(c):
		err = l.word(t)
	case c == '\'' && l.strings.Escapes:
		err = l.escapeString(t, start+1, l.strings.Warns)
	case c == '\'':
		err = l.plainString(t, start+1)
	case c == '"':
		t.text, err = l.quotedIdent(t, start+1)
	case isDigit(c), c == '.' && isDigit(l.at(start+1)):
		err = l.number(t)
	case c == '$':
		err = l.dollar(t)
	default:
		err = l.punctuation(t)
	}

	if err != nil {
		return err
	}

	l.off = t.end
	return nil
}

// at returns the byte at off, or 0 at the end.
func (l *lexer) at(off int) byte {
	if off < len(l.src) {
		return l.src[off]
	}
	return 0
}

// word scans an identifier, a keyword, or a string with a prefix.
func (l *lexer) word(t *token) *sqlstate.Error {
	if next := l.at(t.start + 1); next == '\'' || next == '&' {
		if done, err := l.prefixed(t, next); done || err != nil {
			return err
		}
	}

	end := t.start + 1
	for end < len(l.src) && isIdentCont(l.src[end]) {
		end++
	}

	t.end = end
	raw := l.src[t.start:end]
	if len(raw) <= maxKeywordLen {
		var buf [maxKeywordLen]byte
		folded := buf[:len(raw)]
		for i := range folded {
			folded[i] = lower(raw[i])
		}

		if k, ok := keywordKinds[string(folded)]; ok {
			t.kind, t.text = k, k.word().name
			return nil
		}
	}

	t.kind = tokIdent
	t.text = l.truncate(fold(raw))
	return nil
}

// prefixed scans B'…', X'…', E'…', N'…' and the U& forms. Their first letter is not an identifier, because a quote
// follows.
func (l *lexer) prefixed(t *token, next byte) (bool, *sqlstate.Error) {
	first := lower(l.src[t.start])
	if next == '&' {
		if first != 'u' {
			return false, nil
		}

		switch l.at(t.start + 2) {
		case '\'':
			return true, l.unicodeToken(t, false)
		case '"':
			return true, l.unicodeToken(t, true)
		}

		return false, nil
	}

	switch first {
	case 'b', 'x':
		return true, l.bitString(t, first)
	case 'e':
		return true, l.escapeString(t, t.start+2, false)
	case 'n': // N'…' is the keyword NCHAR and a string
		t.kind = kwNchar
		t.text = "nchar"
		t.end = t.start + 1
		return true, nil
	}

	return false, nil
}

func (l *lexer) identEnd(off int) int {
	for isIdentCont(l.at(off)) {
		off++
	}
	return off
}

// dollar scans $1, $$…$$, $tag$…$tag$, or a lone $.
func (l *lexer) dollar(t *token) *sqlstate.Error {
	end := t.start + 1
	if isDigit(l.at(end)) {
		for isDigit(l.at(end)) {
			end++
		}
		if isIdentStart(l.at(end)) {
			return l.errorAt("trailing junk after parameter", t.start, l.identEnd(end))
		}
		t.kind = tokParam
		t.end = end
		t.text = l.src[t.start+1 : end]
		return nil
	}

	if isIdentStart(l.at(end)) {
		for end++; isIdentCont(l.at(end)) && l.at(end) != '$'; {
			end++
		}
	}

	if l.at(end) != '$' {
		t.kind = '$'
		t.end = t.start + 1
		t.text = "$"
		return nil
	}

	tag := l.src[t.start : end+1]
	body := l.src[end+1:]
	i := strings.Index(body, tag)
	if i < 0 {
		return l.errorAt("unterminated dollar-quoted string", t.start, len(l.src))
	}

	t.kind = tokString
	t.text = body[:i]
	t.end = end + 1 + i + len(tag)
	return nil
}
