package advance

import "seqd/engine/sequence"

// The margin is the number of values that an ordinary counter skips when it is resumed. It covers the IDs that were
// deleted, or that processes had cached and not stored. Like any skip, it counts increments.
const (
	defaultMargin = 1_000_000
	marginShare   = 100 // A margin is at most the number of remaining values divided by this.
)

// margin returns the margin of the counter at a position. The columns limit only the default, because an operator who
// asks for more can widen them.
func (j *ordinaryJob) margin(at sequence.State) uint64 {
	switch d := j.sequence; {
	case !d.isSuspended() || d.Cycle:
		return 0
	case j.run.Margin != nil:
		return min(*j.run.Margin, d.ValuesLeft(at)/marginShare)
	}

	return min(defaultMargin, j.valuesLeft(at)/marginShare)
}

// valuesLeft returns the number of values after a position that fit both the sequence and the columns of the queries.
func (j *ordinaryJob) valuesLeft(at sequence.State) uint64 {
	p := j.sequence.Params
	if j.sequence.values == "shuffled" { // Its position does not affect the size of its values.
		return p.ValuesLeft(at)
	}

	for _, c := range j.currentCapacities() {
		p.Min = max(p.Min, c.lowest)
		p.Max = min(p.Max, c.highest)
	}
	if isAhead(p, after(end(p)), at.LastValue) {
		return 0
	}

	return p.ValuesLeft(at)
}
