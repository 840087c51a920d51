package feed

import (
	"fmt"
	"math"

	"seqd/cmd/seqd/tools/pginspect"
)

// direction converts between the values of a sequence and forward coordinates, in which every sequence ascends. All
// decisions use forward coordinates, so that descending sequences need no separate code.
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

// nowhere is the forward coordinate before all values.
const nowhere = math.MinInt64

// span is an inclusive range of forward coordinates. It is empty if last is less than first.
type span struct{ first, last int64 }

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

// position returns the forward coordinate after which all future values of s lie.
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

// distance returns the number of integers after from, up to and including to.
func distance(from, to int64) uint64 {
	if to <= from {
		return 0
	}
	return uint64(to) - uint64(from)
}

// widthOf returns the number of integers that a block needs in order to give s the given number of values. It
// includes one extra increment for a sequence that counts in larger steps; see firstValue.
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

// firstValue returns the value at which s restarts in the block b, in forward coordinates. It reports false if no
// value fits.
//
// The value stays on the sequence's grid: it differs from the current value by a multiple of the increment. It is
// also a full increment into the block. An ORM that treats the value v as the range v-increment+1 to v, as
// Hibernate does, then stays within the block.
func firstValue(s *pginspect.Sequence, b span) (int64, bool) {
	step, current := stride(s), directionOf(s).convert(s.Last)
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
