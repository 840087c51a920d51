package budget

import (
	"runtime"
	"sync"
	"unsafe"
	"weak"

	"github.com/tidwall/btree"

	"seqd/server/sql/pgtypes"
)

// The values of a large stored row point into the row instead of being copied. A function can return such a value,
// or a part of it. Account.Made must not charge that result, because the charge would last as long as the row.

// sharedRow is a stored row that values point into.
type sharedRow struct {
	data weak.Pointer[byte]
	end  uintptr
}

// sharedRows indexes these rows by address. Go does not move objects on the heap.
var sharedRows struct {
	sync.Mutex
	byStart btree.Map[uintptr, sharedRow]
}

// ShareRow records that values point into a stored row, which must be on the heap. The record does not keep the row
// alive.
func ShareRow(row string) {
	data := unsafe.StringData(row)
	start := uintptr(unsafe.Pointer(data))

	sharedRows.Lock()
	defer sharedRows.Unlock()

	if known, ok := sharedRows.byStart.Get(start); ok && known.data.Value() != nil {
		return
	}

	sharedRows.byStart.Set(start, sharedRow{weak.Make(data), start + uintptr(len(row))})
	runtime.AddCleanup(data, forgetRow, start)
}

// forgetRow removes the record of a freed row, unless a newer row has the same address.
func forgetRow(start uintptr) {
	sharedRows.Lock()
	defer sharedRows.Unlock()
	if known, ok := sharedRows.byStart.Get(start); ok && known.data.Value() == nil {
		sharedRows.byStart.Delete(start)
	}
}

// sharedRowAt returns the address and size of the row that data points into. The size is 0 if there is no such row.
func sharedRowAt(data unsafe.Pointer) (start uintptr, size int) {
	sharedRows.Lock()
	defer sharedRows.Unlock()

	sharedRows.byStart.Descend(uintptr(data), func(at uintptr, row sharedRow) bool {
		alive := row.data.Value() != nil
		if alive && uintptr(data) < row.end {
			start = at
			size = int(row.end - at)
		}
		return !alive
	})

	return start, size
}

// KeepResult prepares a result to outlive its transaction. It replaces each small value by a copy, because the value
// may be a part of a larger one that is not charged. It charges the account for the stored rows that the other values
// point into, because the result keeps those rows alive after they have been updated or deleted.
func (a *Account) KeepResult(result [][]pgtypes.Value) error {
	counted := map[uintptr]bool{}
	total := 0
	var visit func([]pgtypes.Value)
	visit = func(values []pgtypes.Value) {
		for _, v := range values {
			if array := v.Array(); array != nil {
				visit(array.Elems)
			} else if record := v.Record(); record != nil {
				visit(record.Fields)
			} else if v.Text() == "" {
				continue
			} else if start, size := sharedRowAt(unsafe.Pointer(unsafe.StringData(v.Text()))); size > 0 &&
				!counted[start] {
				counted[start] = true
				total += size
			}
		}
	}

	for _, row := range result {
		for i, v := range row {
			if v.Size() < Long {
				row[i] = v.Clone()
			}
		}
		visit(row)
	}

	return a.Take(total)
}
