package template

import (
	"bytes"
	"regexp"
)

// NextvalCall reports whether SQL text starts with SELECT nextval(. If the first argument starts with a quote, it
// also returns the text up to the next quote. It does not parse the statement, so the result is only a hint.
func NextvalCall(sql []byte) (literal []byte, ok bool) {
	word, ok := cutFold(skipSpace(sql), "select")
	rest := skipSpace(word)
	if !ok || len(rest) == len(word) {
		return nil, false
	}

	rest, _ = cutFold(rest, "pg_catalog.")
	rest, ok = cutFold(rest, "nextval(")
	if !ok {
		return nil, false
	}

	rest, ok = cut(skipSpace(rest), "'")
	if ok {
		literal, _, _ = bytes.Cut(rest, []byte{'\''})
	}

	return literal, true
}

func skipSpace(sql []byte) []byte { return bytes.TrimLeft(sql, " \t\n\r\f") }

// cutFold is bytes.CutPrefix without regard to case.
func cutFold(sql []byte, prefix string) (rest []byte, found bool) {
	if len(sql) >= len(prefix) && bytes.EqualFold(sql[:len(prefix)], []byte(prefix)) {
		return sql[len(prefix):], true
	}
	return sql, false
}

// keyedCall matches a call whose arguments are all string literals in their simplest form. It admits no comments,
// prefixes or doubled quotes.
var keyedCall = regexp.MustCompile(`^(?i)\s*select\s+(?:\w+\.)?nextval\s*\(\s*'[^']*'(?:::regclass)?` +
	`(?:\s*,\s*'[^']*'(?:::text)?){1,2}\s*\)(?:\s+as\s+\w+)?[\s;]*$`)

// literals locates the string literals of a Query or Parse message. Without a lexer, this is possible only if every
// quote is certain to start or end a literal. Two kinds of statement qualify:
//   - a call of nextval whose first argument starts with one of the only two quotes
//   - a statement that matches keyedCall
func (m Message) literals() (h holes, ok bool) {
	sql := m.SQL()
	if bytes.Count(sql, []byte{'\''}) == 2 {
		literal, _ := NextvalCall(sql)
		ok = literal != nil
	} else {
		ok = keyedCall.Match(sql)
	}

	for at := m.sqlOffset(); ok; h.count++ {
		before, found := m.literalAt(at)
		if !found {
			break
		}
		h.spans[h.count], ok = m.literalAt(before.to + 1)
		at = h.spans[h.count].to + 1
	}

	return h, ok
}
