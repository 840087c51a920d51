package pgtypes

import (
	"cmp"
	"strings"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/jsontree"
	"seqd/server/sql/meter"
)

// parseJSON checks the text. A json value keeps it as it was written.
func parseJSON(m *meter.Meter, s string) (Value, error) {
	if err := jsontree.Validate(m, s); err != nil {
		return Null(), err
	}
	return NewText(s), nil
}

// ParseJSONB parses jsonb. The value holds the text that PostgreSQL outputs for it.
func ParseJSONB(m *meter.Meter, s string) (Value, error) {
	text, err := jsontree.Normalize(m, nil, s, func(number string) (string, error) {
		if isShortInteger(number) {
			return number, nil
		}
		v, err := ParseText(Numeric, number)
		return TextOf(Numeric, v), err
	})
	if err != nil {
		return Null(), err
	}

	return NewText(meter.String(text)), nil
}

// isShortInteger reports whether a JSON number is a short unsigned integer, which numeric outputs unchanged.
func isShortInteger(number string) bool { return len(number) < 20 && IsRegNumber(number) }

// NewJSONB converts a tree to a jsonb value.
func NewJSONB(m *meter.Meter, n *jsontree.Node) (Value, error) {
	return ParseJSONB(m, meter.String(n.AppendCompact(m, nil, false)))
}

// parseVersionedBinary parses the binary format of jsonb or jsonpath, which is a version byte followed by the text.
func parseVersionedBinary(m *meter.Meter, enc *charset.Encoding, typ OID, raw []byte) (Value, error) {
	if len(raw) == 0 {
		return Null(), ErrBinaryLength
	}

	if raw[0] != 1 {
		if typ == jsonpath {
			return Null(), sqlstate.Errorf(sqlstate.InternalError, "unsupported jsonpath version number: %d", raw[0])
		}
		return Null(), sqlstate.Errorf(sqlstate.InternalError, "unsupported jsonb version number %d", raw[0])
	}

	text, err := validText(m, enc, raw[1:])
	if err != nil {
		return Null(), err
	}
	if typ == jsonpath {
		return Default.parseOpaque(m, typ, text)
	}

	return ParseJSONB(m, text)
}

// JSONTree parses the text of a json or jsonb value, which was validated when the value was created.
func JSONTree(m *meter.Meter, text string) *jsontree.Node {
	n, err := jsontree.Parse(m, text, false)
	if err != nil {
		return &jsontree.Node{}
	}
	return n
}

// jsonRank orders the kinds as jsonb does: null, string, number, boolean, array, object.
var jsonRank = [...]int{
	jsontree.Null:   0,
	jsontree.String: 1,
	jsontree.Number: 2,
	jsontree.Bool:   3,
	jsontree.Array:  4,
	jsontree.Object: 5,
}

// compareJSONB orders jsonb values (compareJsonbContainers). A scalar counts as an array of one
// element, and comes before such an array.
func compareJSONB(m *meter.Meter, a, b string) int {
	if a == b {
		return 0
	}
	defer m.Release(m.Mark())

	left := jsontree.NewScanner(m, a)
	right := jsontree.NewScanner(m, b)
	x, more := left.Next()
	y, _ := right.Next()
	switch {
	case x.Kind == jsontree.Array && x.Items == 0 && y.Kind < jsontree.Array:
		return -1
	case y.Kind == jsontree.Array && y.Items == 0 && x.Kind < jsontree.Array:
		return 1
	}

	for more {
		if c := compareTokens(m, x, y); c != 0 {
			return c
		}
		x, more = left.Next()
		y, _ = right.Next()
	}

	return 0
}

func compareTokens(m *meter.Meter, a, b jsontree.Token) int {
	m.Tick(meter.Step + len(a.Text) + len(b.Text))
	if a.Kind == jsontree.Number && b.Kind == jsontree.Number && a.Text != b.Text {
		x, _, _ := parseNumeric(a.Text)
		y, _, _ := parseNumeric(b.Text)
		return CompareNumeric(x, y)
	}

	return cmp.Or(cmp.Compare(jsonRank[a.Kind], jsonRank[b.Kind]), cmp.Compare(a.Items, b.Items),
		strings.Compare(a.Text, b.Text))
}

// EqualJSON reports whether two JSON scalars are equal. Numbers are compared by value.
func EqualJSON(m *meter.Meter, a, b *jsontree.Node) bool {
	return compareTokens(m, jsontree.Token{Kind: a.Kind, Text: a.Text}, jsontree.Token{Kind: b.Kind, Text: b.Text}) == 0
}

// appendJSONBKey appends a hash key for a jsonb value, in which equal numbers have the same text.
func appendJSONBKey(m *meter.Meter, dst []byte, s string) []byte {
	// The text was validated when the value was created.
	dst, _ = jsontree.Normalize(m, dst, s, func(number string) (string, error) { return trimFraction(number), nil })
	return dst
}
