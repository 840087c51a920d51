package pgsql

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"seqd/server/sql/parser"
)

// Name returns schema.name, quoted for SQL.
func Name(schema, name string) Text { return Identifier(schema) + "." + Identifier(name) }

// Regclass returns schema.name as a string literal that can be cast to regclass.
func Regclass(schema, name string) Text { return Literal(quote(schema) + "." + quote(name)) }

// quote quotes name as quote_ident does in the latest PostgreSQL. It escapes nothing.
func quote(name string) string {
	if laterKeywords[name] {
		return `"` + name + `"`
	}
	return parser.QuoteIdent(name)
}

// laterKeywords are the keywords that PostgreSQL 16 to 18 added and that quote_ident quotes there. The parser has
// the keywords of PostgreSQL 15, which include those of 12 to 14 that need quotes.
var laterKeywords = map[string]bool{
	"json": true, "json_array": true, "json_arrayagg": true, "json_exists": true, "json_object": true,
	"json_objectagg": true, "json_query": true, "json_scalar": true, "json_serialize": true, "json_table": true,
	"json_value": true, "merge_action": true, "system_user": true,
}

// byteEscapes is the first of the code points that represent invalid UTF-8 bytes in an identifier. SQL has no
// escape for such a byte, so Identifier writes the byte b as the code point byteEscapes+b. That is a lone
// surrogate, which no real name contains. UnescapeNonASCII converts it back to the byte. If a user pastes such an
// identifier, the server rejects it.
const byteEscapes = 0xdc00

// Identifier quotes name for SQL. Unprintable characters are escaped, because a name could contain terminal escape
// sequences.
func Identifier(name string) Text { return Text(identifier(name)) }

func identifier(name string) string {
	if isPrintable(name) {
		return quote(name)
	}
	return `U&"` + escape(strings.NewReplacer(`"`, `""`, `\`, `\\`).Replace(name),
		func(r rune) string { return fmt.Sprintf(`\%04x`, r) },
		func(b byte) string { return fmt.Sprintf(`\%04x`, byteEscapes+int(b)) }) + `"`
}

// Backquoted quotes name for MySQL, which has no escapes in identifiers. Pass the result through Printable to show it.
func Backquoted(name string) Text { return Text("`" + strings.ReplaceAll(name, "`", "``") + "`") }

// Literal returns text as an SQL string literal. Like Identifier, it escapes unprintable characters.
func Literal(text string) Text { return Text(literal(text)) }

func literal(text string) string {
	text = strings.ReplaceAll(text, "'", "''")
	if isPrintable(text) && !strings.Contains(text, `\`) {
		return "'" + text + "'"
	}
	return "E'" + escape(strings.ReplaceAll(text, `\`, `\\`), unicodeEscape, byteEscape) + "'"
}

// Printable returns text in a form that is safe in a terminal and in an SQL "--" comment. It writes control
// characters, including line breaks, and bytes that are not valid UTF-8 as escapes such as \n, \x1b and \u202e.
// Applying it twice changes nothing more.
func Printable(text string) string {
	if isPrintable(text) {
		return text
	}

	return escape(text, func(r rune) string {
		if i := strings.IndexRune("\n\r\t", r); i >= 0 {
			return `\` + "nrt"[i:i+1]
		}
		if r < utf8.RuneSelf {
			return byteEscape(byte(r))
		}
		return unicodeEscape(r)
	}, byteEscape)
}

func unicodeEscape(r rune) string { return fmt.Sprintf(`\u%04x`, r) }
func byteEscape(b byte) string    { return fmt.Sprintf(`\x%02x`, b) }

// escape replaces each unprintable character of text with the result of escapeRune. It replaces each invalid byte with
// the result of escapeByte.
func escape(text string, escapeRune func(rune) string, escapeByte func(byte) string) string {
	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1:
			b.WriteString(escapeByte(text[0]))
		case unprintable(r):
			b.WriteString(escapeRune(r))
		default:
			b.WriteString(text[:size])
		}

		text = text[size:]
	}

	return b.String()
}

func isPrintable(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, unprintable)
}

// unprintable reports whether r is a control character, a line or paragraph separator, or a character that changes
// the direction of text. All of these have four hexadecimal digits.
func unprintable(r rune) bool {
	return unicode.IsControl(r) || (r >= utf8.RuneSelf && unicode.In(r, unicode.Zl, unicode.Zp, unicode.Bidi_Control))
}

var (
	// quotedToken matches a comment, a string literal or a quoted identifier.
	quotedToken = regexp.MustCompile(`(?s)--[^\n]*|/\*.*?\*/|\bE'(?:[^'\\]|\\.|'')*'|'[^']*'|(?:\bU&)?"(?:[^"]|"")*"`)
	// literalEscape and identifierEscape match a doubled backslash, or the escape for one character.
	literalEscape    = regexp.MustCompile(`\\\\|\\u[0-9a-f]{4}`)
	identifierEscape = regexp.MustCompile(`\\\\|\\[0-9a-f]{4}`)
)

// UnescapeNonASCII undoes some of the escaping of Identifier and Literal. It restores the characters above U+007F,
// and the invalid bytes in identifiers. This is necessary because PostgreSQL 12 accepts such escapes only in a UTF8
// database. No version accepts them in an SQL_ASCII database.
func UnescapeNonASCII(text Text) string {
	sql := string(text)
	if !strings.Contains(sql, `\`) {
		return sql
	}

	unescape := func(escape string) string {
		code, _ := strconv.ParseUint(strings.TrimLeft(escape, `\u`), 16, 16) // 0 for a doubled backslash
		switch {
		case code < utf8.RuneSelf:
			return escape
		case code&^0x7f == byteEscapes+utf8.RuneSelf:
			return string([]byte{byte(code)})
		}
		return string(rune(code))
	}

	return quotedToken.ReplaceAllStringFunc(sql, func(token string) string {
		switch token[0] {
		case 'E':
			return literalEscape.ReplaceAllStringFunc(token, unescape)
		case 'U':
			return identifierEscape.ReplaceAllStringFunc(token, unescape)
		}
		return token
	})
}
