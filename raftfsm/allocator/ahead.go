package allocator

import (
	"context"

	"seqd/engine"
	"seqd/engine/sequence"
)

// aheadDivisor limits a node cache refill to 1/8 of the values that remain before the sequence's limit, so that the
// last values are not stranded on an idle node.
const aheadDivisor = 8

// NextAhead allocates up to want values for a node cache. It allocates nothing, and returns a Fetch whose Increment
// is 0, if the sequence does not have order=node, if it is close to its limit, or if pre-logging is disabled. It
// waits for a reservation if necessary, but returns ErrBlocked instead of waiting for a lock.
//
// The values count as a single fetch, so last_value and log_cnt change as they would with a CACHE of that size.
func (s *Sequence) NextAhead(ctx context.Context, want uint64) (f Fetch) {
	s.mu.Lock()
	if err := s.serving(); err != nil {
		s.mu.Unlock()
		return Fetch{Err: err}
	}
	if s.locker != 0 || s.lockWanted() {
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
	return min(want, s.a.prelog, max(left/reserveDivisor, min(sequence.LogVals, left/aheadDivisor)))
}
