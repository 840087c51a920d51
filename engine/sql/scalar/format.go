package scalar

import (
	"strings"
	"unicode/utf8"
)

// formatNode is a part of a to_char format: a key word, or text that stands for
// itself.
type formatNode struct {
	key    string // "" for text
	text   string
	fill   bool   // FM: without padding
	local  bool   // TM: a name in the session's language, which is English, without padding
	suffix string // TH or th
	quoted bool   // text that stood in double quotes
}

// parseFormat cuts a format into key words, the longest that fits first, and text.
// prefixes and suffixes are those that a key word of dates may have.
func parseFormat(s string, keys []string, dates bool) []formatNode {
	out := make([]formatNode, 0, len(s))
	for s != "" {
		n := formatNode{}
		if dates {
			switch s[:min(2, len(s))] {
			case "FM", "fm":
				s, n.fill = s[2:], true
			case "TM", "tm":
				s, n.local = s[2:], true
			}
			if s == "" {
				break
			}
		}
		for _, k := range keys {
			if k[0] == s[0] && strings.HasPrefix(s, k) && len(k) > len(n.key) {
				n.key = k
			}
		}
		if n.key != "" {
			s = s[len(n.key):]
			if dates {
				for _, x := range []string{"TH", "th"} {
					if strings.HasPrefix(s, x) {
						n.suffix, s = x, s[2:]
					}
				}
			}
			out = append(out, n)
			continue
		}
		if s[0] == '"' {
			s = s[1:]
			for s != "" && s[0] != '"' {
				if s[0] == '\\' && len(s) > 1 {
					s = s[1:]
				}
				_, size := utf8.DecodeRuneInString(s)
				out = append(out, formatNode{text: s[:size], quoted: true})
				s = s[size:]
			}
			s = strings.TrimPrefix(s, `"`)
			continue
		}
		if strings.HasPrefix(s, `\"`) {
			s = s[1:]
		}
		_, size := utf8.DecodeRuneInString(s)
		out = append(out, formatNode{text: s[:size]})
		s = s[size:]
	}
	return out
}

// ordinal returns the ending of a number's text: 1st, 2nd, 3rd, 4th, 11th.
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
