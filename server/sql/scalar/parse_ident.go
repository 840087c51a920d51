package scalar

import (
	"strings"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

func init() { addMetered(map[string]MeteredFunc{"parse_ident": parseIdent}) }

// parseIdent implements parse_ident. It splits a qualified name into its parts, which it does not truncate. Unless
// the second argument is true, it ignores any text after the name.
func parseIdent(m *meter.Meter, a []Value) (Value, error) {
	var names []Value
	bad := func(detail string) (Value, error) {
		e := sqlstate.Errorf(sqlstate.InvalidParameterValue, `string is not a valid identifier: "%s"`,
			meter.Excerpt(a[0].Text()))
		if detail != "" {
			e = e.WithDetail("%s", detail)
		}
		return Value{}, e
	}

	rest := skipIdentSpace(m, a[0].Text())
	for afterDot := false; ; afterDot = true {
		var name string
		switch {
		case strings.HasPrefix(rest, `"`):
			var ok bool
			if name, rest, ok = quotedIdent(m, rest[1:]); !ok {
				return bad("String has unclosed double quotes.")
			}
			if name == "" {
				return bad("Quoted identifier must not be empty.")
			}

		default:
			n := identLen(m, rest)
			name = m.Map(rest[:n], asciiLower)
			rest = rest[n:]
			switch {
			case n > 0:
			case strings.HasPrefix(rest, "."):
				return bad(`No valid identifier before ".".`)
			case afterDot:
				return bad(`No valid identifier after ".".`)
			default:
				return bad("")
			}
		}

		m.Tick(meter.Step)
		m.Grow(min(len(name), meter.ChunkSize)) // Map does not count a short result.
		names = meter.Append(m, names, pgtypes.NewText(name))

		rest = skipIdentSpace(m, rest)
		if !strings.HasPrefix(rest, ".") {
			if rest != "" && a[1].Bool() {
				return bad("")
			}
			return pgtypes.List(pgtypes.Text, names), nil
		}

		rest = skipIdentSpace(m, rest[1:])
	}
}

func skipIdentSpace(m *meter.Meter, s string) string {
	for s != "" && isSpace(s[0]) && s[0] != '\v' {
		m.Tick(1)
		s = s[1:]
	}
	return s
}

// quotedIdent reads up to the closing quote.
func quotedIdent(m *meter.Meter, s string) (name, rest string, ok bool) {
	var b []byte
	for {
		i := m.Index(s, `"`)
		if i < 0 {
			return "", "", false
		}
		if !strings.HasPrefix(s[i:], `""`) {
			return meter.String(m.Write(b, s[:i])), s[i+1:], true
		}
		b = m.Write(b, s[:i+1])
		s = s[i+2:]
	}
}

// identLen returns how many bytes of s are an unquoted identifier.
func identLen(m *meter.Meter, s string) int {
	for i := 0; i < len(s); i++ {
		m.Tick(1)
		c := s[i]
		start := c == '_' || c >= 0x80 || (c|0x20 >= 'a' && c|0x20 <= 'z')
		if !start && (i == 0 || (c != '$' && (c < '0' || c > '9'))) {
			return i
		}
	}

	return len(s)
}

func asciiLower(s string) string {
	b := []byte(s)
	for i, c := range b {
		if c >= 'A' && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}

	return string(b)
}
