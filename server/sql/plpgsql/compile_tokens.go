package plpgsql

import (
	"slices"
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/parser"
)

// token is a token of a function's body.
type token struct {
	parser.Token
	line int
}

// is reports whether the token is the given keyword or punctuation.
func (t token) is(text string) bool {
	return t.Text == text && (t.Class == parser.TokenWord || t.Class == parser.TokenOther)
}

// reservedWords cannot be the unquoted name of a variable or label.
var reservedWords = []string{
	"all", "begin", "by", "case", "declare", "else", "end", "execute", "for", "foreach", "from", "if", "in", "into",
	"loop", "not", "null", "or", "strict", "then", "to", "using", "when", "while",
}

// isName reports whether the token can be the name of a variable or label.
func (t token) isName() bool {
	return t.Class == parser.TokenQuotedWord || t.Class == parser.TokenParam ||
		(t.Class == parser.TokenWord && !slices.Contains(reservedWords, t.Text))
}

// tokens is a position in the tokens of a body.
type tokens struct {
	text string
	list []token // ends with a token of the class TokenEnd
	at   int     // index of the next token
}

func (ts *tokens) append(t parser.Token) {
	previous := token{line: 1}
	if n := len(ts.list); n > 0 {
		previous = ts.list[n-1]
	}
	ts.list = append(ts.list, token{t, previous.line + strings.Count(ts.text[previous.Start:t.Start], "\n")})
}

func (ts *tokens) peek() token { return ts.list[ts.at] }

// ahead returns the token n places after the next one.
func (ts *tokens) ahead(n int) token { return ts.list[min(ts.at+n, len(ts.list)-1)] }

func (ts *tokens) atEnd() bool { return ts.peek().Class == parser.TokenEnd }

func (ts *tokens) next() token {
	t := ts.peek()
	if !ts.atEnd() {
		ts.at++
	}
	return t
}

// lastLine returns the line of the last token that was consumed.
func (ts *tokens) lastLine() int {
	if ts.at == 0 {
		return 1
	}
	return ts.list[ts.at-1].line
}

// sees reports whether the next token is one of the given keywords or punctuation marks.
func (ts *tokens) sees(texts ...string) bool { return slices.ContainsFunc(texts, ts.peek().is) }

// accept consumes the next token if it is one of texts.
func (ts *tokens) accept(texts ...string) bool {
	ok := ts.sees(texts...)
	if ok {
		ts.at++
	}
	return ok
}

// expect consumes a run of tokens.
func (ts *tokens) expect(texts ...string) {
	for _, text := range texts {
		if !ts.accept(text) {
			ts.unexpected()
		}
	}
}

// name consumes the name of a variable or label.
func (ts *tokens) name() string {
	if !ts.peek().isName() {
		ts.unexpected()
	}
	return ts.next().Text
}

// dottedName returns the name that starts at the next token, such as new.id, and its number of tokens. It consumes
// nothing.
func (ts *tokens) dottedName() (names []string, length int) {
	if !ts.peek().isName() {
		return nil, 0
	}

	names = []string{ts.peek().Text}
	length = 1
	for ts.ahead(length).is(".") {
		part := ts.ahead(length + 1)
		if part.Class != parser.TokenWord && part.Class != parser.TokenQuotedWord {
			break
		}
		names = append(names, part.Text)
		length += 2
	}

	return names, length
}

// textFrom returns the source text from the token with the given index to the last token that was consumed.
func (ts *tokens) textFrom(first int) string {
	if first >= ts.at {
		return ""
	}
	return ts.text[ts.list[first].Start:ts.list[ts.at-1].End]
}

// position returns the 1-based position of a token in characters.
func (ts *tokens) position(t token) int { return utf8.RuneCountInString(ts.text[:t.Start]) + 1 }

func (ts *tokens) errorAt(t token, code sqlstate.Code, format string, args ...any) *sqlstate.Error {
	return sqlstate.Errorf(code, format, args...).At(ts.position(t))
}

func (ts *tokens) unexpected() { ts.syntaxError("syntax error") }

// syntaxError throws an error that quotes the next token.
func (ts *tokens) syntaxError(message string) { ts.syntaxErrorAt(ts.peek(), message) }

func (ts *tokens) syntaxErrorAt(t token, message string) {
	if t.Class == parser.TokenEnd {
		throw(ts.errorAt(t, sqlstate.SyntaxError, "%s at end of input", message))
	}
	throw(ts.errorAt(t, sqlstate.SyntaxError, `%s at or near "%s"`, message, ts.text[t.Start:t.End]))
}
