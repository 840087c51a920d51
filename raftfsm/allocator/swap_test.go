package allocator

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

func calledAt(v int64) sequence.State { return sequence.State{LastValue: v, IsCalled: true} }

func uncalledAt(v int64) sequence.State { return sequence.State{LastValue: v} }

// blockOf returns the swap of a session that has received one value, and takes all values up to another.
func blockOf(received, last int64) engine.Swap {
	return engine.Swap{From: calledAt(received), To: calledAt(last), Limit: engine.MaxSwap}
}

func span(first, last int64) sequence.Block {
	return sequence.Block{First: first, Last: last, Increment: 1}
}

// afterFirstValue runs a test in virtual time, with a sequence that has returned 1 to session 1 and is reserved up to
// 33. A commit takes a millisecond. No turn may be left after the test.
func afterFirstValue(t *testing.T, test func(*testing.T, *fakeLog, *Sequence)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, oneMillisecond)
		s := l.create("s", nil)
		value(t, s, 1)
		test(t, l, s)

		time.Sleep(2 * MaxTurn)
		l.a.turns.mu.Lock()
		defer l.a.turns.mu.Unlock()
		if len(l.a.turns.held) > 0 {
			t.Errorf("turns were leaked: %v", l.a.turns.held)
		}
	})
}

// wantSwap executes a swap for session 1.
func wantSwap(
	t *testing.T, s *Sequence, q engine.Swap, outcome engine.SwapOutcome, b sequence.Block,
) engine.SwapResult {
	t.Helper()
	r, err := s.Swap(bounded(t), 1, q)
	if err != nil || r.Outcome != outcome || r.Block != b {
		t.Errorf("got %+v, %v; want the outcome %d with the values %+v", r, err, outcome, b)
	}
	return r
}

func wantNextValue(t *testing.T, s *Sequence, want int64) {
	t.Helper()
	if v := value(t, s, 9); v != want {
		t.Errorf("the next value is %d, want %d", v, want)
	}
}

// restart starts a new allocator after a crash or a clean shutdown, and returns its handle of the sequence.
func (l *fakeLog) restart(s *Sequence, end func(*fakeLog)) *Sequence {
	end(l)
	l.lead(DefaultPrelogMax)
	return l.a.Sequence(s.id)
}

// swapCases are the swaps that succeed after the first value.
var swapCases = map[string]struct {
	to      sequence.State
	block   sequence.Block
	next    int64
	commits int64
}{
	"no move":                          {calledAt(1), sequence.Block{}, 2, 0},
	"same next value":                  {uncalledAt(2), sequence.Block{}, 2, 0},
	"within the reservation":           {calledAt(10), span(2, 10), 11, 0},
	"is_called = false":                {uncalledAt(10), span(2, 9), 10, 0},
	"whole reservation":                {calledAt(33), span(2, 33), 34, 0},
	"whole reservation, not called":    {uncalledAt(34), span(2, 33), 34, 0},
	"beyond the reservation":           {calledAt(34), span(2, 34), 35, 1},
	"far beyond, with is_called false": {uncalledAt(5000), span(2, 4999), 5000, 1},
}

// TestSwapSetsExactPosition checks that last_value, is_called and log_cnt are those of PostgreSQL's setval.
func TestSwapSetsExactPosition(t *testing.T) {
	for name, c := range swapCases {
		t.Run(name, func(t *testing.T) {
			afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
				before, epoch, entries := exact(t, s), s.Epoch(), l.entries.Load()
				q := engine.Swap{From: calledAt(1), To: c.to, Limit: engine.MaxSwap, Spare: 7}
				if r := wantSwap(t, s, q, engine.Swapped, c.block); r.At != before || r.Epoch != epoch {
					t.Errorf("got %+v, want the position %+v and the epoch %d", r, before, epoch)
				}
				if n := l.entries.Load() - entries; n != c.commits || s.Epoch() != epoch {
					t.Errorf("%d reservations and the epoch %d, want %d and %d", n, s.Epoch(), c.commits, epoch)
				}
				if at := exact(t, s); at != c.to {
					t.Errorf("the position is %+v, want %+v", at, c.to)
				}

				wantNextValue(t, s, c.next)
				if at := exact(t, s); at.LogCount != sequence.LogVals {
					t.Errorf("after nextval, the position is %+v, want log_cnt 32", at)
				}
			})
		})
	}
}

