package storebackend

import (
	"context"

	"seqd/engine"
	"seqd/engine/counters"
)

func (b *Backend) Allocate(_ context.Context, _ uint64, calls []engine.KeyCall) ([]engine.KeyResult, error) {
	r, err := b.apply(&engine.Allocate{Calls: calls, Seed: counters.Seed{1}, Room: engine.UnlimitedRoom})
	return r.Keys, err
}

func (*Backend) CatchUpKeys(context.Context) error { return nil }

func (b *Backend) Counters(_ context.Context, id engine.SequenceID) (*counters.Set, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.store.Counters(id), nil
}

// SuspendKeys suspends all keys, as a restore does.
func (b *Backend) SuspendKeys() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.store.SuspendKeys()
}
