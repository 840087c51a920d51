package randomsql

import (
	"regexp"
	"slices"
	"strings"
)

// tokens matches the words, literals and punctuation of a statement.
var tokens = regexp.MustCompile(
	`(?s)'(?:[^']|'')*'|"(?:[^"]|"")*"|\$\d+|[\p{L}_][\p{L}\d_]*|\d+(?:\.\d+)?|::|[-+*/<>=~!@#%^&|]+|\S`)

// spliced returns one of the given statements with some tokens deleted, duplicated or replaced.
func (m *Maker) spliced() string {
	out := slices.Clone(pick(m, m.pieces))
	for range 1 + m.IntN(2) {
		if len(out) == 0 {
			break
		}

		at := m.IntN(len(out))
		other := pick(m, m.pieces)
		if len(other) == 0 {
			continue
		}

		from := m.IntN(len(other))
		to := min(len(other), from+1+m.IntN(4))
		switch m.IntN(12) {
		case 0:
			out = slices.Delete(out, at, at+1)
		case 1:
			out = slices.Insert(out, at, out[at])
		case 2:
			out = slices.Insert(out, at, other[from:to]...)
		case 3:
			out = append(out[:at:at], other[from:]...)
		case 4:
			out[at] = m.expr(m.anyType(), 1)
		default: // Replace the token with another of the same class.
			for ; from < len(other); from++ {
				if sort(other[from]) == sort(out[at]) {
					out[at] = other[from]
					break
				}
			}
		}
	}

	return strings.Join(out, " ")
}

// sort returns the class of a token: 1 for a literal, 2 for a word and 3 for punctuation.
func sort(token string) int {
	switch c := token[0]; {
	case c == '\'' || (c >= '0' && c <= '9'):
		return 1
	case c == '"' || c == '_' || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c >= 0x80:
		return 2
	}

	return 3
}
