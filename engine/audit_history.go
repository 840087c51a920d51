package engine

import (
	"cmp"
	"slices"
)

// RecordsContaining returns the stored allocation records of a sequence that contain the given value. It also
// returns a PageHead with the overall range of values and times in the sequence's audit pages. The PageHead is zero
// if the sequence has no records.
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

// History returns what happened to one sequence value, oldest event first. Its argument lists the allocation
// records that contain the value. It applies these rules:
//
//   - A record that was stored twice counts once.
//   - A session may have cached the value and then discarded it. Only the discard is then reported for that
//     session. Allocations by other sessions are kept.
//   - An approximate record (see Fate.uncertain) is omitted if another record names a session or node.
func History(runs []AllocationRecord) (list []AllocationRecord) {
	slices.SortStableFunc(runs, func(a, b AllocationRecord) int { return cmp.Compare(a.From, b.From) })
	recorded := slices.ContainsFunc(runs, func(r AllocationRecord) bool { return r.Taker != Taker{} })
	for i, r := range runs {
		if (recorded && r.Fate.uncertain()) || slices.ContainsFunc(runs[:i], r.repeats) {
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

// uncertain reports whether a record with this fate is only approximate. Some values in an approximate record may
// really have had a different fate.
func (f Fate) uncertain() bool {
	return f == Unrecorded || f == Skipped(SkippedByCrash) || f == Skipped(SkippedByLeader)
}

// repeats reports whether r is a second copy of an earlier allocation record. The caller must pass two records that
// have a sequence value in common.
//
// Two copies can have different start or end times, because either one may have been merged with an adjacent
// record. Distinct records of one session never overlap in time, so records that do overlap also count as copies.
// Records that combine several sessions (PID 0) count as copies only if they start or end at the same time.
func (r AllocationRecord) repeats(earlier AllocationRecord) bool {
	if r.Taker != earlier.Taker || r.Fate != earlier.Fate {
		return false
	}
	return r.From == earlier.From || r.Until == earlier.Until || (r.Taker.PID != 0 && r.From <= earlier.Until)
}

// discards returns the index of the record in list that r supersedes, or -1 if there is none. Values in a session's
// cache can be recorded twice: first as allocated, and again as skipped if the session discards them. If r is a
// record of the second kind, it supersedes the same session's record of the first kind.
func (r AllocationRecord) discards(list []AllocationRecord) int {
	if r.Taker.Node == "" || (r.Fate != Skipped(SkippedBySession) && r.Fate != Skipped(SkippedBySetval)) {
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
