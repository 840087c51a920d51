package scalar

import (
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() {
	match := func(fold, want bool) MeteredFunc {
		return func(m *meter.Meter, a []Value) (Value, error) {
			re, err := compile(m, a[1].Text(), regexOptions{fold: fold})
			if err != nil {
				return Value{}, err
			}
			return boolean(re.matches(m, a[0].Text()) == want)
		}
	}

	for _, t := range []string{"text", "name"} {
		addMetered(map[string]MeteredFunc{
			t + "regexeq": match(false, true), t + "regexne": match(false, false),
			t + "icregexeq": match(true, true), t + "icregexne": match(true, false),
		})
	}

	addMetered(map[string]MeteredFunc{
		"textregexsubstr": regexSubstr,
		"textregexreplace_noopt": func(m *meter.Meter, a []Value) (Value, error) {
			return regexReplace(m, a, "")
		},
		"textregexreplace": func(m *meter.Meter, a []Value) (Value, error) {
			return regexReplace(m, a, a[3].Text())
		},
		"regexp_match_no_flags": func(m *meter.Meter, a []Value) (Value, error) {
			return regexMatch(m, a, "")
		},
		"regexp_match": func(m *meter.Meter, a []Value) (Value, error) {
			return regexMatch(m, a, a[2].Text())
		},
		"regexp_split_to_array_no_flags": func(m *meter.Meter, a []Value) (Value, error) {
			return regexSplit(m, a, "")
		},
		"regexp_split_to_array": func(m *meter.Meter, a []Value) (Value, error) {
			return regexSplit(m, a, a[2].Text())
		},
	})

	add(map[string]Func{
		"similar_to_escape_1": func(a []Value) (Value, error) { return similarPattern(a[0].Text(), `\`) },
		"similar_to_escape_2": func(a []Value) (Value, error) { return similarPattern(a[0].Text(), a[1].Text()) },
		"similar_escape": func(a []Value) (Value, error) {
			if a[0].IsNull() {
				return Value{}, nil
			}
			esc := `\`
			if !a[1].IsNull() {
				esc = a[1].Text()
			}
			return similarPattern(a[0].Text(), esc)
		},
	})
}

func invalidRegex(what string) error {
	return sqlstate.Errorf(sqlstate.InvalidRegularExpression, "invalid regular expression: %s", what)
}

func unsupportedRegex(what string) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s in a regular expression is not supported", what)
}

// regexSubstr gives the first group if there is one, else the whole match.
func regexSubstr(m *meter.Meter, a []Value) (Value, error) {
	re, err := compile(m, a[1].Text(), regexOptions{})
	if err != nil {
		return Value{}, err
	}

	match := re.first(m, a[0].Text())
	if match == nil {
		return Value{}, nil
	}
	if len(match) > 2 {
		match = match[2:]
	}
	if match[0] < 0 {
		return Value{}, nil
	}

	return text(a[0].Text()[match[0]:match[1]])
}

func regexFlags(flags string) (global bool, o regexOptions, err error) {
	for _, f := range meter.Bounded(flags) {
		if f == 'g' {
			global = true
		} else if !o.set(f) {
			return false, o, sqlstate.Errorf(sqlstate.InvalidParameterValue,
				`invalid regular expression option: "%c"`, f)
		}
	}

	return global, o, nil
}

func errGlobal(function string) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.InvalidParameterValue, `%s does not support the "global" option`, function)
}

func regexReplace(m *meter.Meter, a []Value, flags string) (Value, error) {
	global, options, err := regexFlags(flags)
	if err != nil {
		return Value{}, err
	}

	re, err := compile(m, a[1].Text(), options)
	if err != nil {
		return Value{}, err
	}

	n := int64(1)
	if global {
		n = 0
	}

	return text(re.replace(m, a[0].Text(), 0, a[2].Text(), n))
}

// expand writes a replacement: \1 … \9 are groups, \& the match, \\ a backslash.
func expand(m *meter.Meter, b []byte, with, s string, match []int) []byte {
	for {
		i := m.Index(with, `\`)
		if i < 0 || i+1 == len(with) {
			return m.Write(b, with)
		}

		b = m.Write(b, with[:i])
		switch c := with[i+1]; {
		case c >= '1' && c <= '9':
			if g := 2 * int(c-'0'); g < len(match) && match[g] >= 0 {
				b = m.Write(b, s[match[g]:match[g+1]])
			}
		case c == '&':
			b = m.Write(b, s[match[0]:match[1]])
		case c == '\\':
			b = m.Write(b, `\`)
		default:
			b = m.Write(b, with[i:i+2])
		}

		with = with[i+2:]
	}
}

// groups returns a match's groups as a text array, or the match if it has none.
func groups(s string, match []int) Value {
	if len(match) > 2 {
		match = match[2:]
	}

	elems := make([]Value, 0, len(match)/2)
	for i := 0; i < len(match); i += 2 {
		if match[i] < 0 {
			elems = append(elems, Value{})
		} else {
			elems = append(elems, pgtypes.NewText(s[match[i]:match[i+1]]))
		}
	}

	return pgtypes.List(pgtypes.Text, elems)
}

func regexMatch(m *meter.Meter, a []Value, flags string) (Value, error) {
	global, options, err := regexFlags(flags)
	if err != nil {
		return Value{}, err
	}
	if global {
		return Value{}, errGlobal("regexp_match()").WithHint("Use the regexp_matches function instead.")
	}

	re, err := compile(m, a[1].Text(), options)
	if err != nil {
		return Value{}, err
	}

	match := re.first(m, a[0].Text())
	if match == nil {
		return Value{}, nil
	}

	return groups(a[0].Text(), match), nil
}

// matchSize is about how many bytes an array or one of its elements takes.
const matchSize = 96

// RegexMatches returns the rows of regexp_matches: one for each match with the flag g, and otherwise only the first
// match.
func RegexMatches(m *meter.Meter, s, pattern, flags string) ([]Value, error) {
	global, options, err := regexFlags(flags)
	if err != nil {
		return nil, err
	}

	re, err := compile(m, pattern, options)
	if err != nil {
		return nil, err
	}

	var out []Value
	for match := range re.all(m, s, 0, true) {
		m.Grow(matchSize + matchSize*len(match)/4)
		out = meter.Append(m, out, groups(s, match))
		if !global {
			break
		}
	}

	return out, nil
}

func regexSplit(m *meter.Meter, a []Value, flags string) (Value, error) {
	_, options, err := regexFlags(flags)
	if err != nil {
		return Value{}, err
	}

	re, err := compile(m, a[1].Text(), options)
	if err != nil {
		return Value{}, err
	}

	var elems []Value
	s := a[0].Text()
	begin := 0
	for match := range re.all(m, s, 0, false) {
		if match[0] < len(s) && match[1] > begin { // Ignore an empty match at either end, or after another match.
			elems = meter.Append(m, elems, pgtypes.NewText(s[begin:match[0]]))
			begin = match[1]
		}
	}

	elems = meter.Append(m, elems, pgtypes.NewText(s[begin:]))
	return pgtypes.List(pgtypes.Text, elems), nil
}

// beforePart precedes the part to be returned in a translated pattern of SUBSTRING … SIMILAR. The pattern before it
// matches as little as possible.
const beforePart = "){1,1}?("

// similarPattern converts a SIMILAR TO pattern to a regular expression that must match the whole text.
func similarPattern(p, esc string) (Value, error) {
	if utf8.RuneCountInString(esc) > 1 {
		return Value{}, sqlstate.New(sqlstate.InvalidEscapeSequence, "invalid escape string").
			WithHint("Escape string must be empty or one character.")
	}

	var b strings.Builder
	b.WriteString("^(?:")

	escaped := false
	separators := 0
	depth := 0   // Nesting of brackets.
	members := 0 // Characters in the bracket expression, except for a leading ^.
	negatable := false
	for _, r := range p {
		switch {
		case escaped && r == '"' && depth == 0:
			if separators == 2 {
				return Value{}, sqlstate.New(sqlstate.InvalidUseOfEscapeCharacter,
					"SQL regular expression may not contain more than two escape-double-quote separators")
			}
			b.WriteString([]string{beforePart, "){1,1}(?:"}[separators])
			separators++
			escaped = false
		case escaped:
			b.WriteByte('\\')
			b.WriteRune(r)
			escaped = false
			members++
		case esc != "" && string(r) == esc:
			escaped = true

		case depth > 0:
			if r == '\\' {
				b.WriteByte('\\')
			}

			b.WriteRune(r)
			if r == '[' {
				depth++
			} else if r == ']' && members > 0 {
				depth--
			}

			if r != '^' || !negatable {
				members++
			}

			negatable = false

		case r == '[':
			depth = 1
			members = 0
			negatable = true
			b.WriteRune(r)
		case r == '%':
			b.WriteString(".*")
		case r == '_':
			b.WriteByte('.')
		case r == '(':
			b.WriteString("(?:")
		case r == '\\' || r == '.' || r == '^' || r == '$':
			b.WriteByte('\\')
			b.WriteRune(r)
		default:
			b.WriteRune(r)
		}
	}

	b.WriteString(")$")
	return text(b.String())
}
