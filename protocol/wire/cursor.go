package wire

import (
	"bytes"
	"encoding/binary"
	"unicode/utf8"

	"seqd/protocol/charset"
	"seqd/protocol/sqlstate"
)

// cursor reads a message body field by field, and reports the same errors as PostgreSQL's pqformat.c. After the
// first error, all further reads return zero values.
type cursor struct {
	rest     []byte
	err      *sqlstate.Error
	encoding *charset.Encoding // encoding of strings; nil means UTF-8
}

func (c *cursor) fail(message string) {
	if c.err == nil {
		c.err = sqlstate.New(sqlstate.ProtocolViolation, message)
	}
	c.rest = nil
}

func (c *cursor) byte() byte {
	if len(c.rest) == 0 {
		c.fail("no data left in message")
		return 0
	}

	b := c.rest[0]
	c.rest = c.rest[1:]
	return b
}

// bytes returns the next n bytes without copying them. The result is valid only as long as the message is.
func (c *cursor) bytes(n int) []byte {
	if n < 0 || n > len(c.rest) || c.err != nil {
		c.fail("insufficient data left in message")
		return nil
	}

	b := c.rest[:n:n]
	c.rest = c.rest[n:]
	return b
}

func (c *cursor) uint16() int {
	if b := c.bytes(2); b != nil {
		return int(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (c *cursor) uint32() uint32 {
	if b := c.bytes(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

// str reads a NUL-terminated string into dst. It leaves dst unchanged if the value is the same, so repeated
// messages cause no allocations.
func (c *cursor) str(dst *string) {
	i := bytes.IndexByte(c.rest, 0)
	if i < 0 {
		c.fail("invalid string in message")
		return
	}

	b := c.rest[:i]
	c.rest = c.rest[i+1:]
	c.text(b, dst)
}

// text validates b, converts it to UTF-8 and stores it in dst. It does not allocate if dst already has that value
// and no conversion is needed.
func (c *cursor) text(b []byte, dst *string) {
	if c.encoding != nil && !charset.IsASCII(b) {
		c.convert(b, dst)
		return
	}
	if string(b) == *dst {
		return
	}

	if !utf8.Valid(b) {
		c.err = sqlstate.From(charset.InvalidUTF8(b))
		c.rest = nil
		return
	}

	*dst = string(b)
}

// convert converts b from the client encoding to UTF-8 and stores it in dst.
func (c *cursor) convert(b []byte, dst *string) {
	text, err := c.encoding.Decode(nil, b)
	if err != nil {
		c.err = sqlstate.From(err)
		c.rest = nil
		return
	}

	*dst = string(text)
}

// end records an error unless the whole body has been read.
func (c *cursor) end() {
	if len(c.rest) != 0 {
		c.fail("invalid message format")
	}
}
