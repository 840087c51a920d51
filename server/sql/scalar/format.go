package scalar

import (
	"iter"
	"strings"
	"unicode/utf8"

	"seqd/server/sql/meter"
)

// formatNode is a part of a to_char format: a keyword or literal text.
type formatNode struct {
	key    string // "" for text
	text   string
	fill   bool   // FM: without padding
	local  bool   // TM: a name in the session's language, which is English, without padding
	suffix string // TH or th
	quoted bool   // Whether the text was in double quotes.
}

// parseFormat yields the parts of a format: keywords, of which the longest that fits is chosen, and characters of text.
// If dates is true, a keyword can have a prefix and a suffix.
func parseFormat(m *meter.Meter, format string, keys []string, dates bool) iter.Seq[formatNode] {
	return func(yield func(formatNode) bool) {
		for s, quoted := format, false; s != ""; {
			m.Tick(meter.Step)
			n := formatNode{}
			if !quoted {
				n, s = cutKey(s, keys, dates)
				if n.key == "" && s == "" {
					return
				}
			}

			if n.key == "" {
				if s[0] == '"' {
					s = s[1:]
					quoted = !quoted
					continue
				}
				if s[0] == '\\' && len(s) > 1 && (quoted || s[1] == '"') {
					s = s[1:]
				}

				_, size := utf8.DecodeRuneInString(s)
				n = formatNode{text: s[:size], quoted: quoted}
				s = s[size:]
			}

			if !yield(n) {
				return
			}
		}
	}
}

// cutKey removes a keyword from the start of s. If there is none, it removes only a prefix, and n.key is empty.
func cutKey(s string, keys []string, dates bool) (n formatNode, rest string) {
	if dates {
		switch s[:min(2, len(s))] {
		case "FM", "fm":
			s = s[2:]
			n.fill = true
		case "TM", "tm":
			s = s[2:]
			n.local = true
		}

		if s == "" {
			return n, s
		}
	}

	for _, k := range keys {
		if k[0] == s[0] && strings.HasPrefix(s, k) && len(k) > len(n.key) {
			n.key = k
		}
	}

	s = s[len(n.key):]
	if dates && n.key != "" {
		switch suffix := s[:min(2, len(s))]; suffix {
		case "TH", "th":
			n.suffix = suffix
			s = s[2:]
		case "SP": // PostgreSQL accepts this suffix and ignores it.
			s = s[2:]
		}
	}

	return n, s
}

// ordinal returns the ordinal suffix for a number, as in 1st, 2nd, 3rd, 4th and 11th.
func ordinal(digits string, upper bool) string {
	th := "th"
	if n := len(digits); n > 0 && (n < 2 || digits[n-2] != '1') {
		switch digits[n-1] {
		case '1':
			th = "st"
		case '2':
			th = "nd"
		case '3':
			th = "rd"
		}
	}

	if upper {
		return strings.ToUpper(th)
	}

	return th
}

// roman writes a number from 1 to 3999 in Roman numerals.
func roman(n int64) string {
	if n < 1 || n > 3999 {
		return strings.Repeat("#", 15)
	}

	var b strings.Builder
	for _, r := range []struct {
		n int64
		s string
	}{
		{1000, "M"}, {900, "CM"}, {500, "D"}, {400, "CD"}, {100, "C"}, {90, "XC"}, {50, "L"}, {40, "XL"},
		{10, "X"}, {9, "IX"}, {5, "V"}, {4, "IV"}, {1, "I"},
	} {
		for ; n >= r.n; n -= r.n {
			b.WriteString(r.s)
		}
	}

	return b.String()
}
