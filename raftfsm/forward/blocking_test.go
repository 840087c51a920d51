package forward

import (
	"context"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Most tests start a request and wait for it at once, as a session does that cannot park its statement.

// Next makes one nextval call.
func (s *Sequence) Next(ctx context.Context, owner uint64) (sequence.Block, uint64, error) {
	return s.NextBlock(ctx, owner, 1)
}

// NextBlock calls StartBlock and Wait.
func (s *Sequence) NextBlock(ctx context.Context, owner, n uint64) (sequence.Block, uint64, error) {
	block, epoch, pending, err := s.StartBlock(ctx, owner, n, nil)
	if pending != nil {
		return pending.Wait(ctx)
	}
	return block, epoch, err
}

// Allocate calls StartAllocate and Wait.
func (b *Backend) Allocate(ctx context.Context, owner uint64, calls []engine.KeyCall) ([]engine.KeyResult, error) {
	pending, err := b.StartAllocate(ctx, owner, calls, nil)
	if err != nil {
		return nil, err
	}
	return pending.Wait(ctx)
}
