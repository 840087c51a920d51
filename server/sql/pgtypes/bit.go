package pgtypes

import (
	"encoding/binary"
	"unicode/utf8"

	"seqd/protocol/sqlstate"
	"seqd/server/sql/meter"
)

// A bit string is kept as the text of its binary digits.

// maxBits is VARBITMAXLEN.
const maxBits = 1<<31 - 1 - 8 + 1

// parseBits is bit_in and varbit_in without a length: binary digits, or hexadecimal ones after x.
func parseBits(m *meter.Meter, s string) (Value, error) {
	hex := false
	if s != "" {
		switch s[0] {
		case 'x', 'X':
			hex = true
			s = s[1:]
		case 'b', 'B':
			s = s[1:]
		}
	}

	out := meter.Reserve[byte](m, nil, len(s))
	for i := 0; i < len(s); i++ {
		d := digit(s[i])
		size := 1
		what := "binary"
		if hex {
			size = 4
			what = "hexadecimal"
		}
		if d >= 1<<size {
			r, n := utf8.DecodeRuneInString(s[i:])
			return Null(), sqlstate.Errorf(sqlstate.InvalidTextRepresentation, `"%s" is not a valid %s digit`,
				string(r)[:n], what)
		}

		m.Tick(4)
		out = appendBits(meter.Reserve(m, out, size), d, size)
	}

	return NewText(meter.String(out)), nil
}

func appendBits(dst []byte, v uint64, size int) []byte {
	for size--; size >= 0; size-- {
		dst = append(dst, '0'+byte(v>>size&1))
	}
	return dst
}

func appendBitsBinary(m *meter.Meter, dst []byte, s string) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(s)))
	for at := 0; at < len(s); at += 8 {
		m.Tick(8)
		var b byte
		for i := at; i < at+8; i++ {
			b <<= 1
			if i < len(s) {
				b |= s[i] & 1
			}
		}

		dst = append(dst, b)
	}

	return dst
}

// parseBitsBinary is bit_recv and varbit_recv.
func parseBitsBinary(m *meter.Meter, b []byte) (Value, error) {
	if len(b) < 4 {
		return Null(), tooShort()
	}

	n := int64(int32(binary.BigEndian.Uint32(b)))
	b = b[4:]
	switch size := (n + 7) / 8; {
	case n < 0 || n > maxBits:
		return Null(), sqlstate.New(sqlstate.InvalidBinaryRepresentation, "invalid length in external bit string")
	case int64(len(b)) < size:
		return Null(), tooShort()
	case int64(len(b)) > size:
		return Null(), ErrBinaryLength
	}

	out := make([]byte, 0, 8*len(b))
	for _, x := range b {
		m.Tick(8)
		out = appendBits(out, uint64(x), 8)
	}

	return NewText(meter.String(out[:n])), nil
}