func TestSwapSurvivesRestart(t *testing.T) {
	for name, c := range swapCases {
		q := engine.Swap{From: calledAt(1), To: c.to, Limit: engine.MaxSwap}
		t.Run(name+"/crash", func(t *testing.T) {
			afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
				wantSwap(t, s, q, engine.Swapped, c.block)
				if v := value(t, l.restart(s, (*fakeLog).crash), 2); v < c.next {
					t.Errorf("got %d, want at least %d", v, c.next)
				}
			})
		})

		t.Run(name+"/shutdown", func(t *testing.T) {
			afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
				wantSwap(t, s, q, engine.Swapped, c.block)
				s = l.restart(s, (*fakeLog).stop)
				if at := exact(t, s); at != c.to {
					t.Errorf("the position is %+v, want %+v", at, c.to)
				}
				wantNextValue(t, s, c.next)
			})
		})

		t.Run(name+"/idle", func(t *testing.T) {
			afterFirstValue(t, func(t *testing.T, _ *fakeLog, s *Sequence) {
				wantSwap(t, s, q, engine.Swapped, c.block)
				time.Sleep(2 * idleAfter)
				wantNextValue(t, s, c.next)
			})
		})
	}
}

func TestSwapOfDescendingSequence(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	s := l.create("s", func(p *sequence.Params) { p.Increment, p.Min, p.Max, p.Start = -3, -301, -1, -1 })
	q := engine.Swap{From: uncalledAt(-1), To: calledAt(-301), Limit: 101}
	wantSwap(t, s, q, engine.Swapped, sequence.Block{First: -1, Last: -301, Increment: -3})

	_, _, err := s.Next(bounded(t), 1)
	wantCode(t, err, sqlstate.SequenceGeneratorLimitExceeded, "")
}

func TestSwapWithoutEffect(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		before, entries := exact(t, s), l.entries.Load()
		for q, outcome := range map[engine.Swap]engine.SwapOutcome{
			{From: calledAt(1), To: uncalledAt(1), Limit: 5, Spare: 5}:      engine.SwapInLog,
			{From: calledAt(1), To: calledAt(500), Limit: 5, Spare: 5}:      engine.SwapInLog,
			{From: uncalledAt(1), To: calledAt(5), Limit: 5}:                engine.SwapConflict,
			{From: calledAt(2), To: calledAt(5), Limit: 5, Spare: 1 << 60}:  engine.SwapConflict,
			{From: calledAt(33), To: calledAt(35), Limit: engine.MaxSwap}:   engine.SwapConflict,
			{From: uncalledAt(2), To: uncalledAt(2), Limit: engine.MaxSwap}: engine.SwapConflict,
		} {
			r := wantSwap(t, s, q, outcome, sequence.Block{})
			if at := exact(t, s); r.At != before || at != before || l.entries.Load() != entries {
				t.Errorf("%+v has compared %+v and left %+v, want %+v and no reservation", q, r.At, at, before)
			}
		}
	})
}

func TestSpareRange(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		l.alter(s, new(calledAt(2)), func(def *engine.Sequence) { def.Params.Max = 200 })
		q := blockOf(1, 100)
		q.Spare = 100
		if r := wantSwap(t, s, q, engine.SwapConflict, span(3, 102)); !r.At.Same(calledAt(2)) {
			t.Errorf("the swap reports the position %+v, want the one before the spare range", r.At)
		}
		if at := l.position(s.id).State; at.LastValue < 102 {
			t.Errorf("the replicated position %+v does not cover the spare range", at)
		}

		wantSwap(t, s, q, engine.SwapConflict, sequence.Block{}) // A shorter range would exhaust the sequence.
		wantNextValue(t, s, 103)
	})
}

