package storebackend

import (
	"context"
	"crypto/rand"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/server/session/values"
)

// StartAllocate executes the calls at once.
func (b *Backend) StartAllocate(
	_ context.Context, _ uint64, calls []engine.KeyCall, wake func(),
) (values.PendingKeys, error) {
	r, err := b.apply(&engine.Allocate{Calls: calls, Seed: counters.Seed{1}, Room: engine.UnlimitedRoom})
	if err != nil {
		return nil, err
	}
	if wake != nil {
		wake()
	}

	return finishedKeys(r.Keys), nil
}

type finishedKeys []engine.KeyResult

func (f finishedKeys) Wait(context.Context) ([]engine.KeyResult, error) { return f, nil }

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

// Hold begins a hold, as a restore does. No open session may have used a sequence.
func (b *Backend) Hold() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.store.SuspendKeys()
	b.store.Hold(b.index, rand.Text())
}

// KeyOverview returns what the metrics and the console show about keys and suspensions.
func (b *Backend) KeyOverview() *engine.KeyOverview {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.store.KeyOverview()
}
