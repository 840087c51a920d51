package function

import (
	"strings"
	"unicode/utf8"

	"seqd/server/sql/builtin"
	"seqd/server/sql/meter"
	"seqd/server/sql/pgtypes"
)

// TakesNames reports whether all text arguments of a function consist of object names and key words. PostgreSQL
// truncates each name to 63 bytes and ignores the white space around it, so ShortenNames does not change the result.
func TakesNames(fn *builtin.Function) bool {
	switch fn.Name {
	case "regclass", "pg_get_serial_sequence", "pg_get_viewdef", "row_security_active", "pg_has_role":
		return true
	}
	return strings.HasPrefix(fn.Name, "to_reg") || strings.HasSuffix(fn.Name, "_has_property") ||
		(strings.HasPrefix(fn.Name, "has_") && strings.HasSuffix(fn.Name, "_privilege"))
}

// longestRun is the number of characters that ShortenNames keeps of a word or of white space. It is more than a
// name can have, so a shortened word does not become the name of an object unless the function truncates it.
const longestRun = 256

// ShortenNames returns a text in which each long word and each long run of white space is truncated. It returns v
// itself if the result would still have more than meter.MaxUnmetered bytes.
func ShortenNames(m *meter.Meter, v Value) Value {
	const other, space, word, number = 0, 1, 2, 3
	var out []byte
	text := v.Text()
	class := other
	length := 0
	for i := 0; i < len(text); i++ {
		m.Tick(1)
		c := text[i]
		next := other
		switch {
		case c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == '\f':
			next = space
		case c >= '0' && c <= '9' && class != word:
			next = number // Every digit of an OID or a type modifier matters.
		case (c >= '0' && c <= '9') || c == '_' || c >= utf8.RuneSelf || (c|0x20 >= 'a' && c|0x20 <= 'z'):
			next = word
		}

		if next != class {
			class = next
			length = 0
		}
		if utf8.RuneStart(c) {
			length++
		}
		if length > longestRun && (class == space || class == word) {
			continue
		}

		out = meter.Append(m, out, c)
		if len(out) > meter.MaxUnmetered {
			return v
		}
	}

	return pgtypes.NewText(meter.String(out))
}
