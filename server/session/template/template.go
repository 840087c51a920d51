// Package template recognizes repeated statements in a client's input, without decoding the messages.
//
// A [Template] is a Bind, Query or Parse message that the server has already executed. It can have holes, which are
// the parameters of a Bind or the string literals of the other two. A later message matches if it differs only in the
// holes, so an exact repeat is the match of a template without holes.
//
// A [Matcher] finds the template for the statement at the start of the input. It first tries the templates that it
// predicts from the client's previous pipeline, and then looks the statement up. A [Message] gives access to single
// fields of a message that has no template.
//
// The package guarantees only that a matching message decodes like its template, apart from the holes. The caller
// must validate the values in the holes, and decide whether the earlier response still applies. Matching does not
// allocate memory.
package template

import "bytes"

// MaxHoles is the largest number of holes in a Template.
const MaxHoles = 3

// Template is a Bind, Query or Parse message, in which some values may vary.
type Template struct {
	message Message
	holes
}

// holes describes the values in a message.
type holes struct {
	count  int
	spans  [MaxHoles]span // Without the length of a parameter or the quotes of a literal.
	binary [MaxHoles]bool
}

// Exact returns a template without holes. It copies the message, which must be valid.
func Exact(message []byte) Template { return Template{message: bytes.Clone(message)} }

// WithHoles returns a template in which every parameter or string literal of t's message is a hole. It fails if there
// are more than MaxHoles, if a parameter is NULL, or if the SQL text is not a simple call of nextval.
//
// A backslash in a literal has no special meaning, so standard_conforming_strings must be on.
func (t *Template) WithHoles() (open Template, ok bool) {
	open.message = t.message
	if t.hasSQL() {
		open.holes, ok = t.message.literals()
	} else {
		open.holes, ok = t.message.parameters()
	}

	return open, ok
}

// IsQuery reports whether the template is a Query message.
func (t *Template) IsQuery() bool { return t.message.Kind() == 'Q' }

// hasSQL reports whether the template is a Query or Parse message.
func (t *Template) hasSQL() bool { return t.message.Kind() != 'B' }

// Holes returns the number of holes.
func (t *Template) Holes() int { return t.count }

// Binary reports whether hole i is a parameter in binary format.
func (t *Template) Binary(i int) bool { return t.binary[i] }

// Value returns the value that the original message has in hole i.
func (t *Template) Value(i int) []byte { return t.spans[i].of(t.message) }

// Filled is a message that matches a template. It points into the input.
type Filled struct {
	Message Message
	Repeat  bool // The message is identical to the template's original message.
	values  [MaxHoles]span
}

// Value returns the value in hole i. A parameter can contain any bytes, and a literal any but a quote and NUL.
func (f *Filled) Value(i int) []byte { return f.values[i].of(f.Message) }

// match reports whether the input starts with a complete message that matches t. If so, it stores the message in f.
func (t *Template) match(in []byte, f *Filled) bool {
	f.Repeat = bytes.HasPrefix(in, t.message)
	if f.Repeat {
		f.Message = in[:len(t.message)]
		f.values = t.spans
		return true
	}

	m := First(in)
	if t.count == 0 || m == nil || m.Kind() != t.message.Kind() {
		return false
	}

	known, at := headerSize, headerSize // Offsets of the next bytes to compare, in t.message and in m.
	for i, hole := range t.spans[:t.count] {
		fixed := t.message[known:hole.from]
		var ok bool
		if t.hasSQL() {
			f.values[i], ok = m.literalAt(at + len(fixed))
		} else {
			fixed = fixed[:len(fixed)-lengthSize]
			f.values[i], ok = m.parameterAt(at + len(fixed))
		}

		if !ok || !bytes.HasPrefix(m[at:], fixed) {
			return false
		}

		known = hole.to
		at = f.values[i].to
	}

	f.Message = m
	return bytes.Equal(m[at:], t.message[known:])
}
