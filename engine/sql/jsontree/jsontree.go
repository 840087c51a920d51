// Package jsontree parses JSON as PostgreSQL does, with the same errors. It keeps the original text
// of each value, which the type json needs.
package jsontree

import "strings"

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
func (n *Node) Field(key string) *Node {
	if n.Kind != Object {
		return nil
	}
	for i := len(n.Keys) - 1; i >= 0; i-- {
		if n.Keys[i] == key {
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
func AppendString(dst []byte, s string) []byte {
	dst = append(dst, '"')
	for i := range len(s) {
		switch c := s[i]; c {
		case '\b':
			dst = append(dst, `\b`...)
		case '\f':
			dst = append(dst, `\f`...)
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		case '\t':
			dst = append(dst, `\t`...)
		case '"', '\\':
			dst = append(dst, '\\', c)
		default:
			if c < ' ' {
				dst = append(dst, `\u00`...)
				dst = append(dst, "0123456789abcdef"[c>>4], "0123456789abcdef"[c&15])
			} else {
				dst = append(dst, c)
			}
		}
	}
	return append(dst, '"')
}

// AppendCompact appends the value without whitespace. If omitNulls is set, object fields with null values are
// omitted.
func (n *Node) AppendCompact(dst []byte, omitNulls bool) []byte {
	switch n.Kind {
	case Array:
		dst = append(dst, '[')
		for i, item := range n.Items {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = item.AppendCompact(dst, omitNulls)
		}
		return append(dst, ']')
	case Object:
		dst = append(dst, '{')
		first := true
		for i, item := range n.Items {
			if omitNulls && item.Kind == Null {
				continue
			}
			if !first {
				dst = append(dst, ',')
			}
			first = false
			dst = append(AppendString(dst, n.Keys[i]), ':')
			dst = item.AppendCompact(dst, omitNulls)
		}
		return append(dst, '}')
	case String:
		return AppendString(dst, n.Text)
	}
	return append(dst, n.Raw...)
}

// AppendSpaced appends the value in the output format of jsonb. The caller must have sorted the keys of objects.
func (n *Node) AppendSpaced(dst []byte) []byte {
	switch n.Kind {
	case Array:
		dst = append(dst, '[')
		for i, item := range n.Items {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			dst = item.AppendSpaced(dst)
		}
		return append(dst, ']')
	case Object:
		dst = append(dst, '{')
		for i, item := range n.Items {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			dst = append(AppendString(dst, n.Keys[i]), ": "...)
			dst = item.AppendSpaced(dst)
		}
		return append(dst, '}')
	case String:
		return AppendString(dst, n.Text)
	case Null:
		return append(dst, "null"...)
	}
	return append(dst, n.Text...)
}

// AppendPretty appends the value indented, with one item per line (jsonb_pretty).
func (n *Node) AppendPretty(dst []byte, depth int) []byte {
	if n.Kind != Array && n.Kind != Object {
		return n.AppendSpaced(dst)
	}
	brackets := map[Kind]string{Array: "[]", Object: "{}"}[n.Kind]
	dst = append(dst, brackets[0])
	for i, item := range n.Items {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(append(dst, '\n'), strings.Repeat("    ", depth+1)...)
		if n.Kind == Object {
			dst = append(AppendString(dst, n.Keys[i]), ": "...)
		}
		dst = item.AppendPretty(dst, depth+1)
	}
	dst = append(append(dst, '\n'), strings.Repeat("    ", depth)...)
	return append(dst, brackets[1])
}
