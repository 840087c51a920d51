package allocator

import (
	"slices"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Returned is a block of values that a node had taken in advance (NextAhead). The node is about to
// stop, and will not hand them out.
type Returned struct {
	ID    engine.SequenceID
	Epoch uint64
	Block sequence.Block
}

// returnedMost is how many returned blocks a sequence keeps until the blocks behind them are
// returned, too.
const returnedMost = 64

// Return takes back values that a node has not handed out. They can be handed out again if nothing
// behind them was. The nodes of a cluster may stop in any order, so a block waits until the one
// behind it is returned. If that never happens the block is skipped.
func (s *Sequence) Return(r Returned) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.serving() != nil {
		return
	}
	// No session received these values. They count as skipped unless untake makes them available again.
	s.use.back += int64(r.Block.Count())
	s.count(-int64(r.Block.Count()))
	if r.Epoch != s.epoch.Load() || s.locker != 0 || s.setvals > 0 || s.def.Params.Cycle ||
		s.def.Order != engine.OrderNode || len(s.returned) == returnedMost {
		return
	}
	s.returned = append(s.returned, r.Block)
	for {
		i := slices.IndexFunc(s.returned, func(b sequence.Block) bool {
			return s.state.IsCalled && b.Last == s.state.LastValue && b.Increment == s.def.Params.Increment
		})
		if i < 0 {
			return
		}
		s.untake(s.returned[i])
		s.returned = slices.Delete(s.returned, i, i+1)
	}
}

// untake sets the position back to before b, the newest values, and makes b reserved again.
func (s *Sequence) untake(b sequence.Block) {
	p := s.def.Params
	before := b.First - b.Increment
	wrapped := (before < b.First) != (b.Increment > 0)
	if s.state = (sequence.State{LastValue: before, IsCalled: true}); b.First == p.Start || wrapped || !p.InBounds(before) {
		s.state = sequence.State{LastValue: b.First}
	}
	if len(s.ranges) > 0 && sequence.Follows(b, s.ranges[0]) {
		s.ranges[0].First = b.First
	} else {
		s.ranges = slices.Insert(s.ranges, 0, b)
	}
	s.left = addSaturated(s.left, b.Count())
	s.use.back -= int64(b.Count())
}
