package session

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine/sequence"
)

// These are sizes of a DataRow with one int8: of what stands before the value, and of the longest
// row.
const (
	int8RowHead = 1 + 4 + 2 + 4 // type, length, number of columns, length of the first
	int8RowMax  = int8RowHead + len("-9223372036854775808")
)

// appendInt8Rows adds a DataRow for each of the values.
func appendInt8Rows(b []byte, values sequence.Block, p *portal) []byte {
	if p.format(0) == pgproto3.BinaryFormat {
		return appendBinaryRows(b, values)
	}
	return appendTextRows(b, values)
}

func appendBinaryRow(b []byte, v int64) []byte {
	return binary.BigEndian.AppendUint64(append(b, 'D', 0, 0, 0, int8RowHead+8-1, 0, 1, 0, 0, 0, 8), uint64(v))
}

func appendBinaryRows(b []byte, values sequence.Block) []byte {
	const size = int8RowHead + 8
	head := [int8RowHead]byte{'D', 0, 0, 0, size - 1, 0, 1, 0, 0, 0, 8}
	n := int(values.Count())
	at := len(b)
	b = slices.Grow(b, n*size)[:at+n*size]
	for v := values.First; at < len(b); v += values.Increment {
		row := (*[size]byte)(b[at:])
		*(*[int8RowHead]byte)(row[:]) = head
		binary.BigEndian.PutUint64(row[int8RowHead:], uint64(v))
		at += size
	}
	return b
}

// appendTextRows writes each row as a copy of the one before, since values next to each other
// mostly differ in the last three digits. It copies a whole array, which costs less than to copy
// the exact length. The next row overwrites the rest.
func appendTextRows(b []byte, values sequence.Block) []byte {
	n := int(values.Count())
	at := len(b)
	b = slices.Grow(b, n*int8RowMax)[:at+n*int8RowMax]
	var pattern int8Pattern
	for v := values.First; n > 0; v += values.Increment {
		at = pattern.put(b, at, v)
		if n--; values.Increment == 1 && v >= 1000 {
			rest := threeDigits[v%1000+1:]
			rest = rest[:min(n, len(rest))]
			at = pattern.repeat(b, at, rest)
			n, v = n-len(rest), v+int64(len(rest))
		}
	}
	return b[:at]
}

// int8Pattern is the row of the last value. Values of the same thousands and the same sign have the
// same row, except for the last three digits. Values below a thousand may have fewer digits, so
// they get rows of their own.
type int8Pattern struct {
	row       [int8RowMax]byte
	size      int
	thousands int64
}

// put writes the row of v to b[at:] and returns where it ends. There must be room for int8RowMax
// bytes, which it may all overwrite.
func (p *int8Pattern) put(b []byte, at int, v int64) int {
	thousands := v / 1000
	if thousands != p.thousands || thousands == 0 {
		p.set(v)
		p.copyTo((*[int8RowMax]byte)(b[at:]))
		return at + p.size
	}
	p.copyTo((*[int8RowMax]byte)(b[at:]))
	at += p.size
	*(*[3]byte)(b[at-3:]) = threeDigits[max(v-thousands*1000, thousands*1000-v)]
	return at
}

// repeat does what put does, for values of the same thousands that end in these digits.
func (p *int8Pattern) repeat(b []byte, at int, ends [][3]byte) int {
	size := p.size
	for i := range ends {
		row := (*[int8RowMax]byte)(b[at:])
		p.copyTo(row)
		row[size-3], row[size-2], row[size-1] = ends[i][0], ends[i][1], ends[i][2]
		at += size
	}
	return at
}

// copyTo copies the row in two halves, since the compiler calls a function for more than 16 bytes.
func (p *int8Pattern) copyTo(row *[int8RowMax]byte) {
	const second = int8RowMax - 16
	*(*[16]byte)(row[:]) = [16]byte(p.row[:])
	*(*[16]byte)(row[second:]) = [16]byte(p.row[second:])
}

// append adds the row of v.
func (p *int8Pattern) append(b []byte, v int64) []byte {
	at := len(b)
	b = slices.Grow(b, int8RowMax)
	return b[:p.put(b[:cap(b)], at, v)]
}

// appendJoined adds the rows of the values with joint between them: the answer to a pipeline.
func (p *int8Pattern) appendJoined(b []byte, values sequence.Block, joint []byte) []byte {
	for v := values.First; ; v += values.Increment {
		from := len(b)
		if b = p.append(b, v); v == values.Last {
			return b
		}
		if b = append(b, joint...); values.Increment != 1 || v < 1000 {
			continue
		}
		ends := threeDigits[v%1000+1:]
		ends = ends[:min(values.Last-v-1, int64(len(ends)))]
		size := len(b) - from
		for all := size * (1 + len(ends)); len(b)-from < all; { // each copy doubles them
			b = append(b, b[from:from+min(len(b)-from, from+all-len(b))]...)
		}
		for i, digits := range ends {
			*(*[3]byte)(b[from+(i+1)*size+p.size-3:]) = digits
		}
		v += int64(len(ends))
	}
}

func (p *int8Pattern) set(v int64) {
	row := append(p.row[:0], 'D', 0, 0, 0, 0, 0, 1, 0, 0, 0, 0)
	p.size = len(strconv.AppendInt(row, v, 10))
	p.row[4] = byte(p.size - 1)
	p.row[int8RowHead-1] = byte(p.size - int8RowHead)
	p.thousands = v / 1000
}

// threeDigits has the numbers up to 999 as text, with leading zeros.
var threeDigits = func() (list [1000][3]byte) {
	for i := range list {
		list[i] = [3]byte{byte('0' + i/100), byte('0' + i/10%10), byte('0' + i%10)}
	}
	return list
}()
