package feed

import (
	"fmt"
	"math"

	"seqd/cmd/seqd/tools/pginspect"
)

// direction says whether a sequence ascends or descends, and converts its values to forward coordinates. A forward
// coordinate is the value itself in an ascending sequence, and its bitwise complement in a descending one. Forward
// coordinates therefore always increase, so descending sequences need no separate code.
type direction bool

const (
	ascending  direction = true
	descending direction = false
)

func directionOf(s *pginspect.Sequence) direction { return direction(s.Ascending()) }

// convert maps a value to its forward coordinate, and a forward coordinate back to its value. The bitwise complement
// reverses the order of all integers, and unlike negation it cannot overflow.
func (d direction) convert(v int64) int64 {
	if d == descending {
		return ^v
	}
	return v
}

// unit returns the increment of a sequence that counts in this direction in steps of one.
func (d direction) unit() int64 {
	if d == descending {
		return -1
	}
	return 1
}

// nowhere is less than every other forward coordinate. It stands for "no value".
const nowhere = math.MinInt64

// span is an inclusive range of sequence values, in forward coordinates (see direction). It is empty if its field
// last is less than its field first.
type span struct{ first, last int64 }

// noBlock is an empty span.
var noBlock = span{nowhere + 1, nowhere}

func (d direction) span(b pginspect.Block) span { return span{d.convert(b.First), d.convert(b.Last)} }

func (d direction) block(s span) pginspect.Block {
	return pginspect.Block{First: d.convert(s.first), Last: d.convert(s.last)}
}

// format returns the span as values for a message, such as "1 to 500".
func (d direction) format(s span) string {
	return fmt.Sprintf("%d to %d", d.convert(s.first), d.convert(s.last))
}

func (s span) empty() bool { return s.last < s.first }

func (s span) intersect(t span) span { return span{max(s.first, t.first), min(s.last, t.last)} }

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

// widthOf returns how many consecutive integers s needs in order to return the given number of values. If the
// increment is larger than 1, the result includes one extra increment, which firstValue may skip.
func widthOf(s *pginspect.Sequence, values uint64) uint64 {
	step := stride(s)
	if step == 1 {
		return values
	}
	if values+1 > math.MaxInt64/step {
		return math.MaxInt64
	}

	return (values + 1) * step
}

// firstValue returns the value at which s restarts in the block of values b, as a forward coordinate. It reports
// false if no value fits.
//
// The result differs from the current value of s by a multiple of the increment. It is also at least increment-1
// past the start of b. This matters for Hibernate, which turns each value v into the IDs v-increment+1 to v. All
// those IDs must be within b.
func firstValue(s *pginspect.Sequence, b span) (int64, bool) {
	step := stride(s)
	current := directionOf(s).convert(s.Last)
	offset := step - 1
	if offset > distance(b.first, b.last) {
		return 0, false
	}

	earliest := b.first + int64(offset)
	if earliest < current {
		return 0, false
	}

	if rest := distance(current, earliest) % step; rest != 0 {
		if step-rest > distance(earliest, b.last) {
			return 0, false
		}
		earliest += int64(step - rest)
	}

	return earliest, true
}
