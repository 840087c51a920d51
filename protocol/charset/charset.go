// Package charset converts text between the server encoding, UTF-8, and PostgreSQL's other client encodings.
// Encoding names, encoding IDs, errors and character mappings all match PostgreSQL's. The mappings come from
// golang.org/x/text, and differences.txt lists the corrections where PostgreSQL differs.
package charset

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"

	"seqd/protocol/sqlstate"
)

// Encoding is one of PostgreSQL's character encodings.
type Encoding struct {
	Name   string // PostgreSQL's canonical name
	Number int    // encoding ID, as stored in pg_conversion and pg_database
	// MaxLength is the maximum number of bytes in one character.
	MaxLength int

	text   encoding.Encoding // the x/text implementation; nil if there is no conversion
	length lengthFunc
	tables func() *tables
}

// UTF8 is the server encoding.
var UTF8 = &encodings[6]

// Plain reports whether text in e needs no conversion. This is true for UTF8, and also for SQL_ASCII, whose clients
// receive the server's bytes unchanged.
func (e *Encoding) Plain() bool { return e == UTF8 || e.Number == 0 }

// Supported reports whether text can be converted between e and UTF8.
func (e *Encoding) Supported() bool { return e.Plain() || e.text != nil }

// ByNumber returns the encoding with ID n, or nil if there is none.
func ByNumber(n int64) *Encoding {
	if n < 0 || n >= int64(len(encodings)) {
		return nil
	}
	return &encodings[n]
}

// Find returns the encoding with the given name or alias, or nil if there is none.
func Find(name string) *Encoding { return byName[clean(name)] }

// clean normalizes an encoding name by keeping only letters and digits and converting to lowercase, so that
// "utf-8", "UTF_8" and "Utf8" are equal.
func clean(name string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r >= 'A' && r <= 'Z':
			return r + 'a' - 'A'
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
			return r
		}
		return -1
	}, name)
}

// IsASCII reports whether b contains only nonzero ASCII bytes, which are the same in all encodings. A zero byte is
// invalid in every encoding.
func IsASCII[T string | []byte](b T) bool {
	for i := range len(b) {
		if b[i] >= utf8.RuneSelf || b[i] == 0 {
			return false
		}
	}
	return true
}

// Decode converts text from e to UTF-8 and appends the result to dst.
func (e *Encoding) Decode(dst, text []byte) ([]byte, error) {
	if e.Plain() {
		if err := InvalidUTF8(text); err != nil {
			return dst, err
		}
		return append(dst, text...), nil
	}

	dst, _, err := e.DecodePrefix(dst, text)
	return dst, err
}

// DecodePrefix is like Decode, but it appends all characters before the first error. It also returns the number of
// bytes of text that it converted.
func (e *Encoding) DecodePrefix(dst, text []byte) ([]byte, int, error) {
	if e.Plain() {
		n, err := ValidUTF8Prefix(text)
		return append(dst, text[:n]...), n, err
	}
	if e.text == nil {
		return dst, 0, NoConversion(e, UTF8)
	}

	t := e.tables()
	for i := 0; i < len(text); {
		if c := text[i]; c < utf8.RuneSelf && c != 0 {
			dst = append(dst, c)
			i++
			continue
		}

		n := e.length(text[i:])
		if n <= 0 {
			return dst, i, e.invalid(text[i:])
		}

		r, ok := t.decode(e, text[i:i+n])
		if !ok {
			return dst, i, untranslatable(e, UTF8, text[i:i+n])
		}

		dst = utf8.AppendRune(dst, r)
		i += n
	}

	return dst, len(text), nil
}

// CharacterLength returns the length in bytes of the first character of text, or 1 if that character is invalid.
// The text must not be empty, and e must be a supported encoding that needs conversion.
func (e *Encoding) CharacterLength(text []byte) int { return max(e.length(text), 1) }

// Encode converts text from UTF-8 to e and appends the result to dst.
func (e *Encoding) Encode(dst, text []byte) ([]byte, error) {
	if e.Plain() {
		return append(dst, text...), nil
	}
	if e.text == nil {
		return dst, NoConversion(UTF8, e)
	}

	t := e.tables()
	for len(text) > 0 {
		if c := text[0]; c < utf8.RuneSelf {
			dst = append(dst, c)
			text = text[1:]
			continue
		}

		r, n := utf8.DecodeRune(text)
		if r == utf8.RuneError && n == 1 {
			return dst, InvalidUTF8(text)
		}

		var ok bool
		if dst, ok = t.encode(e, dst, r); !ok {
			return dst, untranslatable(UTF8, e, text[:n])
		}

		text = text[n:]
	}

	return dst, nil
}

