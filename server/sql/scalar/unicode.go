package scalar

import (
	"strings"
	"unicode"

	"seqd/server/sql/meter"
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
		inWord = classAlnum.test(r)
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
func UnicodePattern(a []Value) []Value { return withPrefix(unicodePrefix, a) }

// withPrefix returns a copy of a with a prefix before the pattern. It copies only enough of an oversized pattern to
// keep it oversized.
func withPrefix(prefix string, a []Value) []Value {
	a = append([]Value(nil), a...)
	pattern := a[1].Text()
	a[1] = a[1].WithText(prefix + pattern[:min(len(pattern), maxPattern+len(storedPrefix)+1)])
	return a
}
