package session

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/engine/sequence"
)

// Sizes in bytes for a DataRow with one int8 column: the header before the value, and the longest possible row.
const (
	int8RowHead = 1 + 4 + 2 + 4 // Message type, message length, column count and column length.
	int8RowMax  = int8RowHead + len("-9223372036854775808")
)

// appendInt8Rows appends one DataRow for each value in the block.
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

// appendTextRows appends one text-format DataRow for each value. Consecutive values usually differ only in their
// last three digits. Each row is therefore a copy of a template, with those digits replaced. A fixed-length copy is
// faster, so the maximum row length is always copied. The next row overwrites the excess bytes.
func appendTextRows(b []byte, values sequence.Block) []byte {
	n := int(values.Count())
	at := len(b)
	b = slices.Grow(b, n*int8RowMax)[:at+n*int8RowMax]
	var pattern int8Pattern
	for v := values.First; n > 0; v += values.Increment {
		at = pattern.put(b, at, v)
		n--
		if values.Increment == 1 && v >= 1000 {
			rest := threeDigits[v%1000+1:]
			rest = rest[:min(n, len(rest))]
			at = pattern.repeat(b, at, rest)
			n, v = n-len(rest), v+int64(len(rest))
		}
	}
	return b[:at]
}

// int8Pattern is a template for the DataRow of an int8 value. Values with the same quotient v/1000 share a
// template, because their rows differ only in the last three digits. Values from -999 to 999 vary in length and
// sign, so the template is rebuilt for each of them.
type int8Pattern struct {
	row       [int8RowMax]byte
	size      int
	thousands int64
}

// put writes the DataRow for v to b[at:], and returns the offset of its end. b must have room for int8RowMax bytes
// at that position, all of which may be overwritten.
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

// repeat writes one DataRow to b[at:] for each element of the slice "ends". Each row is a copy of the template,
// with the value's last three digits replaced by that element. The result is the offset after the last row.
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

// copyTo copies the template as two overlapping 16-byte blocks. The compiler inlines copies of that size, but emits
// a function call for larger ones.
func (p *int8Pattern) copyTo(row *[int8RowMax]byte) {
	const second = int8RowMax - 16
	*(*[16]byte)(row[:]) = [16]byte(p.row[:])
	*(*[16]byte)(row[second:]) = [16]byte(p.row[second:])
}

// append appends the DataRow for v.
func (p *int8Pattern) append(b []byte, v int64) []byte {
	at := len(b)
	b = slices.Grow(b, int8RowMax)
	return b[:p.put(b[:cap(b)], at, v)]
}

// appendJoined appends one DataRow for each value, and inserts the separator bytes between the rows. It builds the
// response to a pipeline of nextval statements.
func (p *int8Pattern) appendJoined(b []byte, values sequence.Block, separator []byte) []byte {
	for v := values.First; ; v += values.Increment {
		from := len(b)
		b = p.append(b, v)
		if v == values.Last {
			return b
		}
		b = append(b, separator...)
		if values.Increment != 1 || v < 1000 {
			continue
		}
		ends := threeDigits[v%1000+1:]
		ends = ends[:min(values.Last-v-1, int64(len(ends)))]
		size := len(b) - from
		// Replicate the row and its separator, doubling the number of copies each time.
		for all := size * (1 + len(ends)); len(b)-from < all; {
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

// threeDigits holds the zero-padded decimal digits of the numbers 0 to 999.
var threeDigits = func() (list [1000][3]byte) {
	for i := range list {
		list[i] = [3]byte{byte('0' + i/100), byte('0' + i/10%10), byte('0' + i%10)}
	}
	return list
}()
