package query

import (
	"encoding/binary"
	"unsafe"

	"seqd/server/sql/budget"
	"seqd/server/sql/pgtypes"
)

// packedRows stores many rows compactly. Consecutive rows of a listing usually differ in only a few columns, so each
// row stores only the columns that differ from the first row of its part. Sorting a million sequences therefore needs
// about as much memory as their names.
type packedRows struct {
	share budget.Share
	width int
	rows  []place
	parts []packedPart
	odd   []value // values that are neither a number nor a short text
}

type packedPart struct {
	first []value
	data  []byte
}

// place locates a row by its part and its offset in that part. The row starts with a bitmap of the columns that differ.
type place struct{ part, at uint32 }

const (
	leastPart = 1 << 10
	mostPart  = 256 << 10
	longText  = 1 << 10 // Longer texts are shared instead of copied.
)

// The encodings of a column that differs from the part's first row.
const (
	packedNull   = iota
	packedNumber // a varint
	packedText   // its length and the bytes
	packedNamed  // a varint, followed by a text
	packedOdd    // its index in odd
)

// add appends a row.
func (p *packedRows) add(row []value) error {
	p.width = len(row)
	if err := p.room(row); err != nil {
		return err
	}

	part := &p.parts[len(p.parts)-1]
	start := len(part.data)
	data := append(part.data, make([]byte, (len(row)+7)/8)...)
	for i := range row {
		if row[i].Same(part.first[i]) {
			continue
		}
		data[start+i/8] |= 1 << (i % 8)
		var err error
		if data, err = p.pack(data, row[i]); err != nil {
			return err
		}
	}

	part.data = data
	if len(p.rows) == cap(p.rows) {
		if err := p.share.Take(int(unsafe.Sizeof(place{})) * max(8, len(p.rows))); err != nil {
			return err
		}
	}

	p.rows = append(p.rows, place{uint32(len(p.parts) - 1), uint32(start)})
	return nil
}

// room makes sure that the last part has room for a row.
func (p *packedRows) room(row []value) error {
	most := (len(row)+7)/8 + len(row)*(1+2*binary.MaxVarintLen64)
	for i := range row {
		most += min(len(row[i].Text()), longText)
	}

	size := leastPart
	if n := len(p.parts); n > 0 {
		last := p.parts[n-1].data
		if cap(last)-len(last) >= most {
			return nil
		}
		size = min(2*cap(last), mostPart)
	}

	size = max(size, most)
	if err := p.share.Take(size + budget.RowBytes(row)); err != nil {
		return err
	}

	p.parts = append(p.parts, packedPart{append(make([]value, 0, len(row)), row...), make([]byte, 0, size)})
	return nil
}

func (p *packedRows) pack(to []byte, v value) ([]byte, error) {
	text := v.Text()
	switch {
	case v.IsNull():
		return append(to, packedNull), nil
	case v.Refers(), len(text) > longText:
		if err := p.share.Take(budget.Bytes([]value{v})); err != nil {
			return to, err
		}
		p.odd = append(p.odd, v)
		return binary.AppendUvarint(append(to, packedOdd), uint64(len(p.odd)-1)), nil
	case text == "":
		return binary.AppendVarint(append(to, packedNumber), v.Int()), nil
	case v.Int() == 0:
		to = binary.AppendUvarint(append(to, packedText), uint64(len(text)))
	default:
		to = binary.AppendVarint(append(to, packedNamed), v.Int())
		to = binary.AppendUvarint(to, uint64(len(text)))
	}

	return append(to, text...), nil
}

// unpack decodes a column, and returns the remaining bytes.
func (p *packedRows) unpack(from []byte) (value, []byte) {
	kind := from[0]
	from = from[1:]
	number := int64(0)
	switch kind {
	case packedNull:
		return value{}, from
	case packedOdd:
		i, n := binary.Uvarint(from)
		return p.odd[i], from[n:]
	case packedNumber, packedNamed:
		v, n := binary.Varint(from)
		number = v
		from = from[n:]
		if kind == packedNumber {
			return pgtypes.NewInt(number), from
		}
	}

	size, n := binary.Uvarint(from)
	from = from[n:]

	// Packed data is never overwritten, so the string can point into it.
	text := unsafe.String(unsafe.SliceData(from), int(size))
	return pgtypes.NewInt(number).WithText(text), from[size:]
}

// find returns the first row of a row's part, the bitmap of the columns that differ from it, and the encoded values of
// those columns.
func (p *packedRows) find(at place) (first []value, differs, rest []byte) {
	part := &p.parts[at.part]
	head := (p.width + 7) / 8
	data := part.data[at.at:]
	return part.first, data[:head], data[head:]
}

// get reads a row.
func (p *packedRows) get(at place, row []value) {
	first, differs, rest := p.find(at)
	copy(row, first)

	for i := range first {
		if differs[i/8]&(1<<(i%8)) != 0 {
			row[i], rest = p.unpack(rest)
		}
	}
}

// column reads one column of a row.
func (p *packedRows) column(at place, column int) value {
	first, differs, rest := p.find(at)
	if differs[column/8]&(1<<(column%8)) == 0 {
		return first[column]
	}

	var v value
	for i := range column + 1 {
		if differs[i/8]&(1<<(i%8)) != 0 {
			v, rest = p.unpack(rest)
		}
	}

	return v
}

// free releases all rows and their memory.
func (p *packedRows) free() {
	p.share.Free()
	p.rows = nil
	p.parts = nil
	p.odd = nil
}
