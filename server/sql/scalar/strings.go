package scalar

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
	"seqd/server/sql/parser"
	"seqd/server/sql/pgtypes"
)

// maxText is the maximum length of a text in bytes (1 GB minus a header).
const maxText = 1<<30 - 5

var tooLong = sqlstate.New(sqlstate.ProgramLimitExceeded, "requested length too large")

func init() {
	addMetered(map[string]MeteredFunc{
		"textcat":  func(m *meter.Meter, a []Value) (Value, error) { return concat(m, a[0].Text(), a[1].Text()) },
		"byteacat": func(m *meter.Meter, a []Value) (Value, error) { return concat(m, a[0].Text(), a[1].Text()) },
		"textlen":  func(m *meter.Meter, a []Value) (Value, error) { return integer(m.RuneCount(a[0].Text())) },
		"bpcharlen": func(m *meter.Meter, a []Value) (Value, error) {
			return integer(m.RuneCount(m.TrimPadding(a[0].Text())))
		},
		"lower":   func(m *meter.Meter, a []Value) (Value, error) { return text(m.Map(a[0].Text(), lowerASCII)) },
		"upper":   func(m *meter.Meter, a []Value) (Value, error) { return text(m.Map(a[0].Text(), upperASCII)) },
		"initcap": func(m *meter.Meter, a []Value) (Value, error) { return text(initcap(m, a[0].Text())) },
		"text_substr": func(m *meter.Meter, a []Value) (Value, error) {
			return substr(m, a[0].Text(), a[1].Int(), a[2].Int(), true)
		},
		"text_substr_no_len": func(m *meter.Meter, a []Value) (Value, error) {
			return substr(m, a[0].Text(), a[1].Int(), 0, false)
		},
		"btrim": func(m *meter.Meter, a []Value) (Value, error) {
			return text(trim(m, a[0].Text(), a[1].Text(), true, true))
		},
		"ltrim": func(m *meter.Meter, a []Value) (Value, error) {
			return text(trim(m, a[0].Text(), a[1].Text(), true, false))
		},
		"rtrim": func(m *meter.Meter, a []Value) (Value, error) {
			return text(trim(m, a[0].Text(), a[1].Text(), false, true))
		},
		"btrim1": func(m *meter.Meter, a []Value) (Value, error) {
			return text(trim(m, a[0].Text(), " ", true, true))
		},
		"ltrim1": func(m *meter.Meter, a []Value) (Value, error) {
			return text(trim(m, a[0].Text(), " ", true, false))
		},
		"rtrim1":       func(m *meter.Meter, a []Value) (Value, error) { return text(m.TrimPadding(a[0].Text())) },
		"replace_text": replaceText,
		"text_reverse": func(m *meter.Meter, a []Value) (Value, error) { return text(reverse(m, a[0].Text())) },
		"textpos":      textPos,
		"text_left": func(m *meter.Meter, a []Value) (Value, error) {
			return text(left(m, a[0].Text(), a[1].Int()))
		},
		"text_right": func(m *meter.Meter, a []Value) (Value, error) {
			return text(right(m, a[0].Text(), a[1].Int()))
		},
		"lpad": func(m *meter.Meter, a []Value) (Value, error) {
			return pad(m, a[0].Text(), a[1].Int(), a[2].Text(), true)
		},
		"rpad": func(m *meter.Meter, a []Value) (Value, error) {
			return pad(m, a[0].Text(), a[1].Int(), a[2].Text(), false)
		},
		"sql:lpad/2": func(m *meter.Meter, a []Value) (Value, error) {
			return pad(m, a[0].Text(), a[1].Int(), " ", true)
		},
		"sql:rpad/2": func(m *meter.Meter, a []Value) (Value, error) {
			return pad(m, a[0].Text(), a[1].Int(), " ", false)
		},
		"repeat":     repeat,
		"split_part": splitPart,
	})

	addAnySize(map[string]Func{
		"textoctetlen":  func(a []Value) (Value, error) { return integer(len(a[0].Text())) },
		"byteaoctetlen": func(a []Value) (Value, error) { return integer(len(a[0].Text())) },
		"text_starts_with": func(a []Value) (Value, error) {
			return boolean(strings.HasPrefix(a[0].Text(), a[1].Text()))
		},
		"ascii": func(a []Value) (Value, error) {
			if a[0].Text() == "" {
				return integer(0)
			}
			r, _ := utf8.DecodeRuneInString(a[0].Text())
			return integer(int(r))
		},
		"name_text": same, "char_text": same, "name_bpchar": same, "char_bpchar": same,
		"text_name": func(a []Value) (Value, error) { return text(pgtypes.ClipName(a[0].Text())) },
		"bpchar_name": func(a []Value) (Value, error) {
			return text(strings.TrimRight(pgtypes.ClipName(a[0].Text()), " "))
		},
		"text_char": func(a []Value) (Value, error) { return pgtypes.ParseText(pgtypes.Char, a[0].Text()) },
	})

	add(map[string]Func{
		"chr":           chr,
		"nameconcatoid": nameConcatOID,
	})
}

