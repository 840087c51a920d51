package sequence

import "math"

// The functions in this file use a Block as a summary of any set of values. The zero Block is the empty set.

// Cover returns the smallest ascending block that contains the values of two blocks.
func Cover(a, b Block) Block {
	switch {
	case a.Increment == 0 && b.Increment == 0:
		return Block{}
	case a.Increment == 0:
		a = b
	case b.Increment == 0:
		b = a
	}

	step := gcd(gcd(a.step(), b.step()), Distance(a.First, b.First))
	if step == 0 || step > math.MaxInt64 {
		step = 1
	}

	return Block{
		First:     min(a.First, a.Last, b.First, b.Last),
		Last:      max(a.First, a.Last, b.First, b.Last),
		Increment: int64(step),
	}
}

// MayShare reports whether two blocks can have a value in common. The answer is exact if one of them has a single
// value. Otherwise it can be true although their common values would lie outside of them.
func MayShare(a, b Block) bool {
	if a.Increment == 0 || b.Increment == 0 {
		return false
	}
	if max(a.First, a.Last) < min(b.First, b.Last) || max(b.First, b.Last) < min(a.First, a.Last) {
		return false
	}

	step := gcd(a.step(), b.step())
	return step == 0 || Distance(a.First, b.First)%step == 0
}

// Remaining returns the values that a sequence has after a position, up to its limit. If a sequence with CYCLE is at
// its limit, they are those of its next lap.
func Remaining(p Params, s State) Block {
	b, _, err := Reserve(p, s, math.MaxUint64)
	if err != nil {
		return Block{}
	}
	return b
}

// step returns the distance between the values of a block, or 0 if it has only one.
func (b Block) step() uint64 {
	if b.First == b.Last {
		return 0
	}
	return magnitude(b.Increment)
}

// gcd returns the greatest common divisor. Every number divides 0.
func gcd(a, b uint64) uint64 {
	if a == 1 || b == 1 { // The usual case needs no division.
		return 1
	}
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
