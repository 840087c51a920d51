package pgtypes

import (
	"math"
	"unsafe"
)

// valueSize is the size in bytes of a Value, excluding the data that it points to.
const valueSize = int(unsafe.Sizeof(Value{}))

// referenceSize is the approximate size in bytes of a numeric, an interval or a similar value, excluding its digits.
const referenceSize = 48

// An array or a record has its expanded size in the low sizeBits bits of Value.num, and its depth above them.
const (
	sizeBits = 40
	maxSize  = 1<<sizeBits - 1
)

// Size returns the expanded size of v in bytes: the memory that it would need if none of its parts shared memory.
// The time to compare, hash or store a value is proportional to this size. Size itself takes constant time.
func (v Value) Size() int {
	if !v.Refers() {
		return int(v.tag >> kindBits)
	}
	return refSize(v)
}

func refSize(v Value) int {
	if d := v.Numeric(); d != nil {
		return d.Coeff.BitLen()/3 + int(-d.Exponent) // About the number of digits.
	}
	return int(min(v.num&maxSize, math.MaxInt))
}

// Depth returns the number of levels of arrays and rows in v. It is 0 for a scalar.
func (v Value) Depth() int {
	if !v.Refers() {
		return 0
	}
	return int(v.num >> sizeBits)
}

// measure returns the size and depth of an array or a record with the given parts.
func measure(parts []Value) int64 {
	size := int64(len(parts)) * int64(valueSize)
	depth := 0
	for i := range parts {
		size = min(size+int64(parts[i].Size()), maxSize)
		depth = max(depth, parts[i].Depth())
	}
	return int64(depth+1)<<sizeBits | size
}

// heapSize returns about how many bytes a new scalar value points to.
func heapSize(v Value) int {
	if v.Refers() {
		return referenceSize + v.Size()
	}
	return len(v.Text())
}