func init() {
	addMetered(map[string]MeteredFunc{
		"translate": func(m *meter.Meter, a []Value) (Value, error) {
			return text(translate(m, a[0].Text(), a[1].Text(), a[2].Text()))
		},
		"textoverlay": func(m *meter.Meter, a []Value) (Value, error) {
			return overlay(m, a[0].Text(), a[1].Text(), a[2].Int(), a[3].Int())
		},
		"textoverlay_no_len": func(m *meter.Meter, a []Value) (Value, error) {
			return overlay(m, a[0].Text(), a[1].Text(), a[2].Int(), int64(m.RuneCount(a[1].Text())))
		},
		"quote_literal": func(m *meter.Meter, a []Value) (Value, error) { return text(QuoteLiteral(m, a[0].Text())) },
		"quote_nullable": func(m *meter.Meter, a []Value) (Value, error) {
			if a[0].IsNull() {
				return text("NULL")
			}
			return text(QuoteLiteral(m, a[0].Text()))
		},
		"varchar": func(m *meter.Meter, a []Value) (Value, error) { return lengthCoercion(m, a, false) },
		"bpchar":  func(m *meter.Meter, a []Value) (Value, error) { return lengthCoercion(m, a, true) },
	})
}

func concat(m *meter.Meter, a, b string) (Value, error) {
	if len(a)+len(b) > maxText {
		return Value{}, tooLong
	}
	return text(m.Join(a, b))
}

func lowerASCII(s string) string { return asciiMap(s, 'A', 'Z', 'a'-'A') }
func upperASCII(s string) string { return asciiMap(s, 'a', 'z', 'A'-'a') }

// trim removes the characters in cutset from the start of s, from its end, or from both.
func trim(m *meter.Meter, s, cutset string, start, end bool) string {
	for start && s != "" {
		_, n := utf8.DecodeRuneInString(s)
		if m.Index(cutset, s[:n]) < 0 {
			break
		}
		s = s[n:]
	}

	for end && s != "" {
		_, n := utf8.DecodeLastRuneInString(s)
		if m.Index(cutset, s[len(s)-n:]) < 0 {
			break
		}
		s = s[:len(s)-n]
	}

	return s
}

// asciiMap adds by to each byte between from and to, to change its case. Collation "C" has only ASCII letters.
func asciiMap(s string, from, to byte, by int) string {
	for i := 0; i < len(s); i++ {
		if s[i] >= from && s[i] <= to {
			b := []byte(s)
			for ; i < len(b); i++ {
				if b[i] >= from && b[i] <= to {
					b[i] = byte(int(b[i]) + by)
				}
			}
			return string(b)
		}
	}

	return s
}

func initcap(m *meter.Meter, s string) string {
	b := m.Write(nil, s)
	word := false
	for i, c := range b {
		m.Tick(1)

		switch {
		case c >= 'a' && c <= 'z':
			if !word {
				b[i] = c - 'a' + 'A'
			}
			word = true
		case c >= 'A' && c <= 'Z':
			if word {
				b[i] = c - 'A' + 'a'
			}
			word = true
		default:
			word = c >= '0' && c <= '9'
		}
	}

	return meter.String(b)
}

// substr returns a substring, counting characters from 1. If start is below 1, the positions before the text count
// toward the length n.
func substr(m *meter.Meter, s string, start, n int64, limited bool) (Value, error) {
	end := int64(len(s)) + 1
	if limited {
		if n < 0 {
			return Value{}, sqlstate.New(sqlstate.SubstringError, "negative substring length not allowed")
		}
		if sum := start + n; sum >= start {
			end = sum
		}
	} else {
		end = int64(len(s)) + 2
	}

	start = max(start, 1)
	if end <= start {
		return text("")
	}

	return text(cut(m, s, start-1, end-1))
}

