package forward

import (
	"encoding/binary"
	"errors"
	"math"
)

// In messages, integers are encoded as varints (zigzag if signed), and strings and byte slices are length-prefixed.
// There are no optional fields: a format change requires a new kind of request.

var errMalformed = errors.New("malformed message")

func appendBytes[T ~string | ~[]byte](b []byte, s T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// reader decodes a message. After an error, all methods return zero values, and the method end reports the error.
type reader struct {
	b      []byte
	failed bool
}

func (r *reader) fail() {
	r.b = nil
	r.failed = true
}

func (r *reader) end() error {
	if r.failed || len(r.b) > 0 {
		return errMalformed
	}
	return nil
}

func (r *reader) uint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.fail()
		return 0
	}

	r.b = r.b[n:]
	return v
}

func (r *reader) int() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.fail()
		return 0
	}

	r.b = r.b[n:]
	return v
}

func (r *reader) uint32() uint32 {
	v := r.uint()
	if v > math.MaxUint32 {
		r.fail()
		return 0
	}
	return uint32(v)
}

func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.fail()
		return 0
	}

	v := r.b[0]
	r.b = r.b[1:]
	return v
}

func (r *reader) bool() bool {
	v := r.byte()
	if v > 1 {
		r.fail()
	}
	return v == 1
}

// bytes reads a length-prefixed byte slice. The result shares memory with the message.
func (r *reader) bytes() []byte {
	n := r.uint()
	if n > uint64(len(r.b)) {
		r.fail()
		return nil
	}

	v := r.b[:n:n]
	r.b = r.b[n:]
	return v
}

func (r *reader) string() string { return string(r.bytes()) }

// count reads the length of a list. It fails if the length exceeds the given limit. It also fails if the length
// exceeds the number of remaining bytes, since each element takes at least one byte.
func (r *reader) count(limit uint64) int {
	n := r.uint()
	if n > limit || n > uint64(len(r.b)) {
		r.fail()
		return 0
	}
	return int(n)
}
