package allocator

import (
	"context"

	"seqd/engine"
	"seqd/engine/sequence"
)

// aheadDivisor limits how many values a node may take for its cache at once. The limit is 1/8 of the values that
// the sequence has left. Otherwise an idle node could hold the last values while other nodes report the sequence as
// exhausted.
const aheadDivisor = 8

// NextAhead allocates a block of at most "want" values for a node to cache. If necessary, NextAhead waits for
// values to be reserved in the Raft log. It never waits for a lock, and returns ErrBlocked instead.
//
// The block is empty (Increment is 0) in these cases:
//   - The sequence does not have order=node.
//   - The sequence is close to its limit.
//   - Pre-logging is disabled.
//
// The columns last_value and log_cnt change as they would for one nextval call with CACHE set to the size of the
// block.
func (s *Sequence) NextAhead(ctx context.Context, want uint64) (f Fetch) {
	defer s.a.assertIntact()

	s.mu.Lock()
	if err := s.serving(); err != nil {
		s.mu.Unlock()
		return Fetch{Err: err}
	}
	if s.blocked() {
		s.mu.Unlock()
		return Fetch{Err: ErrBlocked}
	}

	size := s.maxAhead(want)
	if size == 0 {
		s.mu.Unlock()
		return Fetch{}
	}

	out := []Fetch{{}}
	s.runBatch(ctx, &waiter{want: wantNext, seq: s, batch: out, size: size})
	return out[0]
}

// maxAhead returns how many of the wanted values a node may currently take for its cache.
func (s *Sequence) maxAhead(want uint64) uint64 {
	if s.def.Order != engine.OrderNode {
		return 0
	}
	left := s.def.Params.StepsLeft(s.state.LastValue)
	return min(want, s.cacheLimit(), max(left/reserveDivisor, min(sequence.LogVals, left/aheadDivisor)))
}
