package pgtypes

import (
	"strings"

	"seqd/protocol/sqlstate"
)

// parseText parses a range or a multirange and returns its stored form.
func (t rangeType) parseText(st *Style, s string) (Value, error) {
	ranges, err := t.parse(st, s)
	return t.value(ranges), err
}

// parse returns the canonical ranges in a text. It does not sort or merge them.
func (t rangeType) parse(st *Style, s string) ([]bounds, error) {
	if !t.multi {
		return t.parseOne(st, s)
	}

	fail := func(rest, detail string) ([]bounds, error) {
		if rest == "" {
			detail = "Unexpected end of input."
		}
		return nil, sqlstate.Errorf(sqlstate.InvalidTextRepresentation, `malformed multirange literal: "%s"`, s).
			WithDetail("%s", detail)
	}

	rest, ok := cutToken(s, "{")
	if !ok {
		return fail("{", "Missing left brace.")
	}

	var ranges []bounds
	for more := !strings.HasPrefix(rest, "}"); more; rest, more = cutToken(rest, ",") {
		if rest, ok = cutToken(rest, "empty"); ok {
			continue
		}
		if strings.IndexAny(rest, "[(") != 0 {
			return fail(rest, "Expected range start.")
		}

		_, after, ok := cutQuoted(rest, "])")
		if !ok {
			return fail("", "")
		}

		one, err := t.parseOne(st, rest[:len(rest)-len(after)+1])
		if err != nil {
			return nil, err
		}

		ranges = append(ranges, one...)
		rest = after[1:]
	}

	if rest, ok = cutToken(rest, "}"); !ok {
		return fail(rest, "Expected comma or end of multirange.")
	}
	if rest != "" {
		return fail(rest, "Junk after closing right brace.")
	}

	return ranges, nil
}

func (t rangeType) parseOne(st *Style, s string) ([]bounds, error) {
	fail := func(detail string) ([]bounds, error) {
		return nil, sqlstate.Errorf(sqlstate.InvalidTextRepresentation, `malformed range literal: "%s"`, s).
			WithDetail("%s", detail)
	}

	rest, empty := cutToken(s, "empty")
	switch {
	case empty && rest == "":
		return nil, nil
	case empty:
		return fail(`Junk after "empty" key word.`)
	case strings.IndexAny(rest, "[(") != 0:
		return fail("Missing left parenthesis or bracket.")
	}

	r := bounds{lower: {inclusive: rest[0] == '['}}
	for i := range r {
		text, after, ok := cutQuoted(rest[1:], ",])")
		switch {
		case !ok:
			return fail("Unexpected end of input.")
		case i == lower && after[0] != ',':
			return fail("Missing comma after lower bound.")
		case i == upper && after[0] == ',':
			return fail("Too many commas.")
		case len(after) < len(rest)-1:
			r[i].value = NewText(text)
		}

		rest = after
	}

	r[upper].inclusive = rest[0] == ']'
	if strings.TrimLeft(rest[1:], spaces) != "" {
		return fail("Junk after right parenthesis or bracket.")
	}

	for i, b := range r {
		if !b.value.IsNull() {
			var err error
			if r[i].value, err = st.ParseText(t.subtype, b.value.Text()); err != nil {
				return nil, err
			}
		}
	}

	return t.canonical(r)
}

// cutToken removes leading white space from s. If the token follows, in any case, cutToken also removes it and the
// white space after it.
func cutToken(s, token string) (rest string, found bool) {
	s = strings.TrimLeft(s, spaces)
	if len(s) < len(token) || !strings.EqualFold(s[:len(token)], token) {
		return s, false
	}
	return strings.TrimLeft(s[len(token):], spaces), true
}

// cutQuoted splits s before the first delimiter that is neither quoted nor escaped, and unquotes the first part.
func cutQuoted(s, delimiters string) (text, rest string, found bool) {
	var out []byte
	quoted := false
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case i+1 < len(s) && (c == '\\' || (quoted && c == '"' && s[i+1] == '"')):
			i++
			out = append(out, s[i])
		case c == '"':
			quoted = !quoted
		case !quoted && strings.IndexByte(delimiters, c) >= 0:
			return string(out), s[i:], true
		default:
			out = append(out, c)
		}
	}

	return "", "", false
}

// appendInStyle converts the stored form to the text format of a session.
func (t rangeType) appendInStyle(st *Style, dst []byte, stored string) []byte {
	ranges, err := t.parse(Default, stored)
	if err != nil {
		return append(dst, stored...)
	}
	return t.appendText(st, dst, ranges)
}

func (t rangeType) appendText(st *Style, dst []byte, ranges []bounds) []byte {
	if t.multi {
		dst = append(dst, '{')
	} else if len(ranges) == 0 {
		return append(dst, "empty"...)
	}

	appendBound := func(b bound) {
		// The text of a number, a date or a timestamp has no other characters that need quotes.
		if text := st.TextOf(t.subtype, b.value); strings.Contains(text, " ") {
			dst = append(dst, `"`+text+`"`...)
		} else {
			dst = append(dst, text...)
		}
	}

	for i, r := range ranges {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, "(["[NewBool(r[lower].inclusive).num])
		appendBound(r[lower])
		dst = append(dst, ',')
		appendBound(r[upper])
		dst = append(dst, ")]"[NewBool(r[upper].inclusive).num])
	}

	if t.multi {
		dst = append(dst, '}')
	}

	return dst
}
