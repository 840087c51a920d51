package raftfsm

import (
	"context"
	"sync"
	"sync/atomic"
)

// progress tracks the index of the last applied entry and wakes goroutines that wait for it to advance. Raft's own
// AppliedIndex is not sufficient, because it includes entries that were passed to the FSM but may not have been
// applied yet.
type progress struct {
	index   atomic.Uint64
	waiting atomic.Int32
	mu      sync.Mutex
	moved   chan struct{} // closed and replaced when index advances while there are waiters; guarded by mu
}

func (p *progress) init() { p.moved = make(chan struct{}) }

func (p *progress) advance(index uint64) {
	p.index.Store(index)
	if p.waiting.Load() == 0 {
		return
	}

	p.mu.Lock()
	close(p.moved)
	p.moved = make(chan struct{})
	p.mu.Unlock()
}

// Applied returns the Raft log index up to which all entries have been applied.
func (f *FSM) Applied() uint64 { return f.applied.index.Load() }

// Visible returns the Raft log index up to which all entries are visible to readers. It is ahead of Applied while
// the Observer is being notified of an entry. Another node that has applied the log up to this index sees everything
// that a reader on this node saw before the call.
func (f *FSM) Visible() uint64 {
	f.mu.RLock()
	defer f.mu.RUnlock()

	for _, t := range f.tasks.list {
		if !t.done && !t.lazy() {
			return t.index - 1
		}
	}

	return max(f.index, f.Applied())
}

// Latest returns the Raft log index of the last entry that can have had an effect. It is ahead of Visible while a
// command is applied in the background, because later reservations and allocations overtake that command.
func (f *FSM) Latest() uint64 { return max(f.LastIndex(), f.Applied()) }

// WaitApplied waits until all entries up to index have been applied, or until ctx is done.
func (f *FSM) WaitApplied(ctx context.Context, index uint64) error {
	p := &f.applied
	if p.index.Load() >= index {
		return nil
	}

	// Register as a waiter before reading the index again. Then either progress.advance sees this waiter, or this
	// goroutine sees the new index, so no wakeup is lost.
	p.waiting.Add(1)
	defer p.waiting.Add(-1)

	for {
		p.mu.Lock()
		moved := p.moved
		p.mu.Unlock()

		if p.index.Load() >= index {
			return nil
		}

		select {
		case <-moved:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
