package values

import (
	"math/bits"

	"seqd/engine"
)

// entries maps OIDs to a session's entries. A nil pointer is an empty table.
//
// With a sequence for each tenant, every session has thousands of entries, so a lookup misses the CPU's caches. Linear
// probing then waits for memory once, whereas a Go map waits up to three times.
type entries struct {
	slots []slot // The length is a power of two. At least a quarter of the slots are empty.
	count int
}

type slot struct {
	oid   engine.OID
	entry *entry // Nil if the slot is empty.
}

// newEntries returns a table with room for n entries.
func newEntries(n int) *entries { return &entries{slots: make([]slot, 1<<bits.Len(uint(n+n/3)))} }

// find returns the slot that holds an OID, or else the empty slot where it belongs.
func (t *entries) find(oid engine.OID) *slot {
	const goldenRatio = 0x9e3779b97f4a7c15 // Spreads OIDs evenly, even if they have a common stride.
	size := uint64(len(t.slots))
	i, _ := bits.Mul64(uint64(oid)*goldenRatio, size)
	for t.slots[i].entry != nil && t.slots[i].oid != oid {
		i = (i + 1) & (size - 1)
	}
	return &t.slots[i]
}

// get returns the entry for an OID, or nil.
func (t *entries) get(oid engine.OID) *entry {
	if t == nil {
		return nil
	}
	return t.find(oid).entry
}

// add inserts an entry, whose OID must be new.
func (t *entries) add(e *entry) {
	if t.count++; 4*t.count > 3*len(t.slots) {
		old := t.slots
		t.slots = make([]slot, 2*len(old))
		for _, s := range old {
			if s.entry != nil {
				*t.find(s.oid) = s
			}
		}
	}

	*t.find(e.oid) = slot{e.oid, e}
}

func (t *entries) len() int {
	if t == nil {
		return 0
	}
	return t.count
}

// all yields the entries in no particular order.
func (t *entries) all(yield func(*entry) bool) {
	if t == nil {
		return
	}
	for _, s := range t.slots {
		if s.entry != nil && !yield(s.entry) {
			return
		}
	}
}
