package budget

import (
	"unsafe"

	"seqd/server/sql/pgtypes"
)

// ValueSize is the size in bytes of a pgtypes.Value, excluding the data that it points to.
const ValueSize = int(unsafe.Sizeof(pgtypes.Value{}))

const (
	// rowHead is the per-row overhead of a list of rows in bytes, including the allocator's padding.
	rowHead = 32
	// refSize is the approximate overhead in bytes of an array, a record or a number.
	refSize = 64
)

// Bytes returns the number of bytes needed to retain the values of row. It excludes large values, which are charged
// when they are created.
func Bytes(row []pgtypes.Value) int {
	n := len(row) * ValueSize
	for i := range row {
		n += beyond(row[i])
	}
	return n
}

// RowBytes returns the number of bytes needed to retain row in a list of rows.
func RowBytes(row []pgtypes.Value) int { return rowHead + Bytes(row) }

// beyond returns the size in bytes of the data that v points to, excluding large values.
func beyond(v pgtypes.Value) int {
	if s := len(v.Text()); s > 0 {
		if s >= Long {
			return 0
		}
		return s
	}

	if !v.Refers() {
		return 0
	}

	if a := v.Array(); a != nil {
		if len(a.Elems)*ValueSize >= Long {
			return refSize
		}
		return refSize + Bytes(a.Elems)
	}

	if r := v.Record(); r != nil {
		return refSize + Bytes(r.Fields)
	}
	if d := v.Numeric(); d != nil {
		return int(d.Size())
	}

	return refSize
}

// dataOf returns the address and size of a large value's data. It returns nil for other values.
func dataOf(v pgtypes.Value) (unsafe.Pointer, int64) {
	if s := v.Text(); len(s) >= Long {
		return unsafe.Pointer(unsafe.StringData(s)), int64(len(s))
	}
	if !v.Refers() {
		return nil, 0
	}
	if a := v.Array(); a != nil && len(a.Elems)*ValueSize >= Long {
		return unsafe.Pointer(&a.Elems[0]), int64(Bytes(a.Elems))
	}

	return nil, 0
}

// LongBytes returns the total size in bytes of the large values in row.
func LongBytes(row []pgtypes.Value) int {
	n := 0
	for i := range row {
		if size := row[i].Size(); size >= Long {
			n += size
		}
	}

	return n
}

// Same reports whether two text values share the same memory.
func Same(v, w pgtypes.Value) bool {
	a, b := v.Text(), w.Text()
	return len(a) == len(b) && unsafe.StringData(a) == unsafe.StringData(b)
}
