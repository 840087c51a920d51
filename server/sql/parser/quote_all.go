package parser

import (
	"strings"

	"seqd/server/sql/meter"
)

// QuoteAll returns SQL text that seqd has printed as it appears with quote_all_identifiers. The catalog stores
// expressions as text, so the quotes are added afterward, and the setting cannot affect what is stored.
//
// Printed SQL has its keywords in upper case, with few exceptions. A word is therefore an identifier if QuoteIdent
// would have left it unquoted, unless isSyntax recognizes it. Names in a constant such as 's'::regclass get quotes too.
func QuoteAll(m *meter.Meter, text string) (string, error) {
	var tokens Tokens
	err := Scan(m, text, Strings{}, func(t Token) error {
		m.Grow(TokenSize)
		tokens = append(tokens, t)
		return nil
	})
	if err != nil {
		return "", err
	}

	var b strings.Builder
	done := 0
	for i, t := range tokens {
		m.Tick(meter.Step)
		written := text[t.Start:t.End]
		switch {
		case t.Class == TokenWord && QuoteIdent(written) == written && !tokens.isSyntax(i):
			written = `"` + written + `"`
		case t.Class == TokenString && tokens.namesObject(i):
			written = "'" + strings.ReplaceAll(QuoteAllInName(t.Text), "'", "''") + "'"
		default:
			continue
		}

		b.WriteString(text[done:t.Start])
		b.WriteString(written)
		done = t.End
	}

	return b.String() + text[done:], nil
}

// QuoteAllInName is QuoteAll for the name of one object, such as the output of regclass or regprocedure.
func QuoteAllInName(name string) string {
	if quoted, err := QuoteAll(nil, name); err == nil {
		return quoted
	}
	return name
}

// namesObject reports whether the string at i is cast to a reg… type.
func (l Tokens) namesObject(i int) bool {
	return l.Is(i+1, "::") && !l.Is(i+3, "[", ".") &&
		l.Is(i+2, "regclass", "regtype", "regproc", "regprocedure", "regnamespace", "regrole", "regoper",
			"regoperator", "regconfig", "regdictionary", "regcollation")
}

// isSyntax reports whether the word at i, which could be an identifier, is a keyword in its context. That happens in
// the names of types, and in the expressions that are shown as they were written.
func (l Tokens) isSyntax(i int) bool {
	if l.Is(i-1, "is") || (l.Is(i-2, "is") && l.Is(i-1, "not")) {
		return true
	}

	switch l[i].Text {
	case "double":
		return l.Is(i+1, "precision")
	case "varying":
		return l.Is(i-1, "character", "char", "nchar", "bit")
	case "at", "without":
		return l.Is(i+1, "time") && l.Is(i+2, "zone")
	case "zone":
		return l.Is(i-1, "time")
	case "year", "month", "day", "hour", "minute", "second":
		return l.Is(i-1, "interval", "to") || (l.Is(i-2, "interval") && l[i-1].Class == TokenString)
	case "operator":
		return l.Is(i+1, "(")
	case "escape":
		return i > 0 && l.endsOperand(i-1)
	case "normalized":
		return l.Is(i-1, "nfc", "nfd", "nfkc", "nfkd")
	case "nfc", "nfd", "nfkc", "nfkd":
		return l.Is(i-1, ",") && l.Is(i+1, ")")
	}

	return false
}

// endsOperand reports whether the token at i can be the end of a string expression.
func (l Tokens) endsOperand(i int) bool {
	t := l[i]
	return t.Class == TokenString || t.Class == TokenQuotedWord || l.Is(i, ")", "]") ||
		(t.Class == TokenWord && QuoteIdent(t.Text) == t.Text)
}