// TestWaitingSwap disturbs a swap of the values 2 to 100 while its reservation is in flight.
func TestWaitingSwap(t *testing.T) {
	start := func(ctx context.Context, t *testing.T, s *Sequence) (wait func() (engine.SwapResult, error)) {
		var r engine.SwapResult
		done := make(chan error, 1)
		go func() {
			var err error
			r, err = s.Swap(ctx, 1, blockOf(1, 100))
			done <- err
		}()

		synctest.Wait()
		if len(done) > 0 {
			t.Fatalf("the swap did not wait (%v)", <-done)
		}

		return func() (engine.SwapResult, error) {
			err := <-done
			return r, err
		}
	}

	t.Run("nextval does not overtake it", func(t *testing.T) {
		afterFirstValue(t, func(t *testing.T, _ *fakeLog, s *Sequence) {
			wait := start(bounded(t), t, s)
			wantNextValue(t, s, 101)
			if r, err := wait(); err != nil || r.Outcome != engine.Swapped || r.Block != span(2, 100) {
				t.Errorf("got %+v, %v", r, err)
			}
		})
	})

	t.Run("setval", func(t *testing.T) {
		afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
			go func() { _, _ = setVal(bounded(t), s, 2, calledAt(50)) }()
			synctest.Wait()

			r, err := start(bounded(t), t, s)()
			if err != nil || r != (engine.SwapResult{Outcome: engine.SwapConflict, At: calledAt(50), Epoch: s.Epoch()}) {
				t.Errorf("got %+v, %v; want a conflict at 50", r, err)
			}
			wantNextValue(t, s, 51)
		})
	})

	t.Run("cancel", func(t *testing.T) {
		afterFirstValue(t, func(t *testing.T, _ *fakeLog, s *Sequence) {
			ctx, cancel := context.WithCancel(t.Context())
			wait := start(ctx, t, s)
			cancel()
			_, err := wait()
			wantCode(t, err, sqlstate.QueryCanceled, "")
			wantNextValue(t, s, 2)
		})
	})

	t.Run("Stop", func(t *testing.T) {
		afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
			wait := start(bounded(t), t, s)
			next := l.restart(s, (*fakeLog).stop)
			if _, err := wait(); err != ErrNotServing {
				t.Errorf("got %v, want ErrNotServing", err)
			}
			if _, err := s.Swap(bounded(t), 1, blockOf(1, 1)); err != ErrNotServing {
				t.Errorf("after Stop, got %v, want ErrNotServing", err)
			}
			wantNextValue(t, next, 2)
		})
	})
}

func TestSwapFailsWithItsReservation(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		l.fail.Store(sqlstate.New(sqlstate.DiskFull, "full"))
		_, err := s.Swap(bounded(t), 1, blockOf(1, 34))
		wantCode(t, err, sqlstate.DiskFull, "full")
		wantNextValue(t, s, 2)
	})
}

// A deposed leader has an outdated position, so even a request that allocates nothing needs the lease.
func TestSwapsAndTurnsNeedTheLease(t *testing.T) {
	swap := func(q engine.Swap) func(context.Context, *Sequence) error {
		return func(ctx context.Context, s *Sequence) error {
			_, err := s.Swap(ctx, 1, q)
			return err
		}
	}
	turn := func(do engine.TurnAction) func(context.Context, *Sequence) error {
		return func(ctx context.Context, s *Sequence) error {
			_, err := s.Turn(ctx, 1, do, MaxTurn)
			return err
		}
	}

	for name, request := range map[string]func(context.Context, *Sequence) error{
		"block":     swap(blockOf(1, 10)),
		"no move":   swap(blockOf(1, 1)),
		"conflict":  swap(blockOf(2, 10)),
		"read":      turn(engine.TurnRead),
		"next turn": turn(engine.TurnNext),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, s := newLeased(t)
				value(t, s, 1)
				synctest.Sleep(time.Millisecond)
				l.holds.Store(false)

				l.fail.Store(ErrNotServing)
				if err := request(bounded(t), s); !errors.Is(err, ErrNotServing) {
					t.Errorf("a deposed leader returned %v, want ErrNotServing", err)
				}

				l.fail.Store(nil)
				l.delay = oneMillisecond // Only an entry that is proposed after the request confirms it.
				must.OK(t, request(bounded(t), s))
			})
		})
	}
}

