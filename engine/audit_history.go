package engine

import (
	"cmp"
	"slices"
)

// RecordsContaining returns the stored allocation records of a sequence that contain the given value. The second
// result is the range of values and times that all of the sequence's records cover together. It is zero if the
// sequence has no records.
func (d *Database) RecordsContaining(seq OID, value int64) (runs []AllocationRecord, all PageHead) {
	for i, page := range d.AuditPages(seq) {
		h := ReadPageHead(page)
		if i == 0 {
			all = h
		}
		all = PageHead{min(all.Least, h.Least), max(all.Most, h.Most), min(all.From, h.From), max(all.Until, h.Until)}
		if value < h.Least || value > h.Most {
			continue
		}
		for _, r := range ReadRecords(page) {
			if r.Contains(value) {
				runs = append(runs, r)
			}
		}
	}
	return runs, all
}

// History takes the allocation records that contain one value and returns what happened to that value, oldest
// first:
//
//   - A record that was stored twice counts once.
//   - If a session cached the value and then discarded it, the record of the discard replaces the record of that
//     session's allocation. Allocations by other sessions are kept.
//   - An approximate record (see Fate.uncertain) is returned only if no other record names a session or node.
func History(runs []AllocationRecord) (list []AllocationRecord) {
	slices.SortStableFunc(runs, func(a, b AllocationRecord) int { return cmp.Compare(a.From, b.From) })
	recorded := slices.ContainsFunc(runs, func(r AllocationRecord) bool { return r.Taker != Taker{} })
	for i, r := range runs {
		if recorded && r.Fate.uncertain() || slices.ContainsFunc(runs[:i], r.repeats) {
			continue
		}
		if at := r.discards(list); at >= 0 {
			r.Taker = list[at].Taker
			list[at] = r
		} else {
			list = append(list, r)
		}
	}
	return list
}

// uncertain reports whether a record with this fate is only approximate, so that some values in its range may have
// had a different fate.
func (f Fate) uncertain() bool {
	return f == Unrecorded || f == Skipped(SkippedByCrash) || f == Skipped(SkippedByLeader)
}

// repeats reports whether r is a second copy of an earlier record that contains the same value. The times of two
// copies can differ, because either copy may have been merged with an adjacent record. Distinct records of one
// session never overlap in time, so an overlap also indicates a copy. That test is skipped for records that combine
// several sessions (PID 0), because they can overlap.
func (r AllocationRecord) repeats(earlier AllocationRecord) bool {
	if r.Taker != earlier.Taker || r.Fate != earlier.Fate {
		return false
	}
	return r.From == earlier.From || r.Until == earlier.Until || r.Taker.PID != 0 && r.From <= earlier.Until
}

// discards checks whether r records that a session discarded its cached values. If so, it returns the index in list
// of the record in which that session allocated them. Otherwise it returns -1. Only values in a session cache are
// recorded twice, first as allocated and later as skipped.
func (r AllocationRecord) discards(list []AllocationRecord) int {
	if r.Taker.Node == "" || r.Fate != Skipped(SkippedBySession) && r.Fate != Skipped(SkippedBySetval) {
		return -1
	}
	for i, x := range slices.Backward(list) {
		if x.Fate == Allocated && r.Taker.mayBe(x.Taker) {
			return i
		}
	}
	return -1
}

// mayBe reports whether two Takers could describe the same session. The comparison is inexact, because a Taker may
// lack the PID or may name only the node.
func (t Taker) mayBe(other Taker) bool {
	switch {
	case t.Node != other.Node:
		return false
	case t.PID != 0 && other.PID != 0:
		return t.PID == other.PID
	}
	return t.Holder == other.Holder || t.Holder == Holder{}
}
