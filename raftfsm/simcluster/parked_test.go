package simcluster

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/forward"
)

// parking imitates a parked session, which calls Wait only after it has been woken or interrupted.
type parking chan struct{}

func (p parking) wake() { close(p) } // A second wake-up panics.

// await panics if the wake-up is lost. No request waits for an hour.
func (p parking) await(ctx context.Context) {
	lost := time.NewTimer(time.Hour)
	defer lost.Stop()

	select {
	case <-p:
	case <-ctx.Done():
	case <-lost.C:
		panic("a parked request was never woken")
	}
}

// nextParked calls Sequence.StartBlock and Wait for a parked session.
func nextParked(ctx context.Context, h *forward.Sequence, owner, n uint64) (sequence.Block, uint64, error) {
	p := make(parking)
	block, epoch, pending, err := h.StartBlock(ctx, owner, n, p.wake)
	if pending == nil {
		return block, epoch, err
	}

	p.await(ctx)
	return pending.Wait(ctx)
}

// allocateParked calls Backend.StartAllocate and Wait for a parked session.
func allocateParked(ctx context.Context, b *forward.Backend, calls []engine.KeyCall) ([]engine.KeyResult, error) {
	p := make(parking)
	pending, err := b.StartAllocate(ctx, 1, calls, p.wake)
	if err != nil {
		return nil, err
	}

	p.await(ctx)
	return pending.Wait(ctx)
}
