package parser

import (
	"slices"

	"seqd/server/sql/meter"
)

// TokenClass is the lexical class of a Token.
type TokenClass byte

// Classes of tokens.
const (
	TokenEnd        TokenClass = iota // The end of the text.
	TokenWord                         // A keyword or an unquoted identifier.
	TokenQuotedWord                   // A quoted identifier.
	TokenString                       // A string constant.
	TokenInteger                      // An integer constant that fits int4.
	TokenParam                        // $n.
	TokenOther                        // An operator, a punctuation mark or another kind of constant.
)

// Token is a lexical element of SQL text.
type Token struct {
	// Text is the value of a word or a string constant, and the source text of any other token.
	Text       string
	Start, End int // Byte offsets in the source text.
	Class      TokenClass
}

// TokenSize is the approximate memory of a Token in a growing list, in bytes.
const TokenSize = 100

// Tokens is the result of scanning a text.
type Tokens []Token

// Is reports whether the token at i exists, and is one of the given unquoted words or symbols.
func (l Tokens) Is(i int, texts ...string) bool {
	return i >= 0 && i < len(l) && (l[i].Class == TokenWord || l[i].Class == TokenOther) &&
		slices.Contains(texts, l[i].Text)
}

// Scan splits text into tokens, for languages that embed SQL. It passes each token to yield. Unless there is an
// error, the last token has the class TokenEnd.
func Scan(m *meter.Meter, text string, strings Strings, yield func(Token) error) (stopped error) {
	defer meter.Catch(&stopped)

	l, err := newLexer(m, text)
	if err != nil {
		return err
	}

	l.strings = strings
	f := filter{lexer: l}
	for {
		var t token
		err := f.token(&t)
		if err != nil {
			return err
		}

		token := Token{Text: t.text, Start: t.start, End: t.end, Class: classOf(t, text)}
		if token.Class >= TokenInteger {
			token.Text = text[t.start:t.end]
		}
		if err := yield(token); err != nil || token.Class == TokenEnd {
			return err
		}
	}
}

func classOf(t token, text string) TokenClass {
	switch {
	case t.kind == tokEOF:
		return TokenEnd
	case t.kind == tokIdent && text[t.end-1] == '"':
		return TokenQuotedWord
	case t.kind == tokIdent, t.kind >= tokNotLA:
		return TokenWord
	case t.kind == tokString:
		return TokenString
	case t.kind == tokInt:
		return TokenInteger
	case t.kind == tokParam:
		return TokenParam
	}

	return TokenOther
}
