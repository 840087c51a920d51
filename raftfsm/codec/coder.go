package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// skippableField is the lowest field number that a decoder ignores.
const skippableField = 1000

var (
	errMalformed    = errors.New("malformed message")
	errUnknownField = errors.New("unknown field")
)

// coder encodes or decodes protobuf messages. Each message is described by one method of coder, which lists the
// message's fields with the functions of this file, and then checks what was decoded:
//
//	func (c *coder) state(s *sequence.State) {
//		signed(c, 1, &s.LastValue)
//		signed(c, 2, &s.LogCount)
//		boolean(c, 3, &s.IsCalled)
//		if c.decoded() && s.LogCount < 0 {
//			c.fail(…)
//		}
//	}
//
// An encoder appends the listed fields in order. It must not modify the value, which other goroutines may be reading.
//
// A decoder looks one field ahead, and each line consumes that field if the numbers match. One pass over the list
// therefore decodes a message that seqd wrote. If the fields are in another order, the method is called again for the
// rest, so its local variables do not last for the whole message (but see coder.all).
//
// The zero value is an encoder with empty output.
type coder struct {
	buf      []byte // the encoder's output, or the decoder's input
	decoding bool

	// The next field to decode. Its number is 0 in an encoder, at the end of a message, and after an error.
	number protowire.Number
	typ    protowire.Type
	value  uint64 // the value of a varint, or the length of the content that ends at pos

	pos int   // offset in buf of the end of that field
	end int   // offset in buf of the end of the innermost message
	err error // the first decoding error
}

// decoder returns a coder whose decode method reads the message b.
func decoder(b []byte) *coder { return &coder{buf: b, decoding: true, end: len(b)} }

// decode decodes the message that fields describes.
func (c *coder) decode(fields func()) error {
	c.advance()
	c.all(fields)
	return c.err
}

// all calls fields until the current message has been consumed, or once in an encoder. A description that needs a
// local variable for the whole message passes its list of fields to all.
func (c *coder) all(fields func()) {
	for {
		start := c.pos
		fields()
		if c.number == 0 {
			return
		}
		if c.pos == start {
			c.reject(errUnknownField)
			return
		}
	}
}

// decoded reports whether a decoder has consumed the current message without an error. It guards the checks of a
// message, which must follow its last field.
func (c *coder) decoded() bool { return c.decoding && c.number == 0 && c.err == nil }

// fail stops decoding with err, unless err is nil or decoding has already failed.
func (c *coder) fail(err error) {
	if err != nil && c.err == nil {
		c.err = err
		c.number = 0
	}
}

// reject stops decoding with an error that names the next field.
func (c *coder) reject(err error) { c.fail(fmt.Errorf("field %d: %w", c.number, err)) }

// advance moves a decoder to the next field of the current message that is not skippable.
func (c *coder) advance() {
	b := c.buf[c.pos:c.end]
	if len(b) == 0 {
		c.number = 0
		return
	}

	// Most fields have a one-byte tag, followed by a varint or a one-byte length.
	if len(b) > 1 && b[0] < 0x80 && b[0] >= 1<<3 {
		c.number = protowire.Number(b[0] >> 3)
		c.typ = protowire.Type(b[0] & 7)
		c.value = uint64(b[1])
		size := 0 // of the rest of the field
		switch {
		case c.typ == protowire.VarintType && b[1] < 0x80:
			size = 1
		case c.typ == protowire.VarintType:
			c.value, size = protowire.ConsumeVarint(b[1:])
		case c.typ == protowire.BytesType && b[1] < 0x80:
			size = 1 + int(b[1])
		}

		if size > 0 && size < len(b) {
			c.pos += 1 + size
			return
		}
	}

	c.advanceSlowly()
}

// advanceSlowly is the general case of advance.
func (c *coder) advanceSlowly() {
	for c.pos < c.end {
		b := c.buf[c.pos:c.end]
		var tag, size int
		c.number, c.typ, tag = protowire.ConsumeTag(b)
		if tag < 0 {
			c.fail(errMalformed)
			return
		}

		b = b[tag:]
		switch {
		case c.typ == protowire.VarintType:
			c.value, size = protowire.ConsumeVarint(b)
		case c.typ == protowire.BytesType:
			var content []byte
			content, size = protowire.ConsumeBytes(b)
			c.value = uint64(len(content))
		case c.number < skippableField:
			c.reject(errMalformed)
			return
		default:
			size = protowire.ConsumeFieldValue(c.number, c.typ, b)
		}

		if size < 0 {
			c.fail(errMalformed)
			return
		}

		c.pos += tag + size
		if c.number < skippableField {
			return
		}
	}

	c.number = 0
}

// takeVarint consumes the next field, which must be a varint of at most limit.
func (c *coder) takeVarint(limit uint64) uint64 {
	v := c.value
	switch {
	case c.typ != protowire.VarintType:
		c.reject(errMalformed)
	case v > limit:
		c.reject(fmt.Errorf("number %d is too large", v))
	default:
		c.advance()
	}

	return v
}

