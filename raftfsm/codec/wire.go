package codec

import (
	"errors"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// skippableField is the lowest field number that a decoder may ignore.
const skippableField = 1000

var errMalformed = errors.New("malformed message")

// The append functions for scalars omit zero values, as proto3 does.

func appendUint(b []byte, field protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

func appendSint(b []byte, field protowire.Number, v int64) []byte {
	return appendUint(b, field, protowire.EncodeZigZag(v))
}

func appendBool(b []byte, field protowire.Number, v bool) []byte {
	return appendUint(b, field, protowire.EncodeBool(v))
}

func appendString(b []byte, field protowire.Number, v string) []byte {
	if v == "" {
		return b
	}
	return protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), v)
}

// appendMessage encodes an embedded message, whose content the given callback appends. An empty message is encoded
// too, because its presence is significant.
//
// A snapshot contains millions of messages, so the content is written in place, after a one-byte placeholder for
// its length. The content is moved only if the length needs more than one byte.
func appendMessage(b []byte, field protowire.Number, write func([]byte) []byte) []byte {
	b = append(protowire.AppendTag(b, field, protowire.BytesType), 0)
	start := len(b)
	b = write(b)
	length := uint64(len(b) - start)
	more := protowire.SizeVarint(length) - 1
	if more > 0 {
		b = append(b, make([]byte, more)...)
		copy(b[start+more:], b[start:])
	}
	protowire.AppendVarint(b[:start-1], length)
	return b
}

// field is one decoded protobuf field. A varint value is stored in field.num, and a length-delimited value in
// field.bytes.
type field struct {
	number protowire.Number
	typ    protowire.Type
	num    uint64
	bytes  []byte // aliases the input
}

// eachField calls f for each field of a message, except for fields numbered skippableField or higher. The callback
// must return errUnknownField for a field that it does not recognize.
func eachField(b []byte, f func(field) error) error {
	for len(b) > 0 {
		// Most fields have a one-byte tag, followed by a one-byte value or length.
		if tag := b[0]; len(b) > 1 && tag|b[1] < 0x80 && tag >= 1<<3 {
			x := field{number: protowire.Number(tag >> 3), typ: protowire.Type(tag & 7)}
			n := 0
			if x.typ == protowire.VarintType {
				x.num, n = uint64(b[1]), 2
			} else if end := 2 + int(b[1]); x.typ == protowire.BytesType && end <= len(b) {
				x.bytes, n = b[2:end], end
			}
			if n > 0 {
				if err := f(x); err != nil {
					return fmt.Errorf("field %d: %w", x.number, err)
				}
				b = b[n:]
				continue
			}
		}
		number, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return errMalformed
		}
		b = b[n:]
		x := field{number: number, typ: typ}
		switch typ {
		case protowire.VarintType:
			x.num, n = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			x.bytes, n = protowire.ConsumeBytes(b)
		default:
			n = protowire.ConsumeFieldValue(number, typ, b)
			if number < skippableField {
				return fmt.Errorf("field %d: %w", number, errMalformed)
			}
		}
		if n < 0 {
			return errMalformed
		}
		b = b[n:]
		if number >= skippableField {
			continue
		}
		if err := f(x); err != nil {
			return fmt.Errorf("field %d: %w", number, err)
		}
	}
	return nil
}

var errUnknownField = errors.New("unknown field")

func (x field) uint(dst *uint64) error {
	if x.typ != protowire.VarintType {
		return errMalformed
	}
	*dst = x.num
	return nil
}

func (x field) sint(dst *int64) error {
	var v uint64
	err := x.uint(&v)
	*dst = protowire.DecodeZigZag(v)
	return err
}

func (x field) bool(dst *bool) error {
	if x.typ != protowire.VarintType || x.num > 1 {
		return errMalformed
	}
	*dst = x.num == 1
	return nil
}

func (x field) string(dst *string) error {
	b, err := x.message()
	*dst = string(b)
	return err
}

func (x field) message() ([]byte, error) {
	if x.typ != protowire.BytesType {
		return nil, errMalformed
	}
	return x.bytes, nil
}

// into decodes an unsigned integer field into dst, and returns an error on overflow.
func into[T ~uint32 | ~uint16 | ~uint8](x field, dst *T) error {
	var v uint64
	if err := x.uint(&v); err != nil {
		return err
	}
	if v > math.MaxUint32 || uint64(T(v)) != v {
		return fmt.Errorf("number %d is too large", v)
	}
	*dst = T(v)
	return nil
}

// intoSigned decodes a signed integer field into dst, and returns an error on overflow.
func intoSigned[T ~int16 | ~int32](x field, dst *T) error {
	var v int64
	if err := x.sint(&v); err != nil {
		return err
	}
	if int64(T(v)) != v {
		return fmt.Errorf("number %d is out of range", v)
	}
	*dst = T(v)
	return nil
}

// appendAll encodes list as a repeated embedded message.
func appendAll[T any](b []byte, field protowire.Number, list []T, write func([]byte, *T) []byte) []byte {
	for i := range list {
		b = appendMessage(b, field, func(b []byte) []byte { return write(b, &list[i]) })
	}
	return b
}

// appendNumbers encodes column numbers as an unpacked repeated sint32 field, including any zeros.
func appendNumbers(b []byte, field protowire.Number, list []int16) []byte {
	for _, n := range list {
		b = protowire.AppendTag(b, field, protowire.VarintType)
		b = protowire.AppendVarint(b, protowire.EncodeZigZag(int64(n)))
	}
	return b
}

// repeatedNumber decodes one element of a repeated integer field and appends it to list.
func repeatedNumber(x field, list *[]int16) error {
	var n int16
	err := intoSigned(x, &n)
	*list = append(*list, n)
	return err
}

// repeated decodes one element of a repeated message field and appends it to list.
func repeated[T any](x field, list *[]T, read func([]byte, *T) error) error {
	var zero T
	*list = append(*list, zero) // Decode in place, because a local variable would escape to the heap.
	return embedded(x, func(b []byte) error { return read(b, &(*list)[len(*list)-1]) })
}

// embedded decodes an embedded message with f.
func embedded(x field, f func([]byte) error) error {
	b, err := x.message()
	if err != nil {
		return err
	}
	return f(b)
}
