// Package template recognizes Bind and Query messages that differ from an earlier message only in a few strings. The
// fast path uses it for calls of nextval with a key, whose arguments change with every call.
package template

import (
	"bytes"
	"encoding/binary"
	"regexp"
)

// MaxValues is the largest number of parameters or string literals in a Template.
const MaxValues = 3

// Values holds the parameters or string literals of a message, in order. They point into the message.
type Values [MaxValues][]byte

// headerSize is the size in bytes of a message's type and length.
const headerSize = 5

// Template is a message without its values.
type Template struct {
	kind   byte     // The message type: 'B' or 'Q'.
	fixed  [][]byte // The bytes before, between and after the values, without the header.
	binary [MaxValues]bool
}

// Count returns the number of values.
func (t *Template) Count() int { return len(t.fixed) - 1 }

// Binary reports whether value i is a parameter in binary format.
func (t *Template) Binary(i int) bool { return t.binary[i] }

// Of returns the template of a message that the server has already executed, or nil if the message has none. The
// caller must not modify the message afterward.
func Of(message []byte) *Template {
	switch {
	case len(message) <= headerSize:
		return nil
	case message[0] == 'B':
		return ofBind(message[headerSize:])
	case message[0] == 'Q':
		return ofQuery(message[headerSize:])
	}
	return nil
}

// ofBind accepts a Bind message with at most MaxValues parameters, none of which is NULL.
func ofBind(body []byte) *Template {
	fields := bytes.SplitN(body, []byte{0}, 3) // The portal, the statement, and the rest.
	if len(fields) < 3 || len(fields[2]) < 2 {
		return nil
	}
	rest := fields[2]
	codes := int(binary.BigEndian.Uint16(rest))
	if len(rest) < 2*codes+4 {
		return nil
	}
	formats, count := rest[2:2+2*codes], int(binary.BigEndian.Uint16(rest[2+2*codes:]))
	if count > MaxValues {
		return nil
	}
	rest = rest[2*codes+4:]
	t := &Template{kind: 'B', fixed: make([][]byte, count+1)}
	head := body[:len(body)-len(rest)]
	for i := range count {
		var ok bool
		if _, rest, ok = cutParameter(rest); !ok {
			return nil
		}
		t.binary[i] = codes > 0 && binary.BigEndian.Uint16(formats[2*min(i, codes-1):]) != 0
	}
	if t.fixed[0], t.fixed[count] = head, rest; count == 0 {
		t.fixed[0] = body
	}
	return t
}

// keyedQuery matches a call whose arguments are all string literals in their simplest form. It admits no comments,
// prefixes or doubled quotes, so every quote character is the start or the end of an argument.
var keyedQuery = regexp.MustCompile(`^(?i)\s*select\s+(?:\w+\.)?nextval\s*\(\s*'[^']*'(?:::regclass)?` +
	`(?:\s*,\s*'[^']*'(?:::text)?){1,2}\s*\)(?:\s+as\s+\w+)?[\s;]*\x00$`)

// ofQuery accepts a Query message that matches keyedQuery. The caller must ensure that standard_conforming_strings
// is on, so that a backslash has no special meaning.
func ofQuery(body []byte) *Template {
	if !keyedQuery.Match(body) {
		return nil
	}
	t := &Template{kind: 'Q'}
	for i, part := range bytes.Split(body, []byte{'\''}) {
		if i%2 == 0 {
			t.fixed = append(t.fixed, part)
		}
	}
	return t
}

// Match reports whether the input starts with a complete message that has this template. If so, it stores the
// message's values and returns its length. The values can contain any bytes.
func (t *Template) Match(in []byte, values *Values) (n int, ok bool) {
	if len(in) < headerSize || in[0] != t.kind {
		return 0, false
	}
	size := uint64(binary.BigEndian.Uint32(in[1:])) + 1
	if size < headerSize || size > uint64(len(in)) {
		return 0, false
	}
	rest, count := in[headerSize:size], t.Count()
	for i := range count {
		if rest, ok = bytes.CutPrefix(rest, t.fixed[i]); !ok {
			return 0, false
		}
		if t.kind == 'B' {
			values[i], rest, ok = cutParameter(rest)
		} else {
			values[i], rest, ok = cutLiteral(rest)
		}
		if !ok {
			return 0, false
		}
	}
	return int(size), bytes.Equal(rest, t.fixed[count])
}

// cutParameter splits off a length-prefixed parameter. It fails for NULL, whose length is -1.
func cutParameter(b []byte) (value, rest []byte, ok bool) {
	if len(b) < 4 || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-4) {
		return nil, nil, false
	}
	end := 4 + int(binary.BigEndian.Uint32(b))
	return b[4:end], b[end:], true
}

// cutLiteral splits off the text between two quotes.
func cutLiteral(b []byte) (value, rest []byte, ok bool) {
	if len(b) == 0 || b[0] != '\'' {
		return nil, nil, false
	}
	return bytes.Cut(b[1:], []byte{'\''})
}
