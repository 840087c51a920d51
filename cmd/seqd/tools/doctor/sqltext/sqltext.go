// Package sqltext edits the SQL that PostgreSQL's pg_get_expr, pg_get_indexdef and pg_get_constraintdef return. That
// SQL has no comments, dollar quotes or backslash escapes.
package sqltext

import (
	"regexp"
	"strings"

	"seqd/cmd/seqd/tools/pginspect"
	"seqd/engine/sql/parser"
)

// token matches a string literal, a quoted identifier, a word, white space, a cast operator or any other character.
var token = regexp.MustCompile(`'(?:[^']|'')*'|"(?:[^"]|"")*"|\w+|\s+|::|.`)

// unquote returns the text of a string literal or a quoted identifier.
func unquote(t string) string { return strings.ReplaceAll(t[1:len(t)-1], t[:1]+t[:1], t[:1]) }

// OneLine returns equivalent SQL that has no line breaks or other control characters. The result is safe to print
// on a terminal and after "--".
func OneLine(sql string) string { return Rename(sql, nil) }

// Rename is like OneLine, and also replaces references to columns. The map renamed has the new name of each column.
func Rename(sql string, renamed map[string]string) string {
	tokens := token.FindAllString(sql, -1)
	b := strings.Builder{}
	for i, t := range tokens {
		name := t
		switch {
		case len(t) > 1 && t[0] == '\'':
			b.WriteString(pginspect.Literal(unquote(t)))
			continue
		case len(t) > 1 && t[0] == '"':
			name = unquote(t)
			t = pginspect.Identifier(name)
		case strings.TrimSpace(t) == "":
			t = " "
		case parser.QuoteIdent(t) != t: // A keyword, a number or an operator.
			name = ""
		}
		isTypeOrField := i > 0 && (tokens[i-1] == "::" || tokens[i-1] == ".")
		isFunctionOrSchema := i+1 < len(tokens) && (tokens[i+1] == "(" || tokens[i+1] == ".")
		if to, ok := renamed[name]; ok && !isTypeOrField && !isFunctionOrSchema {
			t = pginspect.Identifier(to)
		}
		b.WriteString(t)
	}
	return b.String()
}

// IndexMethod returns the access method of a CREATE INDEX statement, and the text that follows it.
func IndexMethod(definition string) (method, rest string) {
	tokens := token.FindAllString(definition, -1)
	for i, t := range tokens {
		if t == "USING" && i+2 < len(tokens) {
			return OneLine(tokens[i+2]), strings.Join(tokens[i+3:], "")
		}
	}
	return "", ""
}

var integerCast = regexp.MustCompile(`^\((nextval\(.*\))\)::(?:integer|smallint)$`)

// WithoutIntegerCast removes a cast to integer or smallint from a default that calls nextval.
func WithoutIntegerCast(expression string) string {
	return integerCast.ReplaceAllString(expression, "$1")
}

// DollarQuote returns body as a dollar-quoted string, with a tag that body does not contain.
func DollarQuote(body string) string {
	tag := "$$"
	for strings.Contains(body, tag) {
		tag = "$q" + tag[1:]
	}
	return tag + " " + body + " " + tag
}

// Regclass returns the qualified name of a relation as a string literal, which PostgreSQL can cast to regclass.
func Regclass(schema, name string) string {
	return pginspect.Literal(parser.QuoteIdent(schema) + "." + parser.QuoteIdent(name))
}
