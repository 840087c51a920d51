package template

import (
	"bytes"
	"encoding/binary"
)

// These messages never vary. They are constants, so that the compiler inlines comparisons with them.
const (
	describeUnnamed = "D\x00\x00\x00\x06P\x00"
	executeUnnamed  = "E\x00\x00\x00\x09\x00\x00\x00\x00\x00" // No row limit.
	syncMessage     = "S\x00\x00\x00\x04"
)

// Sizes in bytes.
const (
	SyncSize   = len(syncMessage)
	headerSize = 5 // The type and the length of a message.
	lengthSize = 4 // The length that precedes a parameter of Bind.
)

// Message is a complete frontend message, including its header. Its body has not been validated, so the methods
// tolerate any bytes. Their results point into the message.
type Message []byte

// First returns the first message of the input, or nil if it is incomplete or has an impossible length.
func First(in []byte) Message {
	if len(in) < headerSize {
		return nil
	}

	size := uint64(binary.BigEndian.Uint32(in[1:])) + 1
	if size < headerSize || size > uint64(len(in)) {
		return nil
	}

	return in[:size]
}

// Kind returns the message type, such as 'B' for Bind.
func (m Message) Kind() byte { return m[0] }

// SQL returns the text of a Query or Parse message.
func (m Message) SQL() []byte {
	text, _ := cutString(m[m.sqlOffset():])
	return text
}

// sqlOffset returns the offset at which the text of a Query or Parse message starts.
func (m Message) sqlOffset() int {
	if m.Kind() != 'P' {
		return headerSize
	}
	_, rest := cutString(m[headerSize:]) // The name of the statement.
	return len(m) - len(rest)
}

// Statement returns the name of the prepared statement in a Bind message.
func (m Message) Statement() []byte {
	_, rest := cutString(m[headerSize:])
	name, _ := cutString(rest)
	return name
}

// OnlyText returns the parameter of a Bind message that has exactly one, in text format and not NULL.
func (m Message) OnlyText() (value []byte, ok bool) {
	h, ok := m.parameters()
	if !ok || h.count != 1 || h.binary[0] {
		return nil, false
	}
	return h.spans[0].of(m), true
}

// parameters locates the parameters of a Bind message. It fails if there are more than MaxHoles, or if one is NULL.
func (m Message) parameters() (h holes, ok bool) {
	_, rest := cutString(m[headerSize:]) // The portal.
	_, rest = cutString(rest)
	if len(rest) < 2 {
		return h, false
	}

	codes := int(binary.BigEndian.Uint16(rest))
	if len(rest) < 2*codes+4 {
		return h, false
	}

	formats := rest[2 : 2+2*codes]
	h.count = int(binary.BigEndian.Uint16(rest[2+2*codes:]))
	if h.count > MaxHoles {
		return h, false
	}

	at := len(m) - len(rest) + 2*codes + 4
	for i := range h.count {
		h.spans[i], ok = m.parameterAt(at)
		if !ok {
			return h, false
		}
		at = h.spans[i].to
		h.binary[i] = codes > 0 && binary.BigEndian.Uint16(formats[2*min(i, codes-1):]) != 0
	}

	return h, true
}

// parameterAt locates the parameter whose length starts at the given offset. It fails for NULL, whose length is -1.
func (m Message) parameterAt(at int) (span, bool) {
	from := at + lengthSize
	if from > len(m) || uint64(binary.BigEndian.Uint32(m[at:])) > uint64(len(m)-from) {
		return span{}, false
	}
	return span{from, from + int(binary.BigEndian.Uint32(m[at:]))}, true
}

// literalAt locates the text of the string literal whose opening quote precedes the given offset.
func (m Message) literalAt(at int) (span, bool) {
	for to := at; to < len(m) && m[to] != 0; to++ {
		if m[to] == '\'' {
			return span{at, to}, true
		}
	}
	return span{}, false
}

// span is a range of offsets in a message.
type span struct{ from, to int }

func (s span) of(m Message) []byte { return m[s.from:s.to] }

// cutString splits off a NUL-terminated string.
func cutString(b []byte) (text, rest []byte) {
	text, rest, _ = bytes.Cut(b, []byte{0})
	return text, rest
}

// cut is bytes.CutPrefix for a constant message.
func cut(in []byte, message string) (rest []byte, found bool) {
	if len(in) >= len(message) && string(in[:len(message)]) == message {
		return in[len(message):], true
	}
	return in, false
}