func TestSwapWaitsForLock(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		lock(t, l, 2, s)
		done, _ := later(func() error {
			wantSwap(t, s, blockOf(1, 10), engine.SwapConflict, sequence.Block{})
			return nil
		})
		if r, err := s.Swap(bounded(t), 2, blockOf(1, 5)); *done || err != nil || r.Block != span(2, 5) {
			t.Errorf("the lock holder got %+v, %v; the other swap has finished: %t", r, err, *done)
		}

		l.a.Unlock(2)
		wantNextValue(t, s, 6)
	})
}

func TestSwapStaysWithinMargin(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	x := &overdueArchive{log: l}
	l.a.archive = x
	x.advance(10)
	s := l.create("s", nil)
	value(t, s, 1)

	for _, q := range []engine.Swap{blockOf(1, 11), {From: calledAt(7), Spare: 10}} {
		_, err := s.Swap(bounded(t), 1, q)
		wantCode(t, err, sqlstate.IOError, "overdue")
	}

	wantSwap(t, s, blockOf(1, 10), engine.Swapped, span(2, 10))
	x.advance(1000)
	wantSwap(t, s, blockOf(10, 500), engine.Swapped, span(11, 500))
}

// A reservation that is then refused would use up the margin if the node crashed.
func TestLargeSwapWaitsForArchive(t *testing.T) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	x := &overdueArchive{log: l, left: 100}
	l.a.archive = x
	x.advance(133)
	s := l.create("s", nil)
	value(t, s, 1)

	before := l.position(s.id)
	_, err := s.Swap(bounded(t), 1, blockOf(1, 134))
	wantCode(t, err, sqlstate.IOError, "overdue")
	if after := l.position(s.id); after != before {
		t.Errorf("the replicated position has moved from %+v to %+v", before, after)
	}
}

func TestSwapOfTimeOrderedSequence(t *testing.T) {
	withTimeOrder(t, time.Millisecond, func(t *testing.T, _ *fakeLog, s *Sequence, _ *fakeWall) {
		v := value(t, s, 1)
		time.Sleep(10 * time.Millisecond)
		wantSwap(t, s, blockOf(v, v+10), engine.Swapped, span(v+1, v+10)) // The block does not jump to the clock.

		unreserved := engine.Swap{From: calledAt(v + 10), To: calledAt(v + 1<<40), Limit: 1 << 40}
		wantSwap(t, s, unreserved, engine.SwapInLog, sequence.Block{})

		time.Sleep(2 * renewFor) // The reservation is now behind the clock.
		onTime(t, func() int64 {
			r, err := s.Swap(bounded(t), 1, engine.Swap{From: calledAt(v), Spare: 10})
			if err != nil || r.Outcome != engine.SwapConflict || r.Block != span(r.Block.First, r.Block.First+9) {
				t.Errorf("got %+v, %v; want a spare range of 10 values", r, err)
			}
			return r.Block.First
		})
	})
}

// compareAndSet executes a SetVal with a comparison. It also returns the state machine's rejection as an error.
func (l *fakeLog) compareAndSet(
	ctx context.Context, s *Sequence, owner uint64, to sequence.State, c engine.Comparison,
) (engine.Result, error) {
	r, err := l.a.Execute(ctx, owner, &engine.SetVal{ID: s.id, State: to, Compare: &c},
		func(c engine.Command) (engine.Result, error) { return l.propose(ctx, c) })
	if err == nil && r.Err != nil {
		err = r.Err
	}
	return r, err
}

