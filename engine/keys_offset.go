package engine

import (
	"math"
	"math/big"

	"seqd/engine/sequence"
)

// A key offset is stored as a number of values, but it protects the numbers that lost keys may have returned.
//
// Invariant: while a sequence has an offset, no change of START or INCREMENT lets a new key return such a number.
// Sessions change the offset, and the parameters that it counts in, only under the same lock.

// ConvertOffset returns the least offset that skips as far with the parameters "to" as the given offset does with
// "from". Unless the given offset is 0, the result is at least 1, so that the values before START remain protected. If
// the direction changes, the result keeps the distance from START.
func ConvertOffset(offset uint64, from, to sequence.Params) uint64 {
	if offset == 0 {
		return offset
	}

	distance := new(big.Int).SetUint64(offset)
	distance.Mul(distance, big.NewInt(from.Increment))
	distance.Abs(distance)

	// In the same direction, measure the distance from the new START.
	if (from.Increment > 0) == (to.Increment > 0) {
		back := new(big.Int).Sub(big.NewInt(from.Start), big.NewInt(to.Start))
		if to.Increment < 0 {
			back.Neg(back)
		}
		distance.Add(distance, back)
	}

	// Divide by the new increment, rounding up.
	step := new(big.Int).Abs(big.NewInt(to.Increment))
	distance.Add(distance, step)
	distance.Sub(distance, big.NewInt(1))
	steps := distance.Div(distance, step)

	switch {
	case steps.Sign() <= 0:
		return 1
	case !steps.IsUint64():
		return math.MaxUint64
	}

	return steps.Uint64()
}

// offsetChange summarizes what a list of changes does to the offset and the keys of one sequence.
type offsetChange struct {
	offset  uint64 // the resulting offset
	skip    uint64 // the number of values that existing keys skip
	cleared bool   // the earlier offset was removed or replaced
}

// add extends the summary by one change.
func (r *offsetChange) add(c *ChangeKeys) {
	if c.ClearOffset {
		r.offset = 0
		r.cleared = true
	}
	r.offset = max(r.offset, c.MinOffset)
	r.offset = sequence.AddSaturated(r.offset, c.Skip)
	r.skip = sequence.AddSaturated(r.skip, c.Skip)
}

// changeOffset summarizes the changes of one sequence, starting from the given offset.
func changeOffset(offset uint64, changes []ChangeKeys, seq OID) offsetChange {
	r := offsetChange{offset: offset}
	for i := range changes {
		if changes[i].Sequence == seq {
			r.add(&changes[i])
		}
	}

	return r
}

// keepsOffset reports whether the changes of a commit preserve the invariant for a sequence with the given offset. They
// do if the new parameters need no larger offset, or if the changes raise the offset far enough. Changes that remove or
// replace the offset are always accepted.
func keepsOffset(changes []ChangeKeys, old, next *Sequence, offset uint64) bool {
	needed := ConvertOffset(offset, old.Params, next.Params)
	if needed <= offset {
		return true
	}
	after := changeOffset(offset, changes, old.OID)
	return after.cleared || after.offset >= needed
}

// ConvertKeyOffset preserves the invariant when a sequence gets other parameters, by adding changes of its keys to the
// transaction. The last argument is the sequence's committed offset. The method also converts the transaction's own
// skips, because the commit applies them with the new parameters. It returns the new offset, or 0 if neither the offset
// nor the skips change.
func (t *Tx) ConvertKeyOffset(seq OID, from, to sequence.Params, committed uint64) uint64 {
	if t.keys.cascade {
		committed = 0
	}

	now := changeOffset(committed, t.KeyChanges(), seq)
	sameStart := to
	sameStart.Start = from.Start

	// The transaction's own skip never shrinks, and new keys skip at least as many values.
	skip := max(now.skip, ConvertOffset(now.skip, from, sameStart))
	offset := max(skip, ConvertOffset(now.offset, from, to))
	extraSkip := skip - now.skip
	if offset == now.offset && extraSkip == 0 {
		return 0
	}

	delete(t.openKeys, seq)
	if extraSkip > 0 {
		c := t.openChange(seq)
		c.Resume = true
		c.Skip = extraSkip
		delete(t.openKeys, seq)
	}

	c := t.openChange(seq)
	c.ClearOffset = offset < now.offset || extraSkip > 0
	c.MinOffset = offset
	delete(t.openKeys, seq) // later changes must be executed after this one

	resumed, _ := denseGet(t.keys.resumed, seq)
	resumed.skip += extraSkip
	resumed.known = true
	resumed.committed = 0
	if offset > resumed.skip {
		resumed.committed = offset - resumed.skip
	}
	densePut(&t.keys.resumed, seq, resumed)

	return offset
}
