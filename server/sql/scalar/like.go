package scalar

import (
	"strings"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

func init() {
	match := func(fold, want bool) MeteredFunc {
		return func(m *meter.Meter, a []Value) (Value, error) {
			s := a[0].Text()
			p := a[1].Text()
			if fold {
				s = m.Map(s, lowerASCII)
				p = m.Map(p, lowerASCII)
			}

			ok, err := like(m, s, p)
			if err != nil {
				return Value{}, err
			}

			return boolean(ok == want)
		}
	}

	for _, t := range []string{"text", "name", "bytea"} {
		addMetered(map[string]MeteredFunc{
			t + "like": match(false, true), t + "nlike": match(false, false),
			t + "iclike": match(true, true), t + "icnlike": match(true, false),
		})
	}

	addMetered(map[string]MeteredFunc{"like_escape": func(m *meter.Meter, a []Value) (Value, error) {
		p, err := likeEscape(m, a[0].Text(), a[1].Text())
		if err != nil {
			return Value{}, err
		}
		return text(p)
	}})
}

// like matches s against a pattern with % and _. A backslash makes the next character literal. It backtracks only to
// the last %, so each % in the pattern takes time linear in the text.
func like(m *meter.Meter, s, p string) (bool, error) {
	star := -1
	starText := 0
	i, j := 0, 0
	for steps := 1; ; steps++ {
		if steps%1024 == 0 {
			m.Tick(1024)
		}

		if j < len(p) {
			switch p[j] {
			case '%':
				star = j
				starText = i
				j++
				if j == len(p) {
					return true, nil
				}
				continue

			case '_':
				if i < len(s) {
					_, n := utf8.DecodeRuneInString(s[i:])
					i += n
					j++
					continue
				}

			case '\\':
				if j+1 >= len(p) {
					if i >= len(s) && star < 0 {
						return false, nil
					}
					return false, sqlstate.New(sqlstate.InvalidEscapeSequence,
						"LIKE pattern must not end with escape character")
				}

				if i < len(s) && s[i] == p[j+1] {
					i++
					j += 2
					continue
				}

			default:
				if i < len(s) && s[i] == p[j] {
					i++
					j++
					continue
				}
			}
		} else if i == len(s) {
			return true, nil
		}

		if star < 0 || starText >= len(s) {
			return false, nil
		}

		_, n := utf8.DecodeRuneInString(s[starText:])
		starText += n
		if c := p[star+1]; c != '_' && c != '\\' { // Skip to the next place where the literal can match.
			skip := strings.IndexByte(s[starText:], c)
			if skip < 0 {
				return false, nil
			}
			m.Tick(skip)
			starText += skip
		}

		i, j = starText, star+1
	}
}

// likeEscape rewrites a pattern that uses the escape character esc so that it uses backslashes.
func likeEscape(m *meter.Meter, p, esc string) (string, error) {
	if m.RuneCount(esc) > 1 {
		return "", sqlstate.New(sqlstate.InvalidEscapeSequence, "invalid escape string").
			WithHint("Escape string must be empty or one character.")
	}
	if esc == `\` {
		return p, nil
	}

	b := meter.Reserve[byte](m, nil, len(p))
	escaped := false
	for p != "" {
		_, size := utf8.DecodeRuneInString(p)
		switch c := p[:size]; {
		case escaped:
			b = m.Write(m.Write(b, `\`), c)
			escaped = false
		case c == esc:
			escaped = true
		case c == `\`:
			b = m.Write(b, `\\`)
		default:
			b = m.Write(b, c)
		}

		m.Tick(4)
		p = p[size:]
	}

	if escaped {
		b = m.Write(b, `\`)
	}

	return meter.String(b), nil
}
