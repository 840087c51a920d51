package usage

import (
	"slices"

	"seqd/engine"
)

// The allocator identifies a session only by a number, called the owner ID. Only the node that hosts the session
// knows its role, application name and address, so the leader has to ask that node for them.

// Unnamed returns the IDs of the sessions that have allocated values but have not been identified yet (see
// Table.Name). The IDs are in ascending order. The result includes only the IDs for which the given filter returns
// true.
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

// Name records the role, application and address of the session with the given ID. A zero Holder means that they
// are unknown.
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
