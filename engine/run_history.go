package engine

import (
	"cmp"
	"slices"
)

// RunsWith returns the stored runs of a sequence that contain a value, and the range of values and
// times that all its stored runs cover. The range is zero if there are none.
func (d *Database) RunsWith(seq OID, value int64) (runs []Run, all PageHead) {
	for i, page := range d.RunPages(seq) {
		h := RunPageHead(page)
		if i == 0 {
			all = h
		}
		all = PageHead{min(all.Least, h.Least), max(all.Most, h.Most), min(all.From, h.From), max(all.Until, h.Until)}
		if value < h.Least || value > h.Most {
			continue
		}
		for _, r := range Runs(page) {
			if r.Contains(value) {
				runs = append(runs, r)
			}
		}
	}
	return runs, all
}

// History reduces the runs that contain one value to what happened to the value, oldest first:
//
//   - A run that was stored twice counts once.
//   - If a session cached the value and then discarded it, the discard replaces that session's
//     allocation, and no other session's.
//   - An uncertain run is returned only if no session or node has a record of the value.
func History(runs []Run) (list []Run) {
	slices.SortStableFunc(runs, func(a, b Run) int { return cmp.Compare(a.From, b.From) })
	recorded := slices.ContainsFunc(runs, func(r Run) bool { return r.Taker != Taker{} })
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

// uncertain reports whether a run with this fate is only a range, some values of which may have had
// another fate.
func (f Fate) uncertain() bool {
	return f == Unkept || f == Skipped(SkippedByCrash) || f == Skipped(SkippedByLeader)
}

// repeats reports whether r is a second copy of an earlier run that contains the same value. Either
// copy may have been joined with an adjacent run. The runs of one session never overlap in time, but
// those of an application (PID 0) can.
func (r Run) repeats(earlier Run) bool {
	if r.Taker != earlier.Taker || r.Fate != earlier.Fate {
		return false
	}
	return r.From == earlier.From || r.Until == earlier.Until || r.Taker.PID != 0 && r.From <= earlier.Until
}

// discards returns the index in list of the allocation that r cancels, or -1. Only values that a
// session had cached were recorded as allocated before they were skipped.
func (r Run) discards(list []Run) int {
	if r.Taker.Node == "" || r.Fate != Skipped(SkippedBySession) && r.Fate != Skipped(SkippedBySetval) {
		return -1
	}
	for i, x := range slices.Backward(list) {
		if x.Fate == Given && r.Taker.mayBe(x.Taker) {
			return i
		}
	}
	return -1
}

// mayBe reports whether two takers can be the same session. A taker may lack the PID, or name only the node.
func (t Taker) mayBe(other Taker) bool {
	switch {
	case t.Node != other.Node:
		return false
	case t.PID != 0 && other.PID != 0:
		return t.PID == other.PID
	}
	return t.Holder == other.Holder || t.Holder == Holder{}
}
