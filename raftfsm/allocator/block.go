package allocator

import (
	"seqd/engine"
	"seqd/engine/sequence"
)

// takeBlock allocates CACHE values at a time until it has at least n values, and returns them as one block. It
// stops early if the next CACHE values are not all reserved, or do not directly follow the previous values.
func (s *Sequence) takeBlock(n uint64) (run sequence.Block, ok bool, err error) {
	run, ok, err = s.takeFirst(0, 0)
	if !ok || err != nil || n <= 1 {
		return run, ok, err
	}
	size := uint64(s.def.Params.Cache)
	fetches := (n - 1) / size // Number of additional groups of CACHE values that are needed to reach n.
	for fetches > 0 && s.continuesAfter(run.Last) {
		if taken := s.repeat(fetches); taken > 0 {
			run.Last, fetches = s.state.LastValue, fetches-taken
			continue
		}
		if _, more, err := s.take(0); !more || err != nil {
			break // Nothing was allocated. Any error is left for the next request.
		}
		run.Last, fetches = s.state.LastValue, fetches-1
	}
	return run, true, nil
}

// continuesAfter reports whether a block that ends at the given value can be extended. Two conditions must hold.
// The reserved values must start directly after that value, and the sequence must have at least CACHE values left.
func (s *Sequence) continuesAfter(last int64) bool {
	p := s.def.Params
	return len(s.ranges) > 0 && p.StepsLeft(last) >= uint64(p.Cache) && s.ranges[0].First == last+p.Increment
}

// repeat allocates up to n groups of CACHE values in one step, and returns the number of groups. The effect is the
// same as calling Sequence.take once for each group.
func (s *Sequence) repeat(n uint64) uint64 {
	if s.def.Persistence == engine.Unlogged || s.checkpoint != s.a.checkpoints.Load() {
		return 0 // The next allocation must reset log_cnt, and only Sequence.take implements that.
	}
	p, first := s.def.Params, &s.ranges[0]
	reserved := first.Count()
	block, state, fetches := sequence.Repeat(p, s.state, s.a.logVals, min(n, reserved/uint64(p.Cache)))
	if fetches == 0 {
		return 0
	}
	if block.Last == first.Last {
		s.ranges = s.ranges[:copy(s.ranges, s.ranges[1:])]
	} else {
		first.First = block.Last + p.Increment
	}
	count := fetches * uint64(p.Cache)
	s.left -= count
	s.pace.Use(count)
	s.count(int64(count))
	s.state = state
	return fetches
}

// maxQueuedSize is the largest number of values that one queued request reserves for the calls of a pipeline.
const maxQueuedSize = 1024

// queuedSize returns the size of the queued request for n nextval calls; 0 means one fetch of CACHE values. Normally
// one fetch is enough, because its reservation also covers the next calls. Without pre-logging, each call would need a
// log entry of its own, so the request covers all of them. log_cnt is then always 0, so the result is the same.
func (s *Sequence) queuedSize(n uint64) uint64 {
	if _, timed := s.def.TimeOrder(); n < 2 || s.a.prelog > 0 || s.def.Params.Cache > 1 || timed {
		return 0
	}
	return min(n, maxQueuedSize)
}
