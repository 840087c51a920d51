package budget

import (
	"sync/atomic"
	"unsafe"

	"seqd/server/sql/pgtypes"
)

// Copy charges the account for size bytes, and then calls allocate, which returns the address of the memory that it
// has allocated. The bytes stay charged until that memory is garbage collected. Unlike Room followed by Made, Copy
// leaves no gap in which other sessions could be promised the same memory.
func (a *Account) Copy(size int, allocate func() unsafe.Pointer) error {
	err := a.Take(size)
	defer a.Release(size)

	if err != nil {
		return err
	}

	if data := allocate(); data != nil && a.node != nil {
		if a.long == nil {
			a.long = new(atomic.Int64)
		}
		a.node.track(data, int64(size), a.long, a.session)
	}

	return nil
}

// Grow returns a copy of b with room for n more bytes. The copy is charged until it is garbage collected.
func (a *Account) Grow(b []byte, n int) (grown []byte, err error) {
	err = a.Copy(len(b)+n, func() unsafe.Pointer {
		grown = append(make([]byte, 0, len(b)+n), b...)
		return unsafe.Pointer(unsafe.SliceData(grown))
	})
	return grown, err
}

// Parse calls a function that returns a new array or string of about the given size, and charges the result until it
// is garbage collected.
func (a *Account) Parse(size int, parse func() pgtypes.Value) error {
	return a.Copy(size, func() unsafe.Pointer {
		v := parse()
		if array := v.Array(); array != nil && len(array.Elems) > 0 {
			return unsafe.Pointer(&array.Elems[0])
		}
		if v.Text() != "" {
			return unsafe.Pointer(unsafe.StringData(v.Text()))
		}
		return nil
	})
}

// Sizes in bytes from which copying a value means that a statement is not brief, and that it is long-running.
const (
	noticeableCopy = 128 << 10
	slowCopy       = 1 << 20
)

// BeforeCopy must be called before a statement is charged for a copy that it cannot interrupt. If the copy is large,
// the statement waits for its turn as a long-running statement. It then neither delays the connections that share its
// thread, nor holds memory while it waits. If the CPUs are busy, a smaller copy still hands off the event loop.
func (t *TimeSlice) BeforeCopy(bytes int) {
	if bytes >= slowCopy {
		t.Enter()
	}
	t.beforeAllocation(bytes)
}

// beforeAllocation hands off the event loop if an allocation would delay other connections. Clearing the memory and
// assisting the garbage collector cannot be interrupted. It never waits for a slot, because the statement may be short.
func (t *TimeSlice) beforeAllocation(bytes int) {
	if t == nil {
		return
	}
	if bytes >= slowCopy || (bytes >= noticeableCopy && t.contended()) {
		t.notify()
	}
}

// EncodedSize returns the approximate size in bytes of the values in row when they are stored or sent. It excludes
// values of fixed size, unless they are elements of an array.
func EncodedSize(row []pgtypes.Value) (n int) {
	const element = 12 // Size of a length and a value of fixed size.
	for i := range row {
		n += row[i].Size()
		if a := row[i].Array(); a != nil {
			n -= len(a.Elems) * (ValueSize - element)
		}
	}

	return n
}
