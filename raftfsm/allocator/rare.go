package allocator

import (
	"seqd/engine"
	"seqd/engine/sequence"
)

// rare is the part of a Sequence that most sequences never need. It is guarded by Sequence.mu.
type rare struct {
	use rareUse
	// rangePace counts the limited ranges of a time-ordered sequence; see admitRange.
	rangePace engine.RangePace
	// Unused values that nodes gave back from their caches, and that cannot be reused yet; see Sequence.Return.
	returned []sequence.Block
}

// keepRare returns s.rare, which it creates if necessary. s.mu must be held.
func (s *Sequence) keepRare() *rare {
	if s.rare == nil {
		s.rare = new(rare)
	}
	return s.rare
}

// rangePace returns the count of limited ranges. s.mu must be held.
func (s *Sequence) rangePace() engine.RangePace {
	if s.rare == nil {
		return engine.RangePace{}
	}
	return s.rare.rangePace
}

// shrink frees the memory that the sequence does not need at the moment. Its statistics must just have been reset. s.mu
// must be held.
func (s *Sequence) shrink() {
	if r := s.rare; r != nil && len(r.returned) == 0 && r.rangePace == (engine.RangePace{}) {
		s.rare = nil
	}
	if len(s.queue) == 0 {
		s.queue = nil
	}
	if s.margin != nil && !s.hasUncovered() {
		s.margin.blocks = nil
	}
}
