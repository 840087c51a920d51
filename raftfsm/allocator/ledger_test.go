package allocator

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"
	"unsafe"

	"seqd/engine"
	"seqd/engine/invariant"
	"seqd/engine/invariant/invarianttest"
	"seqd/engine/sequence"
)

// upTo100 returns a sequence that has returned the values 1 to 100, and has reserved at least 200 more.
func upTo100(t *testing.T) (*fakeLog, *Sequence) {
	l := newFakeLog(t, DefaultPrelogMax, nil)
	s := l.create("orders", nil)
	l.alter(s, nil, perNode)
	f := s.NextAhead(bounded(t), 1000)
	_, unused, _ := f.Block.Cut(100)
	s.Return(Returned{ID: s.id, Epoch: f.Epoch, Block: unused})

	return l, s
}

// The following faults corrupt a sequence consistently, so that only the ledger can notice.

func moveBack(s *Sequence) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state.LastValue = 99
	s.ranges[0].First = 100
	s.left++
}

func loseReservation(l *fakeLog, s *Sequence) {
	item := engine.ReleaseItem{ID: s.id, Epoch: s.Epoch(), State: sequence.State{LastValue: 100, IsCalled: true}}
	_, _ = l.propose(context.Background(), &engine.Release{Items: []engine.ReleaseItem{item}})
}

// TestWrongValuesStopTheNode breaks each invariant before each kind of request. The request must not return.
func TestWrongValuesStopTheNode(t *testing.T) {
	ctx := context.Background()
	for name, request := range map[string]func(*Sequence){
		"plain":      func(s *Sequence) { _, _, _ = s.Next(ctx, 1) },
		"pipeline":   func(s *Sequence) { _, _, _ = s.NextBlock(ctx, 1, 5) },
		"range":      func(s *Sequence) { _, _, _ = s.NextRange(ctx, 1, 5, false) },
		"batch":      func(s *Sequence) { s.NextBatch(ctx, []uint64{1, 2}, make([]Fetch, 2)) },
		"try batch":  func(s *Sequence) { s.TryNextBatch(1, make([]Fetch, 2)) },
		"node cache": func(s *Sequence) { s.NextAhead(ctx, 5) },
		"locked": func(s *Sequence) {
			s.mu.Lock()
			s.setLocker(1)
			s.mu.Unlock()
			s.NextBatch(ctx, []uint64{1}, make([]Fetch, 1))
		},
	} {
		t.Run(name+" repeats", func(t *testing.T) {
			wantStop(t, invariant.NeverBack, "received values up to 100 (is_called=true)", func(_ *fakeLog, s *Sequence) {
				moveBack(s)
				request(s)
			})
		})

		t.Run(name+" is not reserved", func(t *testing.T) {
			wantStop(t, invariant.WithinReservation, "the reservation ends at 100 (is_called=true)", func(
				l *fakeLog, s *Sequence,
			) {
				loseReservation(l, s)
				request(s)
			})
		})
	}
}

// TestWrongPositionsStopTheNode moves a sequence back before each operation that reads or proposes its position.
func TestWrongPositionsStopTheNode(t *testing.T) {
	ctx := context.Background()
	for name, operation := range map[string]func(*fakeLog, *Sequence){
		"read": func(_ *fakeLog, s *Sequence) { _, _ = s.Position(ctx) },
		"lock": func(l *fakeLog, s *Sequence) { _, _ = l.a.Lock(ctx, 1, s.id) },
		"shutdown": func(l *fakeLog, _ *Sequence) {
			l.a.Stop()
			l.a.Release()
		},
		"idle": func(*fakeLog, *Sequence) { time.Sleep(waitLimit) },
		"alter": func(l *fakeLog, s *Sequence) {
			put := &engine.PutSequence{Sequence: *s.def, Expect: s.def.Version, Move: engine.MoveNone}
			_, _ = l.a.Execute(ctx, 1, &engine.Commit{Database: s.id.Database, Writes: []engine.Write{put}},
				func(engine.Command) (engine.Result, error) { panic("the position was proposed") })
		},
		"branch": func(l *fakeLog, s *Sequence) {
			_, _ = l.a.Execute(ctx, 1, &engine.CreateDatabase{Template: s.id.Database},
				func(engine.Command) (engine.Result, error) { panic("the position was proposed") })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantStop(t, invariant.NeverBack, "the position is 99 (is_called=true)", func(l *fakeLog, s *Sequence) {
				l.onCommit = func(engine.Command) { panic("the position was proposed") }
				moveBack(s)
				operation(l, s)
			})
		})
	}
}

func TestOtherBreachesStopTheNode(t *testing.T) {
	t.Run("values in use are taken back", func(t *testing.T) {
		wantStop(t, invariant.NeverBack, "took back 90 to 99", func(_ *fakeLog, s *Sequence) {
			moveBack(s)
			s.Return(Returned{ID: s.id, Epoch: s.Epoch(), Block: sequence.Block{First: 90, Last: 99, Increment: 1}})
			value(t, s, 1)
		})
	})

	t.Run("released values stay in use", func(t *testing.T) {
		wantStop(t, invariant.WithinReservation, "the reservation would end at 100", func(l *fakeLog, s *Sequence) {
			s.mu.Lock()
			s.checkRelease(s.releaseItem())
			s.mu.Unlock()
			l.a.assertIntact()
		})
	})

	t.Run("a time-ordered sequence jumps past its reservation", func(t *testing.T) {
		wantStop(t, invariant.WithinReservation, "the reservation ends at 1000", func(l *fakeLog, s *Sequence) {
			s.mu.Lock()
			timed := *s.def
			timed.Options = &engine.LabelOptions{Values: engine.TimeValues}
			s.define(&timed)
			s.replicated.LastValue = 1000
			s.ranges[0].Last = math.MaxInt64
			s.mu.Unlock()
			value(t, s, 1)
		})
	})
}

