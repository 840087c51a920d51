// Package feed gives the sequences of several databases their values from one source, block by
// block. A database's own sequence is bounded by the block that was taken for this server alone, so
// its inserts need nobody while the block lasts, and a block that ends refuses values instead of
// repeating some.
package feed

import (
	"time"

	"seqd/cmd/seqd/tools/pginspect"
)

// Block is a run of values that one server may give. First is given first, also by a sequence that
// counts down.
type Block struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

// bounds are the block as MINVALUE and MAXVALUE.
func (b Block) bounds() (lowest, highest int64) { return min(b.First, b.Last), max(b.First, b.Last) }

// isOf tells whether a sequence is bounded by the block.
func (b Block) isOf(s *pginspect.Sequence) bool {
	lowest, highest := b.bounds()
	return s.Min == lowest && s.Max == highest
}

// follows tells whether a block goes on where another ends.
func (b Block) follows(before Block, increment int64) bool { return b.First-before.Last == increment }

// behind returns the block's first value that is not reached at last.
func (b Block) behind(last, increment int64) int64 {
	if steps := (last - b.First) / increment; last == b.First || steps > 0 {
		return b.First + (steps+1)*increment
	} else if (last > b.First) == (increment > 0) {
		return b.First + increment
	}
	return b.First
}

// has tells whether at least half of the block lies behind a value of a sequence.
func (b Block) has(last int64, s *pginspect.Sequence) bool {
	return s.Later(b.First+(b.Last-b.First)/2, last)
}

// step is what a sequence needs now.
type step int

const (
	nothing  step = iota
	takeOver      // its first block, or one of its own for a copy
	complete      // the block that was taken for it, and has not reached it
	next          // the block after this one
)

// state is what is known of a sequence of one database.
type state struct {
	sequence *pginspect.Sequence
	recorded *Block // what the source has noted for this server
	applied  *Block // what the database has noted, if it was for this server
	floor    *int64 // the farthest value that a database had when it was taken over
	want     uint64 // how many values a block is to have now
	adjoins  bool   // the next block would go on where this one ends
}

// step decides. A server that can't be told from another one, or whose sequence was changed by
// somebody, gets a block that nobody else has had.
func (s *state) step() step {
	up := s.sequence.Ascending()
	switch {
	case s.recorded == nil, s.applied == nil, !s.applied.isOf(s.sequence):
		return takeOver
	case s.floor != nil && (up && s.recorded.First <= *s.floor || !up && s.recorded.First >= *s.floor):
		return takeOver // another database has brought values that lie in the block
	case *s.recorded != *s.applied:
		return complete
	}
	left := s.sequence.Left(s.sequence.Limit(nil))
	if s.adjoins && left < s.want/2 || left < s.want/5 {
		return next
	}
	return nothing
}

// pace measures how quickly a sequence is used.
type pace struct {
	at        time.Time
	begin     int64 // of the block
	last      int64
	perSecond float64
}

// measure notes a position. A time that is busier counts at once, a quieter one little by little. The
// way to another block is no use.
func (p *pace) measure(now time.Time, s *pginspect.Sequence) {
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

// lasts is how long so many values last.
func (p *pace) lasts(values uint64) time.Duration {
	const most = 10 * 365 * 24 * time.Hour
	if seconds := float64(values) / max(p.perSecond, 1e-9); seconds < most.Seconds() {
		return time.Duration(seconds * float64(time.Second))
	}
	return most
}
