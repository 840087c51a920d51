package simcluster

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// statement reads a sequence in a turn, and then calls setval with a position that it has computed from the result.
type statement struct {
	read     engine.TurnAction
	values   uint64 // Number of values by which the position moves forward.
	uncalled bool   // The new position has is_called = false.
	peek     bool   // The statement gives back the values that it has read, instead of moving forward.
	forward  bool   // The statement raises the position with engine.Comparison.Forward, and claims no values.
	limit    uint64 // See engine.Swap.
	spare    uint64 // See engine.Swap.

	// before is called before each request. The function that it returns is called after the request.
	before func(request) (after func())
}

// request is one of the requests of a statement.
type request string

const (
	readRequest   request = "read"
	swapRequest   request = "swap"
	commitRequest request = "commit"
)

// randomStatement returns a block, a peek or a raise. A few take so long that their turn lapses.
func (s *session) randomStatement() statement {
	x := statement{
		read:     engine.TurnNext,
		values:   s.rng.Uint64N(1 << s.rng.IntN(10)),
		uncalled: s.rng.IntN(3) == 0,
		before: func(r request) func() {
			if r != readRequest && s.rng.IntN(20) == 0 {
				time.Sleep(time.Duration(s.rng.IntN(300)) * time.Millisecond)
			}
			return func() {}
		},
	}

	switch n := s.rng.IntN(10); {
	case n < 6:
		x.limit = engine.MaxSwap
		x.spare = (x.values + 1) * s.rng.Uint64N(2)
	case n < 8:
		x.peek = true
	default:
		x.read = engine.TurnRead
		x.forward = n == 9
	}

	if x.read == engine.TurnNext && s.rng.IntN(4) == 0 {
		x.read = engine.TurnContinue // Without a turn, conflicts are frequent.
	}

	return x
}

// run executes a statement with the same requests as server/session/values.
func (s *session) run(ctx context.Context, q *seq, x statement) {
	h := s.handle(ctx, q)
	if h == nil {
		return
	}

	after := x.before(readRequest)
	seen := s.c.begin(s, next, q)
	turn, err := h.Turn(ctx, s.owner, x.read)
	seen.received(turn.Block, turn.At.State, turn.At.Epoch)
	s.c.end(s, seen, err)
	after()

	if err != nil {
		return
	}
	if turn.Turn != 0 {
		defer h.EndTurn(s.owner, turn.Turn)
	}

	swap, claimed := x.plan(seen)
	if !x.forward {
		after = x.before(swapRequest)
		o := s.c.begin(s, next, q)
		r, err := h.Swap(ctx, s.owner, swap)
		o.swapped = err == nil && r.Outcome == engine.Swapped
		if o.swapped {
			r.Block = claimed // The client uses the values that it has computed, whatever the leader has allocated.
		}
		o.received(r.Block, r.At, r.Epoch)
		s.c.end(s, o, err)
		after()

		if err != nil || r.Outcome != engine.SwapInLog {
			return
		}
	}

	defer x.before(commitRequest)()
	o := s.c.begin(s, compare, q)
	o.state = swap.To
	o.block = claimed
	o.comparison = engine.Comparison{From: swap.From, Forward: x.forward}
	o.comparison.From.LogCount = o.call // The comparison ignores it, so it can identify the command; see comparisonKey.
	o.epoch, err = h.CompareAndSet(ctx, s.owner, o.state, o.comparison)
	s.finish(ctx, o, err)
	seen.givenBack = x.peek && o.outcome != refused
}

// plan returns the swap that follows a read, and the values that the client uses if it takes effect.
func (x statement) plan(seen *operation) (swap engine.Swap, claimed sequence.Block) {
	p := seen.seq.params
	swap = engine.Swap{From: seen.state, Limit: x.limit, Spare: x.spare}
	if seen.kind == next {
		swap.From = sequence.State{LastValue: seen.block.Last, IsCalled: true}
	}
	if x.peek {
		swap.To = sequence.State{LastValue: seen.block.First}
		return swap, claimed
	}

	swap.To = sequence.Skip(p, swap.From, x.values)
	if x.uncalled && swap.To.IsCalled {
		swap.To = sequence.State{LastValue: swap.To.LastValue + p.Increment}
	}
	if x.values > 0 && !x.forward {
		claimed = sequence.SkippedBlock(p, swap.From, x.values)
	}

	return swap, claimed
}

// received completes a nextval with its block. Without values, the operation becomes a read of the given position.
func (o *operation) received(b sequence.Block, at sequence.State, epoch uint64) {
	o.epoch = epoch
	if b.Increment == 0 {
		o.kind = read
		o.state = at
		return
	}

	o.value = b.First
	o.block = b
}
