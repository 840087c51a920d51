package pgsql

import (
	"cmp"
	"regexp"
	"strings"

	"seqd/server/sql/parser"
)

// token matches a string literal, a quoted identifier, a word, white space, a cast, an operator or any other character.
var token = regexp.MustCompile(`'(?:[^']|'')*'|"(?:[^"]|"")*"|\w+|\s+|::|[-+*/<>=~!@#%^&|?\x60]+|.`)

// unquote returns the text of a string literal or a quoted identifier.
func unquote(t string) string { return strings.ReplaceAll(t[1:len(t)-1], t[:1]+t[:1], t[:1]) }

// Deparsed accepts SQL that PostgreSQL has generated with pg_get_expr, pg_get_indexdef or pg_get_constraintdef, under
// SearchPath. That SQL has no comments, dollar quotes or backslash escapes, and each operation is in parentheses.
//
// Deparsed qualifies the built-in functions, operators and types. Constructs such as NULLIF still look up "=" in
// search_path. The result has no line breaks or other control characters, so it is safe to print on a terminal and
// after "--".
func Deparsed(sql string) Text { return Rename(sql, nil) }

// Rename is like Deparsed, and also replaces references to columns. The map renamed has the new name of each column.
func Rename(sql string, renamed map[string]string) Text {
	tokens := token.FindAllString(sql, -1)
	at := func(i int) string {
		if i < 0 || i >= len(tokens) {
			return ""
		}
		return tokens[i]
	}

	b := strings.Builder{}
	previous := "" // the last token other than white space
	for i, t := range tokens {
		name, isName := nameOf(t)
		_, followsName := nameOf(previous)
		next := at(i + 1)
		switch {
		case len(t) > 1 && t[0] == '\'':
			t = literal(unquote(t))
		case strings.TrimSpace(t) == "":
			b.WriteString(" ")
			continue
		case isOperator(t) && t != "=>" && next == " " && (at(i-1) == " " || at(i-1) == "("):
			t = "OPERATOR(pg_catalog." + t + ")"
		case !isName:
		case previous == "." || next == "." || previous == "REFERENCES":
			t = identifier(name)
		case previous == "::" && t == "double": // double precision
		case previous == "::" || previous == "COLLATE":
			t = "pg_catalog." + identifier(name)
		case followsName || typeWords[previous] || previous == ")" || (previous == "(" && at(i-2) == "EXTRACT") ||
			next == "=" || at(i+2) == "=>":
			t = identifier(name) // part of a type, an operator class, a field of a date, an option or a parameter
		case next == "(":
			t = "pg_catalog." + identifier(name)
		default:
			t = identifier(cmp.Or(renamed[name], name))
		}

		b.WriteString(t)
		if t != ")" || !isOperator(previous) { // An operand follows OPERATOR(schema.+).
			previous = tokens[i]
		}
	}

	return Text(b.String())
}

func isOperator(t string) bool { return t != "" && strings.Contains("-+*/<>=~!@#%^&|?`", t[:1]) }

// typeWords are the keywords that an ordinary word can follow in a type name, as in "character varying".
var typeWords = map[string]bool{
	"character": true, "bit": true, "time": true, "timestamp": true, "interval": true, "to": true,
}

// nameOf returns the name that a token stands for. It reports false for a keyword, a constant or punctuation.
func nameOf(t string) (string, bool) {
	if len(t) > 1 && t[0] == '"' {
		return unquote(t), true
	}
	return t, t != "" && parser.QuoteIdent(t) == t
}

// IndexMethod returns the access method of a CREATE INDEX statement, and the text that follows it.
func IndexMethod(definition string) (method Text, rest string) {
	tokens := token.FindAllString(definition, -1)
	for i, t := range tokens {
		if t == "USING" && i+2 < len(tokens) {
			return Deparsed(tokens[i+2]), strings.Join(tokens[i+3:], "")
		}
	}

	return "", ""
}

var integerCast = regexp.MustCompile(`^\((nextval\(.*\))\)::(?:integer|smallint)$`)

// WithoutIntegerCast removes a cast to integer or smallint from a default that calls nextval.
func WithoutIntegerCast(expression string) string {
	return integerCast.ReplaceAllString(expression, "$1")
}

// Replace returns t with every occurrence of old replaced.
func (t Text) Replace(old, with Text) Text {
	return Text(strings.ReplaceAll(string(t), string(old), string(with)))
}
