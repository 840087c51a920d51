package pgtypes

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// hstorePair is a key of an hstore and its value, which is text or NULL.
type hstorePair struct {
	key   string
	value Value
}

var hstoreEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// newHstore returns an hstore in PostgreSQL's output format, which is the only format that most drivers can parse.
// Keys are sorted by length first. If a key is repeated, its first value is kept.
func newHstore(m *meter.Meter, pairs []hstorePair) Value {
	slices.SortStableFunc(pairs, func(a, b hstorePair) int {
		m.Tick(meter.Step + min(len(a.key), len(b.key)))
		return cmp.Or(cmp.Compare(len(a.key), len(b.key)), strings.Compare(a.key, b.key))
	})

	var out []byte
	quoted := func(s string) {
		out = m.Write(out, `"`)
		for chunk := range m.Chunks(s) {
			out = m.Write(out, hstoreEscaper.Replace(chunk))
		}
		out = m.Write(out, `"`)
	}

	for i, p := range slices.CompactFunc(pairs, func(a, b hstorePair) bool { return a.key == b.key }) {
		if i > 0 {
			out = m.Write(out, ", ")
		}

		quoted(p.key)
		out = m.Write(out, "=>")
		if p.value.IsNull() {
			out = m.Write(out, "NULL")
		} else {
			quoted(p.value.Text())
		}
	}

	return NewText(meter.String(out))
}

func isHstoreSpace(c byte) bool { return c != '\v' && isSpaceByte(c) }

func skipHstoreSpaces(m *meter.Meter, s string) string {
	for ; s != "" && isHstoreSpace(s[0]); s = s[1:] {
		m.Tick(1)
	}
	return s
}

// hstorePairs parses the text format of an hstore.
func hstorePairs(m *meter.Meter, s string) (pairs []hstorePair, err error) {
	fail := func(rest string) error {
		if rest == "" {
			return sqlstate.New(sqlstate.SyntaxError, "syntax error in hstore: unexpected end of string")
		}
		return sqlstate.Errorf(sqlstate.SyntaxError, `syntax error in hstore, near "%.1s" at position %d`,
			rest, len(s)-len(rest))
	}

	for rest := skipHstoreSpaces(m, s); rest != ""; rest = skipHstoreSpaces(m, rest) {
		if rest[0] == '=' {
			return nil, fail(rest)
		}

		var key, value string
		var ok bool
		if key, rest, ok = cutHstoreString(m, rest, '='); !ok {
			return nil, fail("")
		}
		if rest, ok = strings.CutPrefix(rest, "=>"); !ok {
			return nil, fail(strings.TrimPrefix(rest, "="))
		}

		rest = skipHstoreSpaces(m, rest)
		quoted := strings.HasPrefix(rest, `"`)
		if value, rest, ok = cutHstoreString(m, rest, ','); !ok {
			return nil, fail("")
		}
		if rest, ok = strings.CutPrefix(rest, ","); !ok && rest != "" {
			return nil, fail(rest)
		}

		pair := hstorePair{key, NewText(value)}
		if !quoted && strings.EqualFold(value, "null") {
			pair.value = Null()
		}

		pairs = meter.Append(m, pairs, pair)
	}

	return pairs, nil
}

// cutHstoreString removes a key or a value from the beginning of s, together with the white space after it. An
// unquoted string ends at white space or at the delimiter. ok is false if s ends too early.
func cutHstoreString(m *meter.Meter, s string, delimiter byte) (text, rest string, ok bool) {
	s, quoted := strings.CutPrefix(s, `"`)
	var out []byte
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '\\':
			i++
			if i == len(s) {
				return "", "", false
			}
		case quoted && c == '"':
			return meter.String(out), skipHstoreSpaces(m, s[i+1:]), true
		case !quoted && i > 0 && (c == delimiter || isHstoreSpace(c)):
			return meter.String(out), skipHstoreSpaces(m, s[i:]), true
		}

		out = meter.Append(m, out, s[i])
	}

	return meter.String(out), "", !quoted && s != ""
}

func parseHstore(m *meter.Meter, s string) (Value, error) {
	pairs, err := hstorePairs(m, s)
	if err != nil {
		return Null(), err
	}
	return newHstore(m, pairs), nil
}

// appendHstoreBinary appends the number of pairs, and then each key and value with its length.
func appendHstoreBinary(m *meter.Meter, enc *charset.Encoding, dst []byte, s string) ([]byte, error) {
	pairs, err := hstorePairs(m, s)
	if err != nil {
		return nil, err
	}

	dst = binary.BigEndian.AppendUint32(dst, uint32(len(pairs)))
	encode := encoderFor(m, enc)
	for _, p := range pairs {
		for _, v := range []Value{NewText(p.key), p.value} {
			if dst, err = appendSized(dst, Text, v, encode); err != nil {
				return nil, err
			}
		}
	}

	return dst, nil
}

func parseHstoreBinary(m *meter.Meter, enc *charset.Encoding, b []byte) (Value, error) {
	if len(b) < 4 {
		return Null(), tooShort()
	}

	count := binary.BigEndian.Uint32(b)
	b = b[4:]
	decode := func(typ OID, b []byte) (Value, error) { return parseBinary(m, enc, typ, b) }
	var pairs []hstorePair
	for range count {
		key, rest, err := parseSized(Text, b, decode)
		if err != nil {
			return Null(), err
		}
		if key.IsNull() {
			return Null(), sqlstate.New(sqlstate.NullValueNotAllowed, "null value not allowed for hstore key")
		}

		pair := hstorePair{key: key.Text()}
		if pair.value, b, err = parseSized(Text, rest, decode); err != nil {
			return Null(), err
		}

		pairs = meter.Append(m, pairs, pair)
	}

	if len(b) > 0 {
		return Null(), ErrBinaryLength
	}

	return newHstore(m, pairs), nil
}

// HstoreOf returns the hstore for a list of text values in which keys and values alternate.
func HstoreOf(m *meter.Meter, items []Value) (Value, error) {
	pairs := meter.Reserve[hstorePair](m, nil, len(items)/2)
	for item := range slices.Chunk(items, 2) {
		if item[0].IsNull() {
			return Null(), sqlstate.New(sqlstate.NullValueNotAllowed, "null value not allowed for hstore key")
		}
		pairs = append(pairs, hstorePair{item[0].Text(), item[1]})
	}

	return newHstore(m, pairs), nil
}
