package allocator

import (
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// This file takes values from a sequence's reserved ranges. Nothing in it waits or reserves.

const (
	// defaultSize is the size of a fetch that takes as many values as the sequence's CACHE setting.
	defaultSize = 0
	// notPlanned is the planned time of a request for which no reservation has been made; see Sequence.catchUp.
	notPlanned = 0
)

// takeBlock allocates CACHE values at a time until it has at least n values, and returns them as one block. It
// stops early if the next CACHE values are not all reserved, or do not directly follow the previous values. The results
// ok and err refer only to the first CACHE values (see takeFirst).
func (s *Sequence) takeBlock(n uint64) (run sequence.Block, ok bool, err error) {
	run, ok, err = s.takeFirst(defaultSize, notPlanned)
	if !ok || err != nil || n <= 1 {
		return run, ok, err
	}

	size := uint64(s.def.Params.Cache)
	fetches := (n - 1) / size // Number of additional groups of CACHE values that are needed to reach n.
	for fetches > 0 && s.continuesAfter(run.Last) {
		if taken := s.repeat(fetches); taken > 0 {
			run.Last = s.state.LastValue
			fetches -= taken
			continue
		}

		if _, more, err := s.take(defaultSize); !more || err != nil {
			break // Nothing was allocated. Any error is left for the next request.
		}
		run.Last = s.state.LastValue
		fetches--
	}

	return run, true, nil
}

// takeFirst is like take, for the first fetch of a request. A time-ordered sequence skips forward to the clock only
// before that fetch, so the values of a request are contiguous. For such a sequence, ok can also be false because the
// time is unknown. See catchUp for the parameter "planned".
func (s *Sequence) takeFirst(size uint64, planned int64) (block sequence.Block, ok bool, err error) {
	if s.def.Options != nil {
		ok, err = s.catchUp(size, planned)
		if !ok {
			return block, false, err
		}
	}

	return s.take(size)
}

// take allocates the values for one nextval call. It uses only values that are reserved in the Raft log, which
// guarantees uniqueness after a crash. If too few values are reserved, take allocates nothing and ok is false. If the
// sequence is exhausted, take also returns an error. A nonzero size overrides the sequence's CACHE setting.
//
// The caller must hold s.mu, and must have confirmed that this node is still the leader (see lease.go).
func (s *Sequence) take(size uint64) (block sequence.Block, ok bool, err error) {
	checkpoint := s.a.checkpoints.Load()
	afterCheckpoint := s.checkpoint != checkpoint
	fetch, err := s.next(size, s.state, afterCheckpoint)
	if err != nil {
		return block, false, engine.LimitReached(s.def, err)
	}
	if len(s.ranges) == 0 {
		return block, false, nil
	}

	first := &s.ranges[0]
	if first.First != fetch.Block.First {
		return block, false, sqlstate.Errorf(sqlstate.InternalError,
			"inconsistent state of sequence \"%s\": its next value (%d) differs from "+
				"the first value that is reserved for it (%d)",
			s.def.Name, fetch.Block.First, first.First)
	}

	switch {
	case fetch.Block.Last == first.Last: // The fetch uses up the range.
		s.ranges = s.ranges[:copy(s.ranges, s.ranges[1:])]
	case (fetch.Block.Last < first.Last) == (first.Increment > 0): // The fetch ends inside the range.
		first.First = fetch.Block.Last + first.Increment
	default: // The fetch ends after the range.
		return block, false, nil
	}

	n := uint64(1)
	if fetch.Block.First != fetch.Block.Last {
		n = fetch.Block.Count()
	}

	s.left -= n
	s.pace.Use(n)
	s.count(int64(n))

	if !s.activity.steady() {
		s.activity.note(s.a.now())
	}

	s.state = fetch.State
	if fetch.Covered > 0 {
		s.checkpoint = checkpoint
	}

	return fetch.Block, true, nil
}

// next computes the result of one nextval call from the given position, without changing the sequence. A nonzero
// size overrides the sequence's CACHE setting. If "force" is true, log_cnt is reset, as after a checkpoint.
//
// For an unlogged sequence, log_cnt is reset on every call, as in PostgreSQL (see case L7 in
// cmd/e2e/testdata/scenarios/relations.txt).
func (s *Sequence) next(size uint64, at sequence.State, force bool) (sequence.Fetch, error) {
	p := s.def.Params
	if size > 0 {
		p.Cache = int64(size)
	}
	return sequence.Next(p, at, s.a.logVals, force || s.def.Persistence == engine.Unlogged)
}

// continuesAfter reports whether a block that ends at the given value can be extended. Two conditions must hold.
// The reserved values must start directly after that value, and the sequence must have at least CACHE values left.
func (s *Sequence) continuesAfter(last int64) bool {
	p := s.def.Params
	return len(s.ranges) > 0 && p.StepsLeft(last) >= uint64(p.Cache) && s.ranges[0].First == last+p.Increment
}

// repeat allocates up to n groups of CACHE values in one step, and returns the number of groups. The effect is the
// same as calling Sequence.take once for each group. If repeat returns 0, the caller must fall back to take. s.ranges
// must not be empty.
func (s *Sequence) repeat(n uint64) uint64 {
	if s.def.Persistence == engine.Unlogged || s.checkpoint != s.a.checkpoints.Load() {
		return 0 // The next allocation must reset log_cnt, and only Sequence.take implements that.
	}

	p := s.def.Params
	first := &s.ranges[0]
	reservedFetches := first.Count() / uint64(p.Cache)
	block, state, fetches := sequence.Repeat(p, s.state, s.a.logVals, min(n, reservedFetches))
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
