// Package feed implements seqd feed and seqd return. It assigns blocks of values from one seqd (the source) to the
// sequences of several PostgreSQL databases (the targets).
//
// A target's sequence is limited by MINVALUE and MAXVALUE to a block that was allocated for that server alone.
// Inserts therefore do not depend on seqd while the block lasts, and when the block is exhausted, nextval fails
// instead of returning duplicates.
package feed

import (
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// Block is a range of values assigned to one server. First is the value used first, so in a descending sequence it
// is greater than Last.
type Block struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

// bounds returns the MINVALUE and MAXVALUE that limit a sequence to the block.
func (b Block) bounds() (lowest, highest int64) { return min(b.First, b.Last), max(b.First, b.Last) }

// matches reports whether the MINVALUE and MAXVALUE of s are the block's bounds.
func (b Block) matches(s *pginspect.Sequence) bool {
	lowest, highest := b.bounds()
	return s.Min == lowest && s.Max == highest
}

// follows reports whether b starts immediately after the block before.
func (b Block) follows(before Block, increment int64) bool { return b.First-before.Last == increment }

// firstAfter returns the first value from b.First on, in steps of increment, that comes after last.
func (b Block) firstAfter(last, increment int64) int64 {
	if steps := (last - b.First) / increment; last == b.First || steps > 0 {
		return b.First + (steps+1)*increment
	} else if (last > b.First) == (increment > 0) {
		return b.First + increment
	}
	return b.First
}

// halfAfter reports whether at least half of the block comes after last, in the direction of s.
func (b Block) halfAfter(last int64, s *pginspect.Sequence) bool {
	return s.Later(b.First+(b.Last-b.First)/2, last)
}

// step is the action that a sequence needs next.
type step int

const (
	nothing  step = iota
	takeOver      // assign a first block, or a new one because the current one may not be exclusive
	complete      // apply a block that was allocated but never applied
	next          // allocate and apply the next block
)

// state holds the inputs for deciding the next step for one sequence of one database.
type state struct {
	sequence *pginspect.Sequence
	recorded *Block // block recorded in seqd for this server; nil if none
	applied  *Block // block in the sequence's note; nil unless the note names this server
	floor    *int64 // furthest value that any database had already used when it was taken over
	want     uint64 // desired number of values in a block
	adjoins  bool   // whether the next block would directly follow the current one
}

// step returns the action that the sequence needs. If the server may be a copy of another, or the sequence's bounds
// were altered by hand, the sequence is taken over again and gets an unused block.
func (s *state) step() step {
	up := s.sequence.Ascending()
	switch {
	case s.recorded == nil, s.applied == nil, !s.applied.matches(s.sequence):
		return takeOver
	case s.floor != nil && (up && s.recorded.First <= *s.floor || !up && s.recorded.First >= *s.floor):
		return takeOver // a database that was added later had already used values in this block
	case *s.recorded != *s.applied:
		return complete
	}
	left := s.sequence.Left(s.sequence.Limit(nil))
	if s.adjoins && left < s.want/2 || left < s.want/5 {
		return next
	}
	return nothing
}

// usageRate estimates how many values per second a sequence uses.
type usageRate struct {
	at        time.Time
	begin     int64 // first value of the block at the last measurement
	last      int64
	perSecond float64
}

// measure updates the estimate from the current position of s. The estimate rises immediately and decays slowly. A
// jump to another block is not counted as usage.
func (p *usageRate) measure(now time.Time, s *pginspect.Sequence) {
	begin := s.Min
	if !s.Ascending() {
		begin = s.Max
	}
	if !p.at.IsZero() && begin == p.begin {
		seconds := now.Sub(p.at).Seconds()
		moved := (float64(s.Last) - float64(p.last)) / float64(s.Increment)
		if seconds <= 0 {
			return
		}
		if rate := moved / seconds; moved >= 0 {
			p.perSecond = max(rate, p.perSecond+(rate-p.perSecond)*min(seconds/600, 1))
		}
	}
	p.at, p.last, p.begin = now, s.Last, begin
}

// lasts returns how long the given number of values lasts at the estimated rate, up to ten years.
func (p *usageRate) lasts(values uint64) time.Duration {
	const most = 10 * 365 * 24 * time.Hour
	if seconds := float64(values) / max(p.perSecond, 1e-9); seconds < most.Seconds() {
		return time.Duration(seconds * float64(time.Second))
	}
	return most
}
