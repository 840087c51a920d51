package scalar

import (
	"strings"
	"unicode"

	"seqd/engine/sql/meter"
)

// UnicodeFunctions replaces entries of Metered in a database whose LC_CTYPE is not C. The functions that take a
// regular expression are not listed; see UnicodePattern.
var UnicodeFunctions = map[string]MeteredFunc{
	"lower":       func(m *meter.Meter, a []Value) (Value, error) { return text(m.Map(a[0].Text(), strings.ToLower)) },
	"upper":       func(m *meter.Meter, a []Value) (Value, error) { return text(m.Map(a[0].Text(), strings.ToUpper)) },
	"initcap":     unicodeInitcap,
	"texticlike":  unicodeILike(true),
	"texticnlike": unicodeILike(false),
}

func unicodeInitcap(m *meter.Meter, a []Value) (Value, error) {
	inWord := false
	letter := func(r rune) rune {
		convert := unicode.ToUpper
		if inWord {
			convert = unicode.ToLower
		}
		inWord = unicode.IsLetter(r) || unicode.IsDigit(r)
		return convert(r)
	}
	return text(m.Map(a[0].Text(), func(chunk string) string { return strings.Map(letter, chunk) }))
}

func unicodeILike(want bool) MeteredFunc {
	return func(m *meter.Meter, a []Value) (Value, error) {
		matches, err := like(m, m.Map(a[0].Text(), strings.ToLower), m.Map(a[1].Text(), strings.ToLower))
		if err != nil {
			return Value{}, err
		}
		return boolean(matches == want)
	}
}

// unicodePrefix begins a regular expression whose character classes cover all of Unicode. SQL strings cannot
// contain this byte.
const unicodePrefix = "\x00"

// UnicodePattern returns a copy of the arguments of a regular expression function. In the copy, the character
// classes of the pattern, which is always the second argument, cover all of Unicode.
func UnicodePattern(a []Value) []Value {
	a = append([]Value(nil), a...)
	a[1] = a[1].WithText(unicodePrefix + a[1].Text()[:min(len(a[1].Text()), maxPattern+1)])
	return a
}

const (
	unicodeAlnum = `\p{L}\p{Nl}\p{Nd}`
	unicodeSpace = `[:space:]\x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{2028}\x{2029}\x{205f}\x{3000}`
	unicodeGraph = `\p{L}\p{M}\p{N}\p{P}\p{S}`
)

// unicodeClasses maps a character class to its members, in the syntax of a bracket expression of package regexp.
var unicodeClasses = map[string]string{
	"[:alpha:]": `\p{L}\p{Nl}`, "[:upper:]": `\p{Lu}\p{Lt}`, "[:lower:]": `\p{Ll}`, "[:alnum:]": unicodeAlnum,
	"[:word:]": unicodeAlnum + "_", `\w`: unicodeAlnum + "_", "[:space:]": unicodeSpace, `\s`: unicodeSpace,
	"[:punct:]": `\p{P}\p{S}`, "[:graph:]": unicodeGraph, "[:print:]": unicodeGraph + `\p{Zs}`,
}

// unicodeEscape translates a class escape such as \w. ok is false for any other escape, and for a negated class
// inside brackets, which package regexp cannot express.
func unicodeEscape(escape string, inBrackets bool) (translated string, ok bool) {
	if members, ok := unicodeClasses[escape]; ok {
		if inBrackets {
			return members, true
		}
		return "[" + members + "]", true
	}
	members, ok := unicodeClasses[strings.ToLower(escape)]
	return "[^" + members + "]", ok && !inBrackets
}
