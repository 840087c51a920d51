package forward

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// TestGather checks that sessions that call nextval in a loop are soon batched together, and that a single session
// is not delayed.
func TestGather(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, &faults{delay: 100 * time.Microsecond})
		c.lead(0)
		time.Sleep(time.Second)
		n := c.nodes[1]
		s := n.create(t, "s", nil)
		const sessions, draws = 32, 200
		before := n.backend.calls.Load()

		var wg sync.WaitGroup
		for i := range sessions {
			wg.Go(func() {
				for range draws {
					value(t, s, uint64(i+1))
					time.Sleep(time.Duration(10+i) * time.Microsecond) // Simulate the client's latency.
				}
			})
		}

		wg.Wait()
		if calls := n.backend.calls.Load() - before; calls > sessions*draws/12 {
			t.Errorf("%d requests for %d values of %d sessions", calls, sessions*draws, sessions)
		}

		time.Sleep(time.Second)
		before = n.backend.calls.Load()
		took := time.Duration(0)
		for range 10 {
			began := time.Now()
			value(t, s, 1)
			took += time.Since(began) // Sum the latencies, because any single random delay may be long.
			time.Sleep(time.Millisecond)
		}

		if took > 10*300*time.Microsecond {
			t.Errorf("one session alone waited for %v each time", took/10)
		}
		if calls := n.backend.calls.Load() - before; calls != 10 {
			t.Errorf("%d requests for 10 values", calls)
		}
	})
}

// TestNextBlock checks that NextBlock takes one request, and returns only the remaining values at the sequence's
// limit.
func TestNextBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		c.lead(0)
		n := c.nodes[1]
		s := n.create(t, "s", func(p *sequence.Params) { p.Max = 120 })
		synctest.Wait() // The request for an announcement may not have been sent yet.
		before := n.backend.calls.Load()

		run, epoch, err := s.NextBlock(context.Background(), 1, 100)
		if err != nil || run != (sequence.Block{First: 1, Last: 100, Increment: 1}) || epoch != s.Epoch() {
			t.Fatal(run, epoch, err)
		}
		if calls := n.backend.calls.Load() - before; calls != 1 {
			t.Errorf("%d requests", calls)
		}

		run, _, err = s.NextBlock(context.Background(), 1, 100)
		if err != nil || run.Count() != 20 {
			t.Error(run, err)
		}

		_, _, err = s.NextBlock(context.Background(), 1, 100)
		wantCode(t, err, sqlstate.SequenceGeneratorLimitExceeded)

		// The lock holder is served, and other sessions wait.
		if _, err := s.SetVal(context.Background(), 1, sequence.State{LastValue: 1}, 0); err != nil {
			t.Fatal(err)
		}
		if _, err := n.backend.Lock(context.Background(), 1, s.id); err != nil {
			t.Fatal(err)
		}

		short, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()

		_, _, err = s.NextBlock(short, 2, 10)
		wantCode(t, err, sqlstate.QueryCanceled)

		for got := uint64(0); got < 5; {
			run, _, err = s.NextBlock(context.Background(), 1, 5)
			if err != nil {
				t.Fatal(err)
			}
			got += run.Count()
		}

		n.backend.Unlock(1)
	})
}
