package engine

import (
	"seqd/engine/sequence"
	"seqd/engine/sequence/timeorder"
	"seqd/protocol/sqlstate"
)

// In PostgreSQL, a role with only USAGE moves a sequence no faster than it can count. A range takes constant time, so
// these limits apply to the ranges of a role that lacks UPDATE.
const (
	// MaxUsageRange is the number of values that such a range can always have.
	MaxUsageRange = 1 << 32
	// largeRangeShare limits a larger range to this fraction of the values from START to the sequence's limit.
	largeRangeShare = 1000
	// maxRangeLead is how far ahead of the clock such a range can move a time-ordered sequence, in milliseconds.
	maxRangeLead = 60_000
)

// RangePace counts the values that limited ranges have taken in one second of the clock, from a time-ordered sequence
// that was already too far ahead.
type RangePace struct {
	second int64
	values uint64
}

// errLargeRange returns the error for a range of more than MaxUsageRange values that needs the UPDATE privilege.
func errLargeRange(count uint64) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.InsufficientPrivilege,
		"permission denied to allocate %d values of a sequence in one call", count).
		WithHint("Request at most %d values, or use a role that has the UPDATE privilege on the sequence.",
			int64(MaxUsageRange))
}

// CheckRange returns an error if a role needs the UPDATE privilege to take the next count values after the position
// "from". Only time-ordered sequences use the time, in milliseconds since 1970, and pace.
//
// Large ranges leave half of a sequence's values, so they at most halve the number of calls that exhaust it.
func (s *Sequence) CheckRange(from sequence.State, count uint64, nowMillis int64, pace *RangePace) *sqlstate.Error {
	if layout, timed := s.TimeOrder(); timed {
		return s.checkLead(layout, from, count, nowMillis, pace)
	}

	block, _, err := sequence.Reserve(s.Params, from, count)
	if err != nil || block.Count() <= MaxUsageRange { // The allocation itself reports an exhausted sequence.
		return nil
	}

	all := s.Params.StepsLeft(s.Params.Start)
	if block.Count() > all/largeRangeShare || s.Params.StepsLeft(block.Last) < all/2 {
		return errLargeRange(count).WithDetail(
			"A range of this size must not take more than a thousandth of sequence %s, or reach its second half.",
			s.Name)
	}

	return nil
}

// checkLead returns an error if a range would move a time-ordered sequence more than a minute ahead of the clock.
//
// setval or a wrong clock can put a sequence years ahead. Ranges then stay available, but together they must not move
// the sequence faster than the clock moves. checkLead adds each such range to pace.
func (s *Sequence) checkLead(
	layout timeorder.Layout, from sequence.State, count uint64, nowMillis int64, pace *RangePace,
) *sqlstate.Error {
	limit := nowMillis + maxRangeLead
	perMillisecond := (int64(1) << layout.Shift) / s.Params.Increment
	if second := nowMillis / 1000; second > pace.second {
		*pace = RangePace{second: second}
	}
	if layout.Time(from.LastValue) > limit && pace.values+count <= 1000*uint64(perMillisecond) {
		pace.values += count
		return nil
	}

	block, _, err := sequence.Reserve(s.Params, layout.CatchUp(s.Params, from, nowMillis), count)
	if err != nil || layout.Time(block.Last) <= limit { // The allocation itself reports an exhausted sequence.
		return nil
	}

	return sqlstate.Errorf(sqlstate.InsufficientPrivilege,
		"permission denied to move sequence %s more than one minute ahead of the clock", s.Name).
		WithDetail("The range has %d values, and the sequence has %d values for each millisecond.",
			count, perMillisecond).
		WithHint("Request fewer values, retry later, or use a role that has the UPDATE privilege on the sequence.")
}
