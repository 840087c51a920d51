// Package jsontree parses JSON as PostgreSQL does, with the same errors. It keeps the original text
// of each value, which the type json needs.
package jsontree

import (
	"slices"
	"strings"

	"seqd/server/sql/meter"
)

// Kind is the type of a JSON value.
type Kind byte

// The kinds of JSON values.
const (
	Null Kind = iota
	Bool
	Number
	String
	Array
	Object
)

// Node is a JSON value.
type Node struct {
	Kind Kind
	// Raw is the original text of the value.
	Raw string
	// Text is the content of a string, without quotes and with escapes decoded. For other scalars it equals Raw.
	Text string
	// Keys lists the keys of an object. The value of each key is in Items, at the same index.
	Keys  []string
	Items []*Node
}

// TypeName returns the name of the type, as json_typeof does.
func (n *Node) TypeName() string {
	return [...]string{"null", "boolean", "number", "string", "array", "object"}[n.Kind]
}

// Field returns the value of a key in an object, or nil if there is none. If the key occurs more than once, Field
// returns the last value.
func (n *Node) Field(m *meter.Meter, key string) *Node {
	if n.Kind != Object {
		return nil
	}

	for i, v := range slices.Backward(n.Keys) {
		m.Tick(1 + min(len(key), len(v)))
		if v == key {
			return n.Items[i]
		}
	}

	return nil
}

// Element returns the i-th item of an array, or nil if there is none. A negative i counts from the end.
func (n *Node) Element(i int64) *Node {
	if n.Kind != Array {
		return nil
	}
	if i < 0 {
		i += int64(len(n.Items))
	}
	if i < 0 || i >= int64(len(n.Items)) {
		return nil
	}

	return n.Items[i]
}

// AppendString appends s as a quoted JSON string (escape_json).
func AppendString(m *meter.Meter, dst []byte, s string) []byte {
	dst = append(meter.Reserve(m, dst, len(s)+2), '"')
	for i := range len(s) {
		m.Tick(1)
		c := s[i]
		if c >= ' ' && c != '"' && c != '\\' {
			dst = append(dst, c)
			continue
		}

		dst = meter.Reserve(m, dst, len(s)-i+len(`\u0000`))
		if at := strings.IndexByte("\"\\\b\f\n\r\t", c); at >= 0 {
			dst = append(dst, '\\', `"\bfnrt`[at])
		} else {
			dst = append(dst, '\\', 'u', '0', '0', "0123456789abcdef"[c>>4], "0123456789abcdef"[c&15])
		}
	}

	return append(dst, '"')
}

// AppendCompact appends the value without whitespace. If omitNulls is set, object fields with null values are
// omitted.
func (n *Node) AppendCompact(m *meter.Meter, dst []byte, omitNulls bool) []byte {
	switch n.Kind {
	case Array:
		dst = m.Write(dst, "[")
		for i, item := range n.Items {
			if i > 0 {
				dst = m.Write(dst, ",")
			}
			dst = item.AppendCompact(m, dst, omitNulls)
		}
		return m.Write(dst, "]")

	case Object:
		dst = m.Write(dst, "{")
		first := true
		for i, item := range n.Items {
			if omitNulls && item.Kind == Null {
				continue
			}
			if !first {
				dst = m.Write(dst, ",")
			}

			first = false
			dst = m.Write(AppendString(m, dst, n.Keys[i]), ":")
			dst = item.AppendCompact(m, dst, omitNulls)
		}

		return m.Write(dst, "}")

	case String:
		return AppendString(m, dst, n.Text)
	}

	return m.Write(dst, n.Raw)
}

// AppendPretty appends the value indented, with one item per line (jsonb_pretty).
func (n *Node) AppendPretty(m *meter.Meter, dst []byte, depth int) []byte {
	if n.Kind != Array && n.Kind != Object {
		return n.AppendCompact(m, dst, false)
	}

	brackets := map[Kind]string{Array: "[]", Object: "{}"}[n.Kind]
	dst = meter.Append(m, dst, brackets[0])
	for i, item := range n.Items {
		if i > 0 {
			dst = m.Write(dst, ",")
		}
		dst = m.Repeat(m.Write(dst, "\n"), "    ", depth+1)
		if n.Kind == Object {
			dst = m.Write(AppendString(m, dst, n.Keys[i]), ": ")
		}
		dst = item.AppendPretty(m, dst, depth+1)
	}

	dst = m.Repeat(m.Write(dst, "\n"), "    ", depth)
	return meter.Append(m, dst, brackets[1])
}
