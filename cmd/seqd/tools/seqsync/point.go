package seqsync

import (
	"math"
	"math/bits"

	"seqd/cmd/seqd/tools/pginspect"
)

// point represents a sequence value independently of the sequence's direction. A later value is always a greater
// point, even in a descending sequence. Two points are as far apart as their values.
type point uint64

// end is the greatest point, and also the result of an addition that overflows. No sequence is moved to it.
const end point = math.MaxUint64

// pointOf returns the point of a value in the direction of s.
func pointOf(s *pginspect.Sequence, value int64) point {
	if !s.Ascending() {
		value = ^value
	}
	return point(value) ^ 1<<63
}

// value is the inverse of pointOf.
func (p point) value(s *pginspect.Sequence) int64 {
	if s.Ascending() {
		return int64(p ^ 1<<63)
	}
	return ^int64(p ^ 1<<63)
}

// plus returns the point that is the given distance after p. On overflow, it returns end.
func (p point) plus(distance uint64) point { return p + min(point(distance), end-p) }

// minus returns the point that is the given distance before p. On underflow, it returns 0.
func (p point) minus(distance uint64) point { return p - min(point(distance), p) }

// step returns the absolute value of the INCREMENT of s.
func step(s *pginspect.Sequence) uint64 {
	if s.Ascending() {
		return uint64(s.Increment)
	}
	return -uint64(s.Increment)
}

// steps returns the distance that n calls of nextval cover, or the largest distance if that overflows.
func steps(s *pginspect.Sequence, n uint64) uint64 {
	if overflow, distance := bits.Mul64(step(s), n); overflow == 0 {
		return distance
	}
	return math.MaxUint64
}

// next returns the point that s would return next if it had no bounds.
func next(s *pginspect.Sequence) point {
	if s.Called {
		return pointOf(s, s.Last).plus(step(s))
	}
	return pointOf(s, s.Last)
}

// align returns the first point at or after goal that repeated calls of nextval on s would return, starting at "from".
func align(s *pginspect.Sequence, from, goal point) point {
	if goal <= from {
		return from
	}
	return from.plus(steps(s, uint64(goal-from-1)/step(s)+1))
}
