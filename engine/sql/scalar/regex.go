package scalar

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"seqd/engine/sql/meter"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

func init() {
	match := func(flags string, want bool) MeteredFunc {
		return func(m *meter.Meter, a []Value) (Value, error) {
			re, err := compile(m, a[1].Text(), flags)
			if err != nil {
				return Value{}, err
			}
			return boolean(re.matches(m, a[0].Text()) == want)
		}
	}
	for _, t := range []string{"text", "name"} {
		addMetered(map[string]MeteredFunc{
			t + "regexeq": match("", true), t + "regexne": match("", false),
			t + "icregexeq": match("i", true), t + "icregexne": match("i", false),
		})
	}
	addMetered(map[string]MeteredFunc{
		"textregexsubstr":                regexSubstr,
		"textregexreplace_noopt":         func(m *meter.Meter, a []Value) (Value, error) { return regexReplace(m, a, "") },
		"textregexreplace":               func(m *meter.Meter, a []Value) (Value, error) { return regexReplace(m, a, a[3].Text()) },
		"regexp_match_no_flags":          func(m *meter.Meter, a []Value) (Value, error) { return regexMatch(m, a, "") },
		"regexp_match":                   func(m *meter.Meter, a []Value) (Value, error) { return regexMatch(m, a, a[2].Text()) },
		"regexp_split_to_array_no_flags": func(m *meter.Meter, a []Value) (Value, error) { return regexSplit(m, a, "") },
		"regexp_split_to_array":          func(m *meter.Meter, a []Value) (Value, error) { return regexSplit(m, a, a[2].Text()) },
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

func regexError(err error) error {
	e, ok := err.(*syntax.Error)
	if !ok {
		return invalidRegex(err.Error())
	}
	switch e.Code {
	case syntax.ErrMissingParen, syntax.ErrUnexpectedParen:
		return invalidRegex("parentheses () not balanced")
	case syntax.ErrMissingBracket:
		return invalidRegex("brackets [] not balanced")
	case syntax.ErrMissingRepeatArgument, syntax.ErrInvalidRepeatOp:
		return invalidRegex("quantifier operand invalid")
	case syntax.ErrInvalidRepeatSize:
		return invalidRegex("invalid repetition count(s)")
	case syntax.ErrInvalidCharRange:
		return invalidRegex("invalid character range")
	case syntax.ErrTrailingBackslash:
		return invalidRegex(`invalid escape \ sequence`)
	case syntax.ErrInvalidEscape:
		return invalidRegex(`invalid escape \ sequence`)
	}
	return invalidRegex(e.Code.String())
}

// longestClass is an upper bound for the length of a character class such as [:alpha:].
const longestClass = 64

// translateRegex converts PostgreSQL's regular expression syntax to Go's. Features that Go lacks (back references,
// lookaround) fail with 0A000 (feature_not_supported).
func translateRegex(p string, unicode bool) (string, error) {
	if rest, ok := strings.CutPrefix(p, "***="); ok {
		return regexp.QuoteMeta(rest), nil
	}
	p = strings.TrimPrefix(p, "***:")
	var b strings.Builder
	inClass := false
	for i := 0; i < len(p); i++ {
		c := p[i]
		switch {
		case c == '\\' && i+1 < len(p):
			if class, ok := unicodeEscape(p[i:i+2], inClass); ok && unicode {
				b.WriteString(class)
				i++
				continue
			}
			n, err := translateEscape(&b, p[i+1:])
			if err != nil {
				return "", err
			}
			i += n
			continue
		case c == '[' && !inClass:
			inClass = true
			b.WriteByte(c)
			if i+1 < len(p) && p[i+1] == '^' {
				b.WriteByte('^')
				i++
			}
			if i+1 < len(p) && p[i+1] == ']' { // A ] at the start of a bracket expression is literal.
				b.WriteString(`\]`)
				i++
			}
			continue
		case c == '[' && i+1 < len(p) && p[i+1] == ':':
			if end := strings.Index(p[i:min(i+longestClass, len(p))], ":]"); end > 0 {
				class := p[i : i+end+2]
				if members, ok := unicodeClasses[class]; ok && unicode {
					class = members
				}
				b.WriteString(class)
				i += end + 1
				continue
			}
		case c == '[':
			b.WriteString(`\[`)
			continue
		case c == ']' && inClass:
			inClass = false
		case c == '(' && !inClass && i+2 < len(p) && p[i+1] == '?' && strings.IndexByte("=!<", p[i+2]) >= 0:
			return "", unsupportedRegex("look-around")
		}
		b.WriteByte(c)
	}
	return b.String(), nil
}

func unsupportedRegex(what string) error {
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "%s in a regular expression is not supported", what)
}

// escapes are PostgreSQL's constraint and character escapes with another spelling in Go.
var escapes = map[byte]string{'m': `\b`, 'M': `\b`, 'y': `\b`, 'Y': `\B`, 'A': `\A`, 'Z': `\z`, 'e': `\x1b`, 'B': `\\`}

// translateEscape translates the escape at the start of p, which follows a backslash, and returns its length.
func translateEscape(b *strings.Builder, p string) (int, error) {
	if s, ok := escapes[p[0]]; ok {
		b.WriteString(s)
		return 1, nil
	}
	switch {
	case p[0] == 'u':
		if len(p) < 5 {
			return 0, invalidRegex(`invalid escape \ sequence`)
		}
		b.WriteString(`\x{` + p[1:5] + "}")
		return 5, nil
	case p[0] >= '1' && p[0] <= '9':
		return 0, unsupportedRegex("a back reference")
	case p[0] >= utf8.RuneSelf: // Go allows only ASCII characters to be escaped.
		_, n := utf8.DecodeRuneInString(p)
		b.WriteString(p[:n])
		return n, nil
	}
	b.WriteByte('\\')
	b.WriteByte(p[0])
	return 1, nil
}

// regexSubstr gives the first group if there is one, else the whole match.
func regexSubstr(m *meter.Meter, a []Value) (Value, error) {
	re, err := compile(m, a[1].Text(), "")
	if err != nil {
		return Value{}, err
	}
	match := re.find(m, a[0].Text(), 0)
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

func regexFlags(flags string, allowGlobal bool) (global bool, rest string, err error) {
	for _, f := range meter.Bounded(flags) {
		switch f {
		case 'g':
			if !allowGlobal {
				return false, "", sqlstate.Errorf(sqlstate.InvalidParameterValue, `%s does not support the "global" option`, "regexp_match()").
					WithHint("Use the regexp_matches function instead.")
			}
			global = true
		case 'i', 'n', 'm':
			if !strings.ContainsRune(rest, f) {
				rest += string(f)
			}
		case 'c':
			rest = strings.ReplaceAll(rest, "i", "")
		case 's', 'e', 't':
		default:
			return false, "", sqlstate.Errorf(sqlstate.InvalidParameterValue, `invalid regular expression option: "%c"`, f)
		}
	}
	return global, rest, nil
}

func regexReplace(m *meter.Meter, a []Value, flags string) (Value, error) {
	global, rest, err := regexFlags(flags, true)
	if err != nil {
		return Value{}, err
	}
	re, err := compile(m, a[1].Text(), rest)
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
	var elems []Value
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
	_, rest, err := regexFlags(flags, false)
	if err != nil {
		return Value{}, err
	}
	re, err := compile(m, a[1].Text(), rest)
	if err != nil {
		return Value{}, err
	}
	match := re.find(m, a[0].Text(), 0)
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
	global, rest, err := regexFlags(flags, true)
	if err != nil {
		return nil, err
	}
	re, err := compile(m, pattern, rest)
	if err != nil {
		return nil, err
	}
	var out []Value
	for match := range re.all(m, s) {
		m.Grow(matchSize + matchSize*len(match)/4)
		if out = meter.Append(m, out, groups(s, match)); !global {
			break
		}
	}
	return out, nil
}

func regexSplit(m *meter.Meter, a []Value, flags string) (Value, error) {
	_, rest, err := regexFlags(flags, true)
	if err != nil {
		return Value{}, err
	}
	re, err := compile(m, a[1].Text(), rest)
	if err != nil {
		return Value{}, err
	}
	var elems []Value
	s, begin, end := a[0].Text(), 0, 0
	for match := range re.all(m, s) {
		if end = match[0]; match[1] != 0 {
			elems = meter.Append(m, elems, pgtypes.NewText(s[begin:end]))
		}
		begin = match[1]
	}
	if end != len(s) || s == "" {
		elems = meter.Append(m, elems, pgtypes.NewText(s[begin:]))
	}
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
	escaped, inClass, separators := false, false, 0
	for _, r := range p {
		switch {
		case escaped && r == '"' && !inClass:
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
		case esc != "" && string(r) == esc:
			escaped = true
		case inClass:
			if r == '\\' {
				b.WriteByte('\\')
			}
			b.WriteRune(r)
			inClass = r != ']'
		case r == '[':
			inClass = true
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