// TestNoStopUnderApply checks that a wrong value for a waiting request stops the node only in the request's goroutine.
func TestNoStopUnderApply(t *testing.T) {
	wantStop(t, invariant.NeverBack, "allocated 51 to 51", func(l *fakeLog, s *Sequence) {
		back := engine.ReleaseItem{ID: s.id, Epoch: s.Epoch(), State: sequence.State{LastValue: 50, IsCalled: true}}
		s.mu.Lock()
		s.trimReserved(0)
		s.mu.Unlock()

		_, _ = l.propose(t.Context(), &engine.Release{Items: []engine.ReleaseItem{back}})
		served := make(chan struct{})

		l.mu.RLock() // Delay the reservation, or StartBlock itself could find the breach.
		_, _, pending, _ := s.StartBlock(t.Context(), 1, 1, func() { close(served) })
		l.mu.RUnlock()

		<-served
		l.commit(&engine.DropSequence{OID: s.id.Sequence}) // The log is still being applied.
		b := l.a.breach.Load()
		l.a.breach.Store(&breach{b.rule, b.details + ", found by Wait"})
		_, _, _ = pending.Wait(t.Context())
	}, "found by Wait")
}

// wantStop checks that f stops the node with a message that names the sequence and contains the given texts.
func wantStop(t *testing.T, rule invariant.Rule, text string, f func(*fakeLog, *Sequence), more ...string) {
	t.Helper()

	details := invarianttest.Stops(t, rule, func() { f(upTo100(t)) })
	for _, want := range append(more, `sequence "orders"`, text) {
		if !strings.Contains(details, want) {
			t.Errorf("the message %q lacks %q", details, want)
		}
	}
}

// TestLegalHistories runs sequences of every shape into their limits, through all operations that move a position back.
// A false alarm would end the test process.
func TestLegalHistories(t *testing.T) {
	for _, increment := range []int64{1, -1, 7, -7, math.MaxInt64, math.MinInt64} {
		for _, bounds := range [][2]int64{
			{1, 300},
			{math.MinInt64, math.MinInt64 + 300},
			{math.MaxInt64 - 300, math.MaxInt64},
			{math.MinInt64, math.MaxInt64},
		} {
			for _, cycle := range []bool{false, true} {
				l := newFakeLog(t, DefaultPrelogMax, nil)
				s := l.create("s", func(p *sequence.Params) {
					p.Increment = increment
					p.Min = bounds[0]
					p.Max = bounds[1]
					p.Cycle = cycle
					p.Start = bounds[0]
					if increment < 0 {
						p.Start = p.Max
					}
				})

				l.alter(s, nil, perNode)
				for step := range 40 {
					s = legalStep(t, l, s, step)
				}

				if b := l.a.breach.Load(); b != nil {
					t.Errorf("false alarm: %s", b.details)
				}

				l.stop()
			}
		}
	}
}

// legalStep takes values from s and then disturbs it. It returns the sequence's current handle.
func legalStep(t *testing.T, l *fakeLog, s *Sequence, step int) *Sequence {
	ctx := bounded(t)
	cached := s.NextAhead(ctx, 5)

	if step%5 == 2 { // The cached values go back to the next leader.
		l.stop()
		l.lead(DefaultPrelogMax)
		s = l.a.Sequence(s.id)
	}

	if cached.Block.Increment != 0 {
		s.Return(Returned{ID: s.id, Epoch: cached.Epoch, Block: cached.Block})
	}

	exact(t, s)
	first, _, err := s.NextBlock(ctx, 1, 3) // The errors of an exhausted sequence are expected.
	_, _, _ = s.NextRange(ctx, 1, 30, false)
	at := exact(t, s)
	switch {
	case step%13 == 12:
		l.alter(s, &at, func(def *engine.Sequence) {
			def.Params.Increment = -max(def.Params.Increment, -math.MaxInt64)
		})
	case step%7 == 6 && err == nil:
		_, err := setVal(ctx, s, 1, sequence.State{LastValue: first.First, IsCalled: step%2 == 0})
		if err != nil {
			t.Fatal(err)
		}
	case step%9 == 8:
		l.crash()
		l.lead(DefaultPrelogMax)
	}

	return l.a.Sequence(s.id)
}

// TestLateRelease lets a release of the previous leadership be applied after the position was loaded. The sequence then
// legally continues before that position.
func TestLateRelease(t *testing.T) {
	l, s := upTo100(t)
	l.a.Stop()
	release := l.a.Release()
	l.a.Start(l.term)
	exact(t, s)

	if _, err := l.propose(t.Context(), release); err != nil {
		t.Fatal(err)
	}
	if v := value(t, s, 1); v != 101 {
		t.Errorf("got %d, want 101", v)
	}
}

// A node can have a million handles, and the next size class of Go's allocator is 384 bytes.
func TestHandleSize(t *testing.T) {
	if size := unsafe.Sizeof(Sequence{}); size > 352 {
		t.Errorf("a Sequence takes %d bytes, want at most 352", size)
	}
}
