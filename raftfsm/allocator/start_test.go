package allocator

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

func oneMillisecond() time.Duration { return time.Millisecond }

// neverBlocks is a context that fails the test if a caller prepares to block on it.
type neverBlocks struct {
	context.Context
	t *testing.T
}

func (c neverBlocks) Done() <-chan struct{} {
	c.t.Error("a finished request asked for Done")
	return nil
}

// TestStartBlock checks that a queued request is woken once, however it ends.
func TestStartBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, 0, oneMillisecond)
		s := l.create("s", nil)
		woken := make(chan struct{}, 10)
		start := func(ctx context.Context) *Pending {
			_, _, p, err := s.StartBlock(ctx, 1, 1, func() { woken <- struct{}{} })
			if p == nil {
				t.Fatalf("the request was not queued: %v", err)
			}
			return p
		}

		ctx, cancel := context.WithCancel(t.Context())
		withdrawn := start(ctx)
		served := start(t.Context())
		cancel()
		_, _, err := withdrawn.Wait(ctx)
		wantCode(t, err, sqlstate.QueryCanceled, "")
		<-woken
		<-woken

		if b, _, err := served.Wait(neverBlocks{t.Context(), t}); err != nil || b.First != 1 {
			t.Errorf("got %+v, %v", b, err)
		}

		// A value may have been reserved for the withdrawn request, and would be served at once.
		s = l.create("unused", nil)
		deposed := start(t.Context())
		l.a.Stop()
		<-woken

		if _, _, err := deposed.Wait(neverBlocks{t.Context(), t}); err != ErrNotServing || len(woken) > 0 {
			t.Errorf("got %v and %d more wake-ups", err, len(woken))
		}
	})
}

// TestGroupCommit checks how many log entries are needed if every value is committed.
func TestGroupCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, 0, oneMillisecond)
		s := l.create("s", func(p *sequence.Params) { p.Max = 3410 })
		began := time.Now()

		for range 10 {
			value(t, s, 1)
		}

		if took := time.Since(began); took != 10*time.Millisecond {
			t.Errorf("10 commits of 1 ms took %v for a single client", took)
		}

		l.entries.Store(0)
		var clients sync.WaitGroup
		var turn atomic.Int64
		for i := range uint64(32) {
			clients.Go(func() {
				for range 100 {
					time.Sleep(time.Duration(1+turn.Add(1)%32) * 10 * time.Microsecond)
					value(t, s, i+1)
				}
			})
		}

		clients.Wait()
		if n := l.entries.Swap(0); n > 140 {
			t.Errorf("32 clients needed %d entries for 100 calls each", n)
		}

		for _, want := range []sequence.Block{
			{First: 3211, Last: 3360, Increment: 1},
			{First: 3361, Last: 3410, Increment: 1},
		} {
			got, _, err := s.NextBlock(t.Context(), 1, 150)
			n := l.entries.Swap(0)
			if got != want || err != nil || n != 1 || l.position(s.id).State.LastValue != want.Last {
				t.Errorf("a pipeline got %+v and %v with %d entries, want %+v", got, err, n, want)
			}
		}
	})
}