// TestComparisonUsesExactPosition runs while the exact position is 1 and the replicated position is 33.
func TestComparisonUsesExactPosition(t *testing.T) {
	forged := engine.Comparison{From: calledAt(7), Exact: []engine.ReleaseItem{{State: calledAt(7)}}}
	for name, c := range map[string]struct {
		to      sequence.State
		compare engine.Comparison
		err     error
		next    int64
	}{
		"peek":                {uncalledAt(1), engine.Comparison{From: calledAt(1)}, nil, 1},
		"jump":                {calledAt(500), engine.Comparison{From: calledAt(1)}, nil, 501},
		"outdated":            {calledAt(500), engine.Comparison{From: uncalledAt(1)}, engine.ErrMoved, 2},
		"replicated position": {calledAt(500), engine.Comparison{From: calledAt(33)}, engine.ErrMoved, 2},
		"proposer's own item": {calledAt(500), forged, engine.ErrMoved, 2},
		"forward":             {calledAt(10), engine.Comparison{Forward: true}, nil, 11},
		"not backward":        {uncalledAt(1), engine.Comparison{Forward: true}, nil, 2},
	} {
		t.Run(name, func(t *testing.T) {
			afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
				epoch := s.Epoch()
				_, err := l.compareAndSet(bounded(t), s, 1, c.to, c.compare)
				if !errors.Is(err, c.err) || (s.Epoch() != epoch) != (c.err == nil) {
					t.Errorf("got %v, and the epoch went from %d to %d; want %v", err, epoch, s.Epoch(), c.err)
				}
				wantNextValue(t, s, c.next)
			})
		})
	}
}

// The peek would make the sequence return 1 and then 2 again, if session 2 got its value during the commit.
func TestNoValueBetweenComparisonAndApply(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		_, err := later(func() error {
			_, err := l.compareAndSet(bounded(t), s, 1, uncalledAt(1), engine.Comparison{From: calledAt(1)})
			return err
		})

		wantNextValue(t, s, 1)
		synctest.Wait()
		must.OK(t, *err)
	})
}

func TestComparisonSeesEarlierRequest(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		later(func() error {
			_, _, err := s.NextRange(bounded(t), 2, 100, false)
			return err
		})

		_, err := l.compareAndSet(bounded(t), s, 1, uncalledAt(1), engine.Comparison{From: calledAt(1)})
		if !errors.Is(err, engine.ErrMoved) {
			t.Errorf("got %v, want ErrMoved", err)
		}
		wantNextValue(t, s, 102)
	})
}

func TestComparisonRespectsLock(t *testing.T) {
	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		at := lock(t, l, 2, s)
		for _, c := range []engine.Comparison{{From: at.State}, {Forward: true}} {
			if _, err := l.compareAndSet(bounded(t), s, 1, calledAt(500), c); err != ErrBlocked {
				t.Errorf("%+v: got %v, want ErrBlocked", c, err)
			}
		}

		_, err := l.compareAndSet(bounded(t), s, 2, calledAt(70), engine.Comparison{From: at.State})
		must.OK(t, err)
		l.a.Unlock(2)
		wantNextValue(t, s, 71)
	})
}

// A comparison with an unknown outcome can still succeed, and would then go back over every value of the reservation.
func TestUnknownComparisonDiscardsReservedValues(t *testing.T) {
	for outcome, next := range map[error]int64{sqlstate.UnknownOutcome(nil): 34, ErrNotServing: 2} {
		afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
			l.hold(peekOf(s))(outcome)
			wantNextValue(t, s, next)
		})
	}

	afterFirstValue(t, func(t *testing.T, l *fakeLog, s *Sequence) {
		l.hold(peekOf(s))(sqlstate.UnknownOutcome(nil))
		wantSwap(t, s, blockOf(1, 10), engine.SwapConflict, sequence.Block{})
	})
}

// peekOf returns the command that gives back the first value of a sequence.
func peekOf(s *Sequence) engine.Command {
	return &engine.SetVal{ID: s.id, State: uncalledAt(1), Compare: &engine.Comparison{From: calledAt(1)}}
}
