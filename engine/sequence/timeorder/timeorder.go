// Package timeorder implements the arithmetic of time-ordered sequences (values=time). Such a sequence is an ordinary
// ascending sequence that skips values in order to keep up with a clock. The high-order bits of a value count the
// milliseconds since an epoch, as in a Snowflake ID.
//
// The functions are pure: the caller reads the clock. They give exact results over the whole int64 range.
//
// A jump is the skip with which a sequence catches up with the clock. Its unit is the stride, which is the increment
// times a power of two (see Layout.multiplier).
//
// Invariants:
//   - A jump only moves a sequence forward, by a whole number of increments. The uniqueness and order of values
//     therefore never depend on a clock.
//   - After a jump, the next value is at least the floor of the given time, and less than one stride above it.
//   - A jump is a multiple of the stride, so the low-order bits keep counting across jumps. This spreads the values
//     evenly over shards.
package timeorder

import (
	"math"
	"math/bits"

	"seqd/engine/sequence"
)

const (
	// DefaultEpoch is 2025-01-01 00:00:00 UTC, in milliseconds since 1970.
	DefaultEpoch int64 = 1735689600000
	// MinShift and MaxShift are the bounds of Layout.Shift.
	MinShift, MaxShift = 8, 32

	timeBits      = 41   // bits for the milliseconds in the default layout, which last 69 years
	maxMultiplier = 1024 // largest number of increments in a stride
)

// Layout describes how the values of a sequence encode time.
type Layout struct {
	Epoch int64 // the time that the value 0 encodes, in milliseconds since 1970
	Shift uint8 // number of low-order bits that count within one millisecond
}

// DefaultShift returns the shift with which a sequence with the given MAXVALUE lasts about 69 years. The result is at
// least MinShift. If MAXVALUE is much too small for that shift, the lifetime is short, and Check rejects the sequence.
func DefaultShift(maxValue int64) uint8 {
	width := bits.Len64(uint64(max(maxValue, 0)))
	return uint8(max(width-timeBits, MinShift))
}

// Floor returns the smallest value that encodes the given time, in milliseconds since 1970. If that value is outside
// the range of int64, Floor returns the nearest bound and false.
func (l Layout) Floor(millis int64) (int64, bool) {
	since := millis - l.Epoch
	overflow := (since < millis) != (l.Epoch > 0)
	switch {
	case millis > l.Epoch && (overflow || since > math.MaxInt64>>l.Shift):
		return math.MaxInt64, false
	case millis < l.Epoch && (overflow || since < math.MinInt64>>l.Shift):
		return math.MinInt64, false
	}

	return since << l.Shift, true
}

// Time returns the time that a value encodes, in milliseconds since 1970. It cannot overflow for a Layout that
// passes CheckParams.
func (l Layout) Time(value int64) int64 { return l.Epoch + (value >> l.Shift) }

// multiplier returns the number of increments in a stride. It is the largest power of two, up to maxMultiplier, for
// which the stride is at most a quarter of the values of one millisecond. It is at least 1.
func (l Layout) multiplier(increment int64) uint64 {
	perMillisecond := uint64(1) << l.Shift
	fit := min(perMillisecond/4/uint64(increment), maxMultiplier)
	return 1 << (bits.Len64(fit|1) - 1) // The highest bit of fit, or 1 if fit is 0.
}

// Gap returns the number of values that an ascending sequence at position s must skip before its next value encodes the
// given time or a later one, rounded up to whole strides. The result can exceed the number of values that the sequence
// has left. It is math.MaxUint64 if the time is too late for an int64 to encode, or if the rounding overflows.
func (l Layout) Gap(p sequence.Params, s sequence.State, nowMillis int64) uint64 {
	floor, inRange := l.Floor(nowMillis)
	if !inRange && floor > 0 {
		return math.MaxUint64
	}
	if s.LastValue >= floor || p.Increment <= 0 {
		return 0
	}

	distance := uint64(floor) - uint64(s.LastValue)
	steps := (distance-1)/uint64(p.Increment) + 1 // This rounds up.
	if s.IsCalled {
		steps-- // nextval itself takes one step
	}

	// Round up to a whole number of strides.
	mask := l.multiplier(p.Increment) - 1
	if steps > math.MaxUint64-mask {
		return math.MaxUint64
	}
	return (steps + mask) &^ mask
}

// CatchUp returns the position from which the next value encodes the given time or a later one. It returns s if the
// sequence is not behind that time, or has CYCLE. If the jump passes MAXVALUE, the sequence is exhausted at the
// returned position.
func (l Layout) CatchUp(p sequence.Params, s sequence.State, nowMillis int64) sequence.State {
	gap := l.Gap(p, s, nowMillis)
	if gap == 0 || p.Cycle {
		return s
	}

	if gap == math.MaxUint64 {
		s.IsCalled = true // the sequence can have one more value than Gap can count
	}
	return sequence.Skip(p, s, gap)
}

// Ends returns the first time at which no value up to MAXVALUE encodes the time, in milliseconds since 1970.
func (l Layout) Ends(p sequence.Params) int64 { return l.Time(p.Max) + 1 }
