package usage

import (
	"slices"

	"seqd/engine"
)

// The allocator identifies a session only by a number, called its owner. The session's role, application and
// address are known only to its own node, so the leader has to ask for them.

// Unnamed returns, in ascending order, the owners that have allocated values but have not been identified with
// Name. It includes only owners for which ask returns true.
func (t *Table) Unnamed(ask func(owner uint64) bool) []uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	var list []uint64
	for owner := range t.unnamed {
		if ask(owner) {
			list = append(list, owner)
		}
	}
	slices.Sort(list)
	return list
}

// Name records the identity of an owner. A zero Holder means that the identity is unknown.
func (t *Table) Name(owner uint64, h engine.Holder) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.unnamed[owner] {
		if r.owner == owner {
			r.By = h
			if e := t.rows[r.ID]; e != nil && e.Value == r {
				t.changed(e)
			}
		}
	}
	delete(t.unnamed, owner)
}
