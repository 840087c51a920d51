package pgtypes

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
)

// hstorePair is a key of an hstore and its value, which is text or NULL.
type hstorePair struct {
	key   string
	value Value
}

var hstoreEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// newHstore returns an hstore in PostgreSQL's output format, which is the only format that most drivers can parse.
// Keys are sorted by length first. If a key is repeated, its first value is kept.
func newHstore(pairs []hstorePair) Value {
	slices.SortStableFunc(pairs, func(a, b hstorePair) int {
		return cmp.Or(cmp.Compare(len(a.key), len(b.key)), strings.Compare(a.key, b.key))
	})
	var items []string
	for _, p := range slices.CompactFunc(pairs, func(a, b hstorePair) bool { return a.key == b.key }) {
		value := "NULL"
		if !p.value.IsNull() {
			value = `"` + hstoreEscaper.Replace(p.value.str) + `"`
		}
		items = append(items, `"`+hstoreEscaper.Replace(p.key)+`"=>`+value)
	}
	return NewText(strings.Join(items, ", "))
}

// hstorePairs parses the text format of an hstore.
func hstorePairs(s string) (pairs []hstorePair, err error) {
	fail := func(rest string) error {
		if rest == "" {
			return sqlstate.New(sqlstate.SyntaxError, "syntax error in hstore: unexpected end of string")
		}
		return sqlstate.Errorf(sqlstate.SyntaxError, `syntax error in hstore, near "%.1s" at position %d`, rest, len(s)-len(rest))
	}
	for rest := strings.TrimLeft(s, spaces); rest != ""; rest = strings.TrimLeft(rest, spaces) {
		if rest[0] == '=' {
			return nil, fail(rest)
		}
		var key, value string
		var ok bool
		if key, rest, ok = cutHstoreString(rest, '='); !ok {
			return nil, fail("")
		}
		if rest, ok = strings.CutPrefix(rest, "=>"); !ok {
			return nil, fail(strings.TrimPrefix(rest, "="))
		}
		rest = strings.TrimLeft(rest, spaces)
		quoted := strings.HasPrefix(rest, `"`)
		if value, rest, ok = cutHstoreString(rest, ','); !ok {
			return nil, fail("")
		}
		if rest, ok = strings.CutPrefix(rest, ","); !ok && rest != "" {
			return nil, fail(rest)
		}
		pair := hstorePair{key, NewText(value)}
		if !quoted && strings.EqualFold(value, "null") {
			pair.value = Null()
		}
		pairs = append(pairs, pair)
	}
	return pairs, nil
}

// cutHstoreString removes a key or a value from the beginning of s, together with the white space after it. An
// unquoted string ends at white space or at the delimiter. ok is false if s ends too early.
func cutHstoreString(s string, delimiter byte) (text, rest string, ok bool) {
	s, quoted := strings.CutPrefix(s, `"`)
	var out []byte
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '\\':
			if i++; i == len(s) {
				return "", "", false
			}
		case quoted && c == '"':
			return string(out), strings.TrimLeft(s[i+1:], spaces), true
		case !quoted && i > 0 && (c == delimiter || strings.IndexByte(spaces, c) >= 0):
			return string(out), strings.TrimLeft(s[i:], spaces), true
		}
		out = append(out, s[i])
	}
	return string(out), "", !quoted && s != ""
}

func parseHstore(s string) (Value, error) {
	pairs, err := hstorePairs(s)
	if err != nil {
		return Null(), err
	}
	return newHstore(pairs), nil
}

// appendHstoreBinary appends the number of pairs, and then each key and value with its length.
func appendHstoreBinary(enc *charset.Encoding, dst []byte, s string) ([]byte, error) {
	pairs, err := hstorePairs(s)
	if err != nil {
		return nil, err
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(pairs)))
	encode := encoderFor(enc)
	for _, p := range pairs {
		for _, v := range []Value{NewText(p.key), p.value} {
			if dst, err = appendSized(dst, Text, v, encode); err != nil {
				return nil, err
			}
		}
	}
	return dst, nil
}

func parseHstoreBinary(enc *charset.Encoding, b []byte) (Value, error) {
	if len(b) < 4 {
		return Null(), tooShort()
	}
	count, b := binary.BigEndian.Uint32(b), b[4:]
	decode := func(typ OID, b []byte) (Value, error) { return ParseBinaryIn(enc, typ, b) }
	var pairs []hstorePair
	for range count {
		key, rest, err := parseSized(Text, b, decode)
		if err != nil {
			return Null(), err
		}
		if key.IsNull() {
			return Null(), sqlstate.New(sqlstate.NullValueNotAllowed, "null value not allowed for hstore key")
		}
		pair := hstorePair{key: key.str}
		if pair.value, b, err = parseSized(Text, rest, decode); err != nil {
			return Null(), err
		}
		pairs = append(pairs, pair)
	}
	if len(b) > 0 {
		return Null(), ErrBinaryLength
	}
	return newHstore(pairs), nil
}

// HstoreOf returns the hstore for a list of text values in which keys and values alternate.
func HstoreOf(items []Value) (Value, error) {
	pairs := make([]hstorePair, 0, len(items)/2)
	for item := range slices.Chunk(items, 2) {
		if item[0].IsNull() {
			return Null(), sqlstate.New(sqlstate.NullValueNotAllowed, "null value not allowed for hstore key")
		}
		pairs = append(pairs, hstorePair{item[0].str, item[1]})
	}
	return newHstore(pairs), nil
}