// takeBytes consumes the next field, which must be length-delimited. The result aliases the input.
func (c *coder) takeBytes() []byte {
	if c.typ != protowire.BytesType {
		c.reject(errMalformed)
		return nil
	}

	b := c.buf[c.pos-int(c.value) : c.pos]
	c.advance()
	return b
}

// measure returns how many consecutive fields have the number of the next field, and the total size of their contents.
// It consumes nothing. There must be a next field.
func (c *coder) measure() (count, size int) {
	for ahead := *c; ahead.number == c.number; count++ {
		size += len(ahead.takeBytes())
	}
	return count, size
}

// takeMessage consumes the next field, which must be the embedded message that fields describes.
func (c *coder) takeMessage(fields func()) {
	if c.typ != protowire.BytesType {
		c.reject(errMalformed)
		return
	}

	n := c.number
	end := c.end
	c.pos, c.end = c.pos-int(c.value), c.pos
	c.advance()
	c.all(fields)

	if c.err != nil {
		c.err = fmt.Errorf("field %d: %w", n, c.err)
		return
	}

	c.end = end
	c.advance()
}

// put appends a field's tag, and its value or length.
func (c *coder) put(n protowire.Number, typ protowire.Type, v uint64) {
	if tag := uint64(n)<<3 | uint64(typ); tag|v < 0x80 {
		c.buf = append(c.buf, byte(tag), byte(v))
	} else {
		c.buf = binary.AppendUvarint(binary.AppendUvarint(c.buf, tag), v)
	}
}

func (c *coder) putString(n protowire.Number, s string) {
	c.put(n, protowire.BytesType, uint64(len(s)))
	c.buf = append(c.buf, s...)
}

// putMessage appends the embedded message that fields describes. A snapshot contains millions of messages, so the
// content is written in place, after a one-byte placeholder for its length. The content is moved only if the length
// needs more than one byte.
func (c *coder) putMessage(n protowire.Number, fields func()) {
	c.put(n, protowire.BytesType, 0)
	start := len(c.buf)
	fields()

	length := uint64(len(c.buf) - start)
	if length < 0x80 {
		c.buf[start-1] = byte(length)
		return
	}

	more := protowire.SizeVarint(length) - 1
	c.buf = append(c.buf, make([]byte, more)...)
	copy(c.buf[start+more:], c.buf[start:])
	binary.PutUvarint(c.buf[start-1:], length)
}

// The following functions each describe field n of a message. The scalar ones omit zero values, as proto3 does.

// unsigned describes a uint32 or uint64 field. A decoder rejects a value that does not fit in T.
func unsigned[T ~uint8 | ~uint16 | ~uint32 | ~uint64](c *coder, n protowire.Number, v *T) {
	if c.number == n {
		*v = T(c.takeVarint(uint64(^T(0))))
	} else if !c.decoding && *v != 0 {
		c.put(n, protowire.VarintType, uint64(*v))
	}
}

// natural describes a uint32 field that is an int in memory, such as the number of a tree node.
func natural(c *coder, n protowire.Number, v *int) {
	if c.number == n {
		*v = int(c.takeVarint(math.MaxUint32))
	} else if !c.decoding && *v != 0 {
		c.put(n, protowire.VarintType, uint64(*v))
	}
}

// signed describes a sint32 or sint64 field. A decoder rejects a value that does not fit in T.
func signed[T ~int | ~int16 | ~int32 | ~int64](c *coder, n protowire.Number, v *T) {
	if c.number == n {
		x := protowire.DecodeZigZag(c.value)
		*v = T(x)
		if c.typ == protowire.VarintType && int64(*v) != x {
			c.reject(fmt.Errorf("number %d is out of range", x))
			return
		}
		c.takeVarint(math.MaxUint64)
	} else if !c.decoding && *v != 0 {
		c.put(n, protowire.VarintType, protowire.EncodeZigZag(int64(*v)))
	}
}

// float describes a uint32 field that holds the bits of a float32.
func float(c *coder, n protowire.Number, v *float32) {
	bits := math.Float32bits(*v)
	unsigned(c, n, &bits)
	if c.decoding {
		*v = math.Float32frombits(bits)
	}
}

// boolean describes a bool field.
func boolean(c *coder, n protowire.Number, v *bool) {
	if c.number == n {
		*v = c.takeVarint(1) == 1
	} else if !c.decoding && *v {
		c.put(n, protowire.VarintType, 1)
	}
}

// text describes a bytes field that is a string in memory.
func text[T ~string](c *coder, n protowire.Number, v *T) {
	if c.number == n {
		*v = T(c.takeBytes())
	} else if !c.decoding && *v != "" {
		c.putString(n, string(*v))
	}
}

// textElement describes one element of a repeated bytes field, which is encoded even if it is empty.
func textElement(c *coder, n protowire.Number, v *string) {
	if c.decoding {
		text(c, n, v)
	} else {
		c.putString(n, *v)
	}
}

