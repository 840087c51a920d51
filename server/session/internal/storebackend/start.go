package storebackend

import (
	"context"

	"seqd/engine"
	"seqd/engine/sequence"
)

type (
	pendingBlock = interface {
		Wait(context.Context) (sequence.Block, uint64, error)
	}
	pendingKeys = interface {
		Wait(context.Context) ([]engine.KeyResult, error)
	}
)

// StartBlock is NextBlock, because the store never makes a request wait.
func (s Sequence) StartBlock(ctx context.Context, owner, n uint64, _ func()) (sequence.Block, uint64, pendingBlock, error) {
	block, epoch, err := s.NextBlock(ctx, owner, n)
	return block, epoch, nil, err
}

// StartAllocate executes the calls at once.
func (b *Backend) StartAllocate(ctx context.Context, owner uint64, calls []engine.KeyCall, wake func()) (pendingKeys, error) {
	results, err := b.Allocate(ctx, owner, calls)
	if err != nil {
		return nil, err
	}
	if wake != nil {
		wake()
	}
	return finishedKeys(results), nil
}

type finishedKeys []engine.KeyResult

func (f finishedKeys) Wait(context.Context) ([]engine.KeyResult, error) { return f, nil }