// DecodeString is like Decode, but for a string. It does not allocate for ASCII text.
func (e *Encoding) DecodeString(text string) (string, error) {
	if IsASCII(text) {
		return text, nil
	}
	b, err := e.Decode(nil, []byte(text))
	return string(b), err
}

// EncodeString is like Encode, but for a string. It allocates only if conversion is needed.
func (e *Encoding) EncodeString(text string) (string, error) {
	if e.Plain() || IsASCII(text) {
		return text, nil
	}
	b, err := e.Encode(nil, []byte(text))
	return string(b), err
}

// NoConversion returns the error for an unsupported conversion. For MULE_INTERNAL it returns PostgreSQL's error,
// because PostgreSQL cannot convert that encoding to or from UTF8 either.
func NoConversion(from, to *Encoding) error {
	if from.Name == "MULE_INTERNAL" || to.Name == "MULE_INTERNAL" {
		return sqlstate.Errorf(sqlstate.UndefinedFunction,
			`default conversion function for encoding "%s" to "%s" does not exist`, from.Name, to.Name)
	}
	return sqlstate.Errorf(sqlstate.FeatureNotSupported, "seqd does not support conversion from %s to %s",
		from.Name, to.Name)
}

// untranslatable returns the error for a character that has no equivalent in the target encoding, like PostgreSQL's
// report_untranslatable_char.
func untranslatable(from, to *Encoding, char []byte) error {
	return sqlstate.Errorf(sqlstate.UntranslatableCharacter,
		`character with byte sequence %s in encoding "%s" has no equivalent in encoding "%s"`,
		formatBytes(char), from.Name, to.Name)
}

// invalid returns the "invalid byte sequence" error, like PostgreSQL's report_invalid_encoding. The message shows
// the bytes of one character. The first byte determines how many bytes are shown.
func (e *Encoding) invalid(text []byte) error {
	announced := 1
	if e.MaxLength > 1 && text[0] >= utf8.RuneSelf {
		announced = 2
		if ((e.Name == "EUC_JP" || e.Name == "EUC_KR") && text[0] == 0x8f) ||
			(e.Name == "EUC_CN" && (text[0] == 0x8e || text[0] == 0x8f)) {
			announced = 3
		}
		if e.Name == "GB18030" && len(text) > 1 && text[1] >= '0' && text[1] <= '9' {
			announced = 4
		}
		if e.Name == "SJIS" && text[0] >= 0xa1 && text[0] <= 0xdf {
			announced = 1
		}
	}

	return invalid(e, text[:min(announced, len(text))])
}

func invalid(e *Encoding, sequence []byte) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.CharacterNotInRepertoire, `invalid byte sequence for encoding "%s": %s`,
		e.Name, formatBytes(sequence))
}

// InvalidUTF8 returns an error if text is not valid UTF-8 or contains a zero byte, and nil otherwise. The message
// shows the first invalid byte sequence.
func InvalidUTF8(text []byte) error {
	_, err := ValidUTF8Prefix(text)
	if err != nil && isUTF16(text) {
		return sqlstate.From(err).
			WithHint("The input is UTF-16, which PowerShell's > operator produces. Write the file with pg_dump -f instead, or convert it to UTF-8.")
	}
	return err
}

// ValidUTF8Prefix returns the number of bytes at the start of text that are valid UTF-8 without a zero byte. If
// that is not all of text, it also returns PostgreSQL's error for the following bytes.
func ValidUTF8Prefix(text []byte) (int, error) {
	if utf8.Valid(text) && bytes.IndexByte(text, 0) < 0 {
		return len(text), nil
	}

	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		if r != 0 && (r != utf8.RuneError || size > 1) {
			i += size
			continue
		}

		announced := 1
		switch c := text[i]; {
		case c&0xe0 == 0xc0:
			announced = 2
		case c&0xf0 == 0xe0:
			announced = 3
		case c&0xf8 == 0xf0:
			announced = 4
		}

		return i, invalid(UTF8, text[i:min(i+announced, len(text))])
	}

	return len(text), nil
}

// isUTF16 reports whether text starts with a UTF-16 byte order mark followed by an ASCII character.
func isUTF16(text []byte) bool {
	return len(text) > 3 && ((string(text[:2]) == "\xff\xfe" && text[3] == 0) || string(text[:3]) == "\xfe\xff\x00")
}

// formatBytes formats b in hexadecimal for an error message, as in "0xc3 0x28".
func formatBytes(b []byte) string {
	const digits = "0123456789abcdef"
	var s strings.Builder
	for i, c := range b {
		if i > 0 {
			s.WriteByte(' ')
		}
		s.WriteString("0x")
		s.WriteByte(digits[c>>4])
		s.WriteByte(digits[c&15])
	}

	return s.String()
}