// cut returns the characters from (inclusive) to (exclusive), counted from 0.
func cut(m *meter.Meter, s string, from, to int64) string {
	s = s[offset(m, s, from):]
	return s[:offset(m, s, to-from)]
}

// offset returns the length in bytes of the first n characters of s.
func offset(m *meter.Meter, s string, n int64) int {
	if n >= int64(len(s)) {
		return len(s)
	}

	for i := range s {
		if n <= 0 {
			return i
		}
		n--
		if n%1024 == 1023 {
			m.Tick(1024)
		}
	}

	return len(s)
}

func replaceText(m *meter.Meter, a []Value) (Value, error) {
	s := a[0].Text()
	old := a[1].Text()
	with := a[2].Text()
	if old == "" || s == "" {
		return a[0], nil
	}

	size := len(s) - (len(with) - len(old)) // Split yields one more part than there are matches.
	for range m.Split(s, old) {
		size += len(with) - len(old)
	}

	if size > maxText {
		return Value{}, tooLong
	}

	out := meter.Reserve[byte](m, nil, size)
	between := ""
	for part := range m.Split(s, old) {
		out = m.Write(m.Write(out, between), part)
		between = with
	}

	return text(meter.String(out))
}

func reverse(m *meter.Meter, s string) string {
	out := meter.Reserve[byte](m, nil, len(s))[:len(s)]
	at := len(s)
	for i := 0; i < len(s); {
		_, n := utf8.DecodeRuneInString(s[i:])
		m.Tick(4)
		at -= n
		copy(out[at:], s[i:i+n])
		i += n
	}

	return meter.String(out)
}

func textPos(m *meter.Meter, a []Value) (Value, error) {
	i := m.Index(a[0].Text(), a[1].Text())
	if i < 0 {
		return integer(0)
	}
	return integer(m.RuneCount(a[0].Text()[:i]) + 1)
}

func left(m *meter.Meter, s string, n int64) string {
	if n < 0 {
		n += int64(m.RuneCount(s))
	}
	if n <= 0 {
		return ""
	}

	return cut(m, s, 0, n)
}

func right(m *meter.Meter, s string, n int64) string {
	length := int64(m.RuneCount(s))
	skip := length - n
	if n < 0 {
		skip = -n
	}
	if skip <= 0 {
		return s
	}
	if skip >= length {
		return ""
	}

	return cut(m, s, skip, length)
}

func pad(m *meter.Meter, s string, n int64, fill string, before bool) (Value, error) {
	length := int64(m.RuneCount(s))
	n = max(n, 0)
	if n <= length || fill == "" {
		return text(cut(m, s, 0, min(n, length)))
	}
	if n*int64(utf8.UTFMax) > maxText {
		return Value{}, tooLong
	}

	whole := (n - length) / int64(m.RuneCount(fill))
	part := (n - length) % int64(m.RuneCount(fill))
	padding := cut(m, fill, 0, part)
	b := meter.Reserve[byte](m, nil, len(s)+len(fill)*int(whole)+len(padding))
	if !before {
		b = m.Write(b, s)
	}

	b = m.Write(m.Repeat(b, fill, int(whole)), padding)
	if before {
		b = m.Write(b, s)
	}

	return text(meter.String(b))
}

func repeat(m *meter.Meter, a []Value) (Value, error) {
	s := a[0].Text()
	n := max(a[1].Int(), 0)
	if int64(len(s))*n > maxText {
		return Value{}, tooLong
	}
	return text(meter.String(m.Repeat(nil, s, int(n))))
}

func splitPart(m *meter.Meter, a []Value) (Value, error) {
	s := a[0].Text()
	sep := a[1].Text()
	n := a[2].Int()
	if n == 0 {
		return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "field position must not be zero")
	}
	if s == "" {
		return text("")
	}

	if sep == "" {
		if n == 1 || n == -1 {
			return a[0], nil
		}
		return text("")
	}

	if n < 0 {
		for range m.Split(s, sep) {
			n++
		}
		n++
	}

	for part := range m.Split(s, sep) {
		n--
		if n == 0 {
			return text(part)
		}
	}

	return text("")
}

