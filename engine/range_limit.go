package engine

import (
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// In PostgreSQL, a role with only USAGE moves a sequence no faster than it can count. A range takes constant time, so
// these limits apply to the ranges of a role that lacks UPDATE.
const (
	// MaxUsageRange is the maximum number of values in such a range.
	MaxUsageRange = 1 << 32
	// maxRangeLead is how far ahead of the clock such a range can move a time-ordered sequence, in milliseconds.
	maxRangeLead = 60_000
)

// NearClock is a flag in the size of a range request. It makes the leader apply Sequence.CheckLead. Sizes are positive
// int64 values, so the bit is free. A node must not forward it before the cluster has reached SuspensionFormat.
const NearClock uint64 = 1 << 63

// RangePace counts the values that limited ranges have taken in one second of the clock, from a time-ordered sequence
// that was already too far ahead.
type RangePace struct {
	second int64
	values uint64
}

// CheckLead returns an error if the next count values after the position "from" would move a time-ordered sequence more
// than a minute ahead of the given time, in milliseconds since 1970. It returns nil for any other kind of sequence.
//
// setval or a wrong clock can put a sequence years ahead. Ranges then stay available, but together they must not move
// the sequence faster than the clock moves. CheckLead adds each such range to pace.
func (s *Sequence) CheckLead(from sequence.State, count uint64, nowMillis int64, pace *RangePace) *sqlstate.Error {
	layout, timed := s.TimeOrder()
	if !timed {
		return nil
	}
	limit, perMillisecond := nowMillis+maxRangeLead, (int64(1)<<layout.Shift)/s.Params.Increment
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
	return sqlstate.Errorf(sqlstate.InsufficientPrivilege, "permission denied to move sequence %s more than one minute ahead of the clock", s.Name).
		WithDetail("The range has %d values, and the sequence has %d values for each millisecond.", count, perMillisecond).
		WithHint("Request fewer values, retry later, or use a role that has the UPDATE privilege on the sequence.")
}
