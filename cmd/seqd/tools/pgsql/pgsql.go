// Package pgsql builds the SQL that the tools run or print.
//
// Everything in a user's database is untrusted, including names, comments and defaults. Such text becomes SQL only
// through this package, which quotes it.
package pgsql

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"seqd/server/sql/parser"
)

// Text is SQL that consists only of constants and quoted parts.
//
// The compiler accepts a constant as Text, but not a string variable. Only this package converts a variable to Text,
// which cmd/repocheck verifies. Concatenating two values of type Text is safe.
type Text string

// String returns t for use in a message or as a key.
func (t Text) String() string { return string(t) }

// Scan implements sql.Scanner. It always fails, so that the result of a query cannot become SQL without being quoted.
func (*Text) Scan(any) error { return errors.New("cannot scan a query's result into pgsql.Text") }

// SearchPath is a value of search_path with which every unqualified name refers to a built-in object. Without the
// mention of pg_temp, temporary tables and types would come first.
const SearchPath Text = "pg_catalog, pg_temp"

// Template is a format string for Format. It must be a constant, because a quoted name can contain "%".
type Template string

// Format is like fmt.Sprintf, but no argument can change the structure of the statement:
//   - Text, and the result of an argument's method SQL, are inserted as they are.
//   - An integer or a boolean is inserted as a constant.
//   - A []uint32 becomes a constant of type oid[].
//   - Any other argument, such as a string, becomes a string literal.
func Format(format Template, args ...any) Text {
	safe := make([]any, len(args))
	for i, arg := range args {
		safe[i] = argument(arg)
	}
	return Text(fmt.Sprintf(string(format), safe...))
}

func argument(arg any) any {
	switch arg := arg.(type) {
	case Text, bool:
		return arg
	case interface{ SQL() Text }:
		return arg.SQL()
	case []uint32:
		return "'{" + strings.ReplaceAll(strings.Trim(fmt.Sprint(arg), "[]"), " ", ",") + "}'::pg_catalog.oid[]"
	}

	switch v := reflect.ValueOf(arg); {
	case v.CanInt():
		return v.Int()
	case v.CanUint():
		return v.Uint()
	}

	return Literal(fmt.Sprint(arg))
}

// Written accepts a query that the user of a command has written, without a final semicolon. The result ends with a
// line break, so that a comment cannot hide what follows it.
func Written(sql string) Text { return Text(strings.TrimRight(sql, "; \t\r\n") + "\n") }

// Join concatenates the parts, with the separator between them.
func Join(parts []Text, separator Text) Text {
	return Text(strings.Join(Strings(parts), string(separator)))
}

// Strings converts the parts for use in messages.
func Strings(parts []Text) (all []string) {
	for _, part := range parts {
		all = append(all, string(part))
	}
	return all
}

// DollarQuote returns body as a dollar-quoted string, with a tag that body does not contain.
func DollarQuote(body Text) Text {
	tag := Text("$$")
	for strings.Contains(string(body), string(tag)) {
		tag = "$q" + tag[1:]
	}
	return tag + " " + body + " " + tag
}

// Procedure returns a string literal that holds PL/pgSQL code. Each %s in the format stands for one of the names. Such
// a name is always quoted, because PL/pgSQL has more reserved words than SQL and does not accept U&"…".
func Procedure(format Template, names ...string) Text {
	quoted := make([]any, len(names))
	for i, name := range names {
		quoted[i] = `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
	}
	return Literal(fmt.Sprintf(string(format), quoted...))
}

// Repeat returns n copies of t.
func (t Template) Repeat(n int) Template { return Template(strings.Repeat(string(t), n)) }

// ParseName splits a schema-qualified name that was stored as text, in the syntax of regclass.
func ParseName(text string) (schema, name string, err error) {
	parts, err := parser.ParseNameList(text)
	if err != nil || len(parts) != 2 {
		return "", "", fmt.Errorf("%s is not a schema-qualified name", Literal(text))
	}
	return parts[0], parts[1], nil
}

// OneOf returns the choice that equals word, and reports whether there is one.
func OneOf(word string, choices ...Text) (Text, bool) {
	if !slices.Contains(choices, Text(word)) {
		return "", false
	}
	return Text(word), true
}

// IsSeqd reports whether a result of version() comes from seqd. Every tool recognizes the server in this way.
func IsSeqd(version string) bool { return strings.Contains(version, "(seqd") }
