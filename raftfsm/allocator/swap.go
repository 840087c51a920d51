package allocator

import (
	"context"

	"seqd/engine"
)

// A setval that follows a read of its sequence takes effect only if the position is still the one that was read. The
// leader compares the two in one of two ways:
//
//   - In memory, if the setval is equivalent to an allocation. That is a Swap.
//   - In the Raft log, with the exact position of a frozen sequence. See Allocator.Execute and engine.Comparison.
//
// Invariant: a Swap only allocates. It takes reserved values under the same conditions as nextval, so a second delivery
// or a crash can skip values, but never repeat one.

// swapRequest is the part of a waiter that belongs to a Swap.
type swapRequest struct {
	engine.Swap
	result engine.SwapResult
}

// Swap executes a request for a session. Like nextval, it waits for reservations, and for the locks and turns of other
// sessions. It ends the session's own turn, unless a commit must follow.
func (s *Sequence) Swap(ctx context.Context, owner uint64, q engine.Swap) (engine.SwapResult, error) {
	s.mu.Lock()
	err := s.serving()
	_, size := s.planSwap(q)
	s.mu.Unlock()

	if err == nil {
		err = s.awaitArchiveFor(ctx, size)
	}
	if err != nil {
		return engine.SwapResult{}, err
	}

	r := &swapRequest{Swap: q}
	w := &waiter{want: wantNext, owner: owner, swap: r}

	s.mu.Lock()
	err = s.join(ctx, w)
	if err == nil {
		if outcome, _ := s.planSwap(q); outcome != engine.SwapInLog && s.hasTurn(owner) {
			s.endTurn() // The request is first in the queue, so it needs the turn no longer.
		}
		s.serveQueue()
	}
	s.mu.Unlock()

	if err == nil {
		err = s.wait(ctx, w)
	}
	return r.result, err
}

// planSwap returns what a request would do now, and how many values it would allocate. s.mu must be held.
func (s *Sequence) planSwap(q engine.Swap) (engine.SwapOutcome, uint64) {
	outcome, n := q.Plan(s.def, s.state)

	// The reservations of a time-ordered sequence start at the clock, and stop if the clock has passed the limit.
	if outcome == engine.Swapped && s.def.Values() == engine.TimeValues && n > s.left {
		return engine.SwapInLog, 0
	}
	return outcome, n
}

// serveSwap is the part of serve for a Swap. It compares the position again each time that the request has waited.
func (s *Sequence) serveSwap(w *waiter) (finished bool) {
	r := &w.swap.result
	r.At = s.position().State
	r.Epoch = s.epoch.Load()
	r.Outcome, w.size = s.planSwap(w.swap.Swap)

	if w.size > 0 {
		var ok bool
		var err error
		if r.Outcome == engine.Swapped {
			r.Block, ok, err = s.take(w.size)
		} else {
			r.Block, ok, err = s.takeFirst(w.size, w.planned)
		}

		if err != nil {
			w.finish(err)
		}
		if !ok {
			return w.finished
		}

		s.checkIssued(r.Block)
		s.use.lastOwner = w.owner
	}

	if r.Outcome == engine.Swapped {
		s.state = w.swap.To // It has the same next value, but can differ in is_called and log_cnt.
		s.count(0)
	}

	w.finish(nil)
	return true
}

// withExact returns a copy of a SetVal with a comparison, to which it has added the exact position. The arguments
// include the sequence's handle if it has one, which must be frozen. withExact returns ErrBlocked if another session
// holds the sequence's lock, and relies on the position.
func (a *Allocator) withExact(owner uint64, c *engine.SetVal, frozen []*Sequence) (*engine.SetVal, error) {
	for _, s := range frozen {
		if !s.Free(owner) {
			return nil, ErrBlocked
		}

		s.mu.Lock()
		if s.hasTurn(owner) {
			s.endTurn() // The freeze takes its place.
		}
		s.mu.Unlock()
	}

	set, compare := *c, *c.Compare
	compare.Exact = a.exact(frozen)
	set.Compare = &compare
	return &set, nil
}
