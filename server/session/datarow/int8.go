package datarow

import (
	"encoding/binary"
	"slices"
	"strconv"

	"seqd/engine/sequence"
)

// Sizes in bytes for a DataRow with one int8 column: the header before the value, and the longest possible row.
const (
	int8RowHead = 1 + 4 + 2 + 4 // Message type, message length, column count and column length.
	Int8RowMax  = int8RowHead + len("-9223372036854775808")
)

// AppendInt8Row appends a DataRow whose columns all have type int8.
func AppendInt8Row(b []byte, values []int64, formats Formats) []byte {
	start := len(b)
	b = append(b, 'D', 0, 0, 0, 0, byte(len(values)>>8), byte(len(values)))
	for i, v := range values {
		b = appendInt8(b, v, formats.Binary(i))
	}

	binary.BigEndian.PutUint32(b[start+1:], uint32(len(b)-start-1))
	return b
}

// appendInt8 appends a length-prefixed int8 column value.
func appendInt8(b []byte, v int64, isBinary bool) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 8)
	if isBinary {
		return binary.BigEndian.AppendUint64(b, uint64(v))
	}

	b = strconv.AppendInt(b, v, 10)
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4))
	return b
}

// AppendInt8Rows appends one DataRow for each value in the block. It is up to twice as fast as Int8.AppendJoined with
// an empty separator.
func AppendInt8Rows(b []byte, values sequence.Block, isBinary bool) []byte {
	if isBinary {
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
	b = slices.Grow(b, n*Int8RowMax)[:at+n*Int8RowMax]
	var pattern Int8
	for v := values.First; n > 0; v += values.Increment {
		at = pattern.put(b, at, v)
		n--
		if values.Increment == 1 && v >= 1000 {
			rest := threeDigits[v%1000+1:]
			rest = rest[:min(n, len(rest))]
			at = pattern.repeat(b, at, rest)
			n -= len(rest)
			v += int64(len(rest))
		}
	}

	return b[:at]
}

// Int8 encodes DataRow messages with one int8 column. The zero value is ready to use.
//
// It keeps a template for the text format. Values with the same quotient v/1000 share a template, because their rows
// differ only in the last three digits. Values from -999 to 999 vary in length and sign, so the template is rebuilt for
// each of them.
type Int8 struct {
	row       [Int8RowMax]byte
	size      int
	thousands int64
}

// put writes the DataRow for v to b[at:], and returns the offset of its end. b must have room for Int8RowMax bytes
// at that position, all of which may be overwritten.
func (p *Int8) put(b []byte, at int, v int64) int {
	thousands := v / 1000
	if thousands != p.thousands || thousands == 0 {
		p.set(v)
		p.copyTo((*[Int8RowMax]byte)(b[at:]))
		return at + p.size
	}

	p.copyTo((*[Int8RowMax]byte)(b[at:]))
	at += p.size
	*(*[3]byte)(b[at-3:]) = threeDigits[max(v-thousands*1000, thousands*1000-v)]
	return at
}

// repeat writes one DataRow to b[at:] for each element of the slice "ends". Each row is a copy of the template,
// with the value's last three digits replaced by that element. The result is the offset after the last row.
func (p *Int8) repeat(b []byte, at int, ends [][3]byte) int {
	size := p.size
	for i := range ends {
		row := (*[Int8RowMax]byte)(b[at:])
		p.copyTo(row)
		row[size-3], row[size-2], row[size-1] = ends[i][0], ends[i][1], ends[i][2]
		at += size
	}

	return at
}

// copyTo copies the template as two overlapping 16-byte blocks. The compiler inlines copies of that size, but emits
// a function call for larger ones.
func (p *Int8) copyTo(row *[Int8RowMax]byte) {
	const second = Int8RowMax - 16
	*(*[16]byte)(row[:]) = [16]byte(p.row[:])
	*(*[16]byte)(row[second:]) = [16]byte(p.row[second:])
}

// Append appends the DataRow for v.
func (p *Int8) Append(b []byte, v int64, isBinary bool) []byte {
	if isBinary {
		return appendBinaryRow(b, v)
	}
	at := len(b)
	b = slices.Grow(b, Int8RowMax)
	return b[:p.put(b[:cap(b)], at, v)]
}

// AppendJoined appends one DataRow for each value, and inserts the separator bytes between the rows. It builds the
// response to a pipeline of nextval statements.
func (p *Int8) AppendJoined(b []byte, values sequence.Block, separator []byte, isBinary bool) []byte {
	if isBinary {
		for v := values.First; v != values.Last; v += values.Increment {
			b = append(appendBinaryRow(b, v), separator...)
		}
		return appendBinaryRow(b, values.Last)
	}

	for v := values.First; ; v += values.Increment {
		from := len(b)
		b = p.Append(b, v, false)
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

func (p *Int8) set(v int64) {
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