// raw describes a bytes field. The decoded value aliases the input.
func raw(c *coder, n protowire.Number, v *[]byte) {
	if c.number == n {
		*v = c.takeBytes()
	} else if !c.decoding && len(*v) > 0 {
		c.put(n, protowire.BytesType, uint64(len(*v)))
		c.buf = append(c.buf, *v...)
	}
}

// message describes an embedded message, which is encoded even if it is empty.
func message(c *coder, n protowire.Number, fields func()) { messageIf(c, n, true, fields) }

// messageIf describes an embedded message that is encoded only if present is true.
func messageIf(c *coder, n protowire.Number, present bool, fields func()) {
	if c.number == n {
		c.takeMessage(fields)
	} else if !c.decoding && present {
		c.putMessage(n, fields)
	}
}

// embedded encodes or decodes the message at the pointer p as field n. The compiler generates it once for all pointer
// types, so it keeps its callers small, which are generated for each type of message.
func embedded[P any](c *coder, n protowire.Number, p P, fields func(P)) {
	if c.decoding {
		c.takeMessage(func() { fields(p) })
	} else {
		c.putMessage(n, func() { fields(p) })
	}
}

// optional describes an embedded message that is absent if the pointer *v is nil.
func optional[T any](c *coder, n protowire.Number, v **T, fields func(*T)) {
	if c.number == n {
		*v = new(T)
	} else if c.decoding || *v == nil {
		return
	}
	embedded(c, n, *v, fields)
}

// oneOf describes a message that has exactly one field. Its second argument is a chain of variants, joined by ||.
func oneOf(c *coder, found bool) {
	if !found && c.decoded() {
		c.fail(errMalformed)
	} else if found && c.number != 0 {
		c.reject(errMalformed)
	}
}

// variant describes the embedded message that a oneOf has if the interface *v holds a *T. It reports whether that is
// the case.
func variant[I, T any](c *coder, n protowire.Number, v *I, fields func(*T)) bool {
	var p *T
	if c.number == n {
		p = new(T)
		*v = any(p).(I)
	} else if !c.decoding {
		p, _ = any(*v).(*T)
	}

	if p != nil {
		embedded(c, n, p, fields)
	}

	return p != nil
}

// list describes a repeated embedded message.
func list[T any](c *coder, n protowire.Number, v *[]T, fields func(*T)) {
	for c.number == n {
		embedded(c, n, extend(v), fields)
	}

	if !c.decoding {
		for i := range *v {
			embedded(c, n, &(*v)[i], fields)
		}
	}
}

// repeated describes a repeated field of any other kind. The function element describes one element as field n.
func repeated[T any](c *coder, n protowire.Number, v *[]T, element func(*T)) {
	for c.number == n {
		element(extend(v))
	}

	if !c.decoding {
		for i := range *v {
			element(&(*v)[i])
		}
	}
}

// identifiers describes an unpacked repeated uint32 or uint64 field whose elements are never zero.
func identifiers[T ~uint32 | ~uint64](c *coder, n protowire.Number, v *[]T) {
	repeated(c, n, v, func(x *T) { unsigned(c, n, x) })
}

// extend appends a zero element to *v, and returns it. Decoding into a local variable would move it to the heap.
func extend[T any](v *[]T) *T {
	var zero T
	*v = append(*v, zero)
	return &(*v)[len(*v)-1]
}

// columnNumbers describes an unpacked repeated sint32 field, including any zeros.
func columnNumbers(c *coder, n protowire.Number, v *[]int16) {
	for c.number == n {
		signed(c, n, extend(v))
	}

	if !c.decoding {
		for _, x := range *v {
			c.put(n, protowire.VarintType, protowire.EncodeZigZag(int64(x)))
		}
	}
}

// texts describes a repeated bytes field, including any empty elements. The decoded elements share one string, so
// that a long list does not need a heap allocation for each.
func texts(c *coder, n protowire.Number, v *[]string) {
	var pool textPool
	pool.texts(c, n, v)
}

// packed describes a packed repeated field of type uint32 or sint64.
func packed[T uint32 | int64](c *coder, n protowire.Number, v *[]T) {
	zigzag := ^T(0) < 0
	if c.number == n {
		for b := c.takeBytes(); len(b) > 0; {
			x, size := protowire.ConsumeVarint(b)
			if zigzag {
				x = uint64(protowire.DecodeZigZag(x))
			}
			if size < 0 || uint64(T(x)) != x {
				c.fail(fmt.Errorf("field %d: %w", n, errMalformed))
				return
			}

			*v = append(*v, T(x))
			b = b[size:]
		}
	} else if !c.decoding && len(*v) > 0 {
		c.putMessage(n, func() {
			for _, x := range *v {
				if zigzag {
					c.buf = binary.AppendVarint(c.buf, int64(x))
				} else {
					c.buf = binary.AppendUvarint(c.buf, uint64(x))
				}
			}
		})
	}
}