func chr(a []Value) (Value, error) {
	n := a[0].Int()
	switch {
	case n < 0:
		return Value{}, sqlstate.New(sqlstate.InvalidParameterValue, "character number must be positive")
	case n == 0:
		return Value{}, sqlstate.New(sqlstate.ProgramLimitExceeded, "null character not permitted")
	case n > unicode.MaxRune:
		return Value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"requested character too large for encoding: %d", n)
	case n >= 0xD800 && n < 0xE000:
		return Value{}, sqlstate.Errorf(sqlstate.ProgramLimitExceeded,
			"requested character not valid for encoding: %d", n)
	}

	return text(string(rune(n)))
}

func translate(m *meter.Meter, s, from, to string) string {
	const deleted = -1
	replacements := map[rune]rune{}
	for _, r := range from {
		m.Tick(meter.Step)
		with, size := utf8.DecodeRuneInString(to)
		to = to[size:]

		if size == 0 {
			with = deleted
		}
		if _, ok := replacements[r]; !ok {
			m.Grow(32)
			replacements[r] = with
		}
	}

	return m.Map(s, func(chunk string) string {
		return strings.Map(func(r rune) rune {
			if with, ok := replacements[r]; ok {
				return with
			}
			return r
		}, chunk)
	})
}

func overlay(m *meter.Meter, s, with string, start, n int64) (Value, error) {
	if start <= 0 {
		return Value{}, sqlstate.New(sqlstate.SubstringError, "negative substring length not allowed")
	}

	end := start + n
	if end != int64(int32(end)) {
		return Value{}, outOfRange("integer")
	}

	before, err := substr(m, s, 1, start-1, true)
	if err != nil {
		return before, err
	}

	after, err := substr(m, s, end, 0, false)
	if err != nil {
		return after, err
	}

	return text(m.Join(before.Text(), with, after.Text()))
}

// QuoteLiteral quotes s as a SQL string literal.
func QuoteLiteral(m *meter.Meter, s string) string {
	open := "'"
	if m.Index(s, `\`) >= 0 {
		open = "E'"
	}

	return m.Join(open, m.Map(s, func(chunk string) string {
		return strings.ReplaceAll(strings.ReplaceAll(chunk, "'", "''"), `\`, `\\`)
	}), "'")
}

// QuoteIdent is parser.QuoteIdent for a string of any length. If always is set, it quotes every string.
func QuoteIdent(m *meter.Meter, s string, always bool) string {
	if len(s) <= meter.ChunkSize && !always {
		return parser.QuoteIdent(s)
	}
	if !always && isPlainWord(m, s) {
		return s
	}

	return m.Join(`"`, m.Map(s, func(chunk string) string { return strings.ReplaceAll(chunk, `"`, `""`) }), `"`)
}

// isPlainWord reports whether s, which is too long for a keyword, is an identifier that needs no quotes.
func isPlainWord(m *meter.Meter, s string) bool {
	for chunk := range m.Chunks(s) {
		if strings.Trim(chunk, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
			return false
		}
	}
	return s[0] < '0' || s[0] > '9'
}

// lengthCoercion implements the casts to varchar(n) and char(n). An explicit cast truncates. An assignment fails unless
// the excess characters are all spaces.
func lengthCoercion(m *meter.Meter, a []Value, blankPadded bool) (Value, error) {
	s := a[0].Text()
	n := a[1].Int() - 4
	explicit := a[2].Bool()
	if n < 0 {
		return a[0], nil
	}

	length := int64(m.RuneCount(s))
	if length > n {
		rest := cut(m, s, n, length)
		if !explicit && m.TrimPadding(rest) != "" {
			name := "character varying"
			if blankPadded {
				name = "character"
			}
			return Value{}, sqlstate.Errorf(sqlstate.StringDataRightTruncation,
				"value too long for type %s(%d)", name, n)
		}

		return text(cut(m, s, 0, n))
	}

	if blankPadded {
		return text(meter.String(m.Repeat(m.Write(nil, s), " ", int(n-length))))
	}

	return a[0], nil
}

// nameConcatOID makes a name unique by appending an OID.
func nameConcatOID(a []Value) (Value, error) {
	suffix := "_" + strconv.FormatUint(uint64(a[1].OID()), 10)
	return text(pgtypes.ClipName(a[0].Text()[:min(len(a[0].Text()), 63-len(suffix))]) + suffix)
}
