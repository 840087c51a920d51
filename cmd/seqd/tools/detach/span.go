package detach

import (
	"math"

	"seqd/cmd/seqd/tools/pginspect"
	"seqd/cmd/seqd/tools/pgsql"
)

// direction says whether a sequence ascends or descends, and converts its values to forward coordinates. A forward
// coordinate is the value itself in an ascending sequence, and its bitwise complement in a descending one. Forward
// coordinates therefore always increase, so descending sequences need no separate code.
type direction bool

const descending direction = false

func directionOf(s *pginspect.Sequence) direction { return direction(s.Ascending()) }

// convert maps a value to its forward coordinate, and a forward coordinate back to its value. The bitwise complement
// reverses the order of all integers, and unlike negation it cannot overflow.
func (d direction) convert(v int64) int64 {
	if d == descending {
		return ^v
	}
	return v
}

// endOption returns the option of ALTER SEQUENCE that sets the bound at which a sequence is exhausted.
func (d direction) endOption() pgsql.Text {
	if d == descending {
		return "MINVALUE"
	}
	return "MAXVALUE"
}

// nowhere is less than every other forward coordinate. It stands for "no value".
const nowhere = math.MinInt64

// span is an inclusive range of sequence values, in forward coordinates (see direction).
type span struct{ first, last int64 }

func (d direction) span(b pginspect.Block) span { return span{d.convert(b.First), d.convert(b.Last)} }

func (d direction) block(s span) pginspect.Block {
	return pginspect.Block{First: d.convert(s.first), Last: d.convert(s.last)}
}

// bounds returns the range between the MINVALUE and MAXVALUE of s.
func bounds(s *pginspect.Sequence) span {
	if s.Ascending() {
		return span{s.Min, s.Max}
	}
	return span{^s.Max, ^s.Min}
}

// position returns how far s has advanced, as a forward coordinate. All future values of s are greater than the
// result.
func position(s *pginspect.Sequence) int64 {
	at := directionOf(s).convert(s.Last)
	if !s.Called && at != nowhere {
		at--
	}
	return at
}

// stride returns the absolute value of the INCREMENT of s.
func stride(s *pginspect.Sequence) uint64 {
	if s.Ascending() {
		return uint64(s.Increment)
	}
	return -uint64(s.Increment)
}

// distance returns to - from without overflow, or 0 if the difference is negative.
func distance(from, to int64) uint64 {
	if to <= from {
		return 0
	}
	return uint64(to) - uint64(from)
}
