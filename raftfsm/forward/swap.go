package forward

import (
	"context"
	"encoding/binary"

	"seqd/engine"
	"seqd/engine/sequence"
)

// This file has the two ways to run a setval that compares the position; see allocator/swap.go. A leader of release
// 1.1.0 supports neither, so both have a substitute that is used until the cluster has engine.ComparisonFormat.

// kindSwap executes an engine.Swap; it waits for locks. It requires engine.ComparisonFormat.
const kindSwap byte = 33

// Swap executes a request on the leader. Like a failed nextval, a failed Swap may have skipped values.
func (s *Sequence) Swap(ctx context.Context, owner uint64, q engine.Swap) (r engine.SwapResult, err error) {
	if !s.b.hasComparisonFormat() {
		return s.swapByRange(ctx, owner, q)
	}

	err = s.b.run(ctx, &operation{
		kind:    kindSwap,
		owner:   owner,
		waits:   true,
		request: func() *request { return &request{id: s.id, owner: uint32(owner), swap: q} },
		local: func(ctx context.Context) (err error) {
			r, err = s.local.Swap(ctx, owner, q)
			return err
		},
		answer: func(p *reply) { r = p.body.swapResult() },
	})

	return r, s.clientError(err)
}

// swapByRange is the substitute for Swap. It allocates the values up to q.To as a range, and then checks that the range
// directly follows q.From. That is as safe as a Swap, but a conflict can skip the range, and is_called is always true.
func (s *Sequence) swapByRange(ctx context.Context, owner uint64, q engine.Swap) (engine.SwapResult, error) {
	at, err := s.Position(ctx)
	if err != nil {
		return engine.SwapResult{}, err
	}

	// A commit would not compare the position, so it is avoided for any block that the sequence can afford to skip.
	def := s.local.Definition()
	if n, _ := def.ValuesBetween(q.From, q.To); !def.HasRoomFor(q.From, n) {
		q.Limit = 0
	} else if q.Limit > 0 {
		q.Limit = n
	}

	for {
		outcome, n := q.Plan(def, at.State)
		r := engine.SwapResult{Outcome: outcome, At: at.State, Epoch: at.Epoch}
		if n > 0 {
			r.Block, r.Epoch, err = s.NextRange(ctx, owner, n, false /* nearClock */)
		}

		overtaken := outcome == engine.Swapped && n > 0 && r.Block != sequence.SkippedBlock(def.Params, q.From, n)
		if err != nil || !overtaken {
			return r, err
		}

		s.Unused(uint32(owner), r.Block, engine.SkippedBySetval, true /* counted */)
		at.State = sequence.State{LastValue: r.Block.Last, IsCalled: true}
	}
}

// CompareAndSet is like SetVal, for a command with a comparison. It fails with engine.ErrMoved if that fails.
//
// The substitute is an unconditional setval. The caller has just compared the position with Swap, so the race is no
// longer than in release 1.1.0.
func (s *Sequence) CompareAndSet(
	ctx context.Context, owner uint64, state sequence.State, c engine.Comparison,
) (epoch uint64, err error) {
	set := &engine.SetVal{ID: s.id, State: state}
	if s.b.hasComparisonFormat() {
		set.Compare = &c
	}
	return s.commitSetVal(ctx, owner, set)
}

// swap handles a kindSwap request.
func (s *Server) swap(ctx context.Context, q *request) ([]byte, error) {
	seq, err := s.sequence(q.id)
	if err != nil {
		return nil, err
	}

	r, err := seq.Swap(ctx, s.gateways.owner(q.gateway, q.owner), q.swap)
	b := appendState([]byte{byte(r.Outcome)}, r.At)
	return binary.AppendUvarint(appendBlock(b, r.Block), r.Epoch), err
}

func (r *reader) swapResult() engine.SwapResult {
	v := engine.SwapResult{Outcome: engine.SwapOutcome(r.byte()), At: r.state(), Block: r.block(), Epoch: r.uint()}
	if v.Outcome > engine.SwapConflict {
		r.fail()
	}
	return v
}

func appendSwap(b []byte, q *engine.Swap) []byte {
	b = appendState(appendState(b, q.From), q.To)
	return binary.AppendUvarint(binary.AppendUvarint(b, q.Limit), q.Spare)
}

func (r *reader) swap() engine.Swap {
	return engine.Swap{From: r.state(), To: r.state(), Limit: r.uint(), Spare: r.uint()}
}
