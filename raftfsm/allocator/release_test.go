package allocator

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// burst allocates n values, one at a time, and returns the last.
func burst(t *testing.T, s *Sequence, n int) (last int64) {
	t.Helper()
	for range n {
		last = value(t, s, 1)
	}
	return last
}

// TestIdleSequencesRelease checks that a crash while sequences are idle skips no more values than in PostgreSQL,
// even after a burst. A single log entry must release all idle sequences.
func TestIdleSequencesRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, func() time.Duration { return time.Millisecond })
		releases := 0
		l.onCommit = func(c engine.Command) {
			if _, ok := c.(*engine.Release); ok {
				releases++
			}
		}

		a := l.create("a", nil)
		b := l.create("b", func(p *sequence.Params) {
			p.Increment = -3
			p.Min, p.Max, p.Start = -1<<40, -1, -1
		})

		burst(t, a, 50_000)
		lastB := burst(t, b, 50_000)
		lastA := burst(t, a, 10)
		if reserved := l.position(a.id).State.LastValue - lastA; reserved < 1000 {
			t.Fatalf("only %d values are reserved, want at least 1000 to test their release", reserved)
		}

		time.Sleep(3 * idleAfter)
		synctest.Wait()
		if releases != 1 {
			t.Errorf("got %d release entries, want 1", releases)
		}
		if v := value(t, a, 1); v != lastA+1 {
			t.Errorf("%d after %d", v, lastA)
		}

		time.Sleep(time.Hour)
		if releases != 1 {
			t.Errorf("%d entries after an hour without a burst", releases)
		}

		l.crash()
		l.lead(DefaultPrelogMax)
		a, b = l.a.Sequence(a.id), l.a.Sequence(b.id)
		if v := value(t, a, 1); v <= lastA+1 || v > lastA+2+sequence.LogVals {
			t.Errorf("after the crash, nextval returned %d after %d, want a gap no larger than a default reservation",
				v, lastA+1)
		}
		if v := value(t, b, 1); v >= lastB || v < lastB-3*(1+sequence.LogVals) {
			t.Errorf("after the crash, nextval returned %d after %d, want a gap no larger than a default reservation",
				v, lastB)
		}

		l.stop()
	})
}

// TestRejectedRelease checks that the reserved values are restored if the log rejects their release.
func TestRejectedRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, func() time.Duration { return time.Millisecond })
		s := l.create("s", nil)
		last := burst(t, s, 50_000)
		l.fail.Store(sqlstate.New(sqlstate.DiskFull, "full"))
		time.Sleep(3 * idleAfter)
		synctest.Wait()

		// Reserved values can be allocated while the log is failing.
		if v := burst(t, s, 500); v != last+500 {
			t.Errorf("got %d, want 500 more than %d", v, last)
		}

		l.fail.Store(nil)
		if v := burst(t, s, 50_000); v != last+50_500 {
			t.Errorf("got %d, want 50,500 more than %d", v, last)
		}

		l.stop()
		if at := l.position(s.id).State.LastValue; at != last+50_500 {
			t.Errorf("the position after a clean shutdown is %d, want %d", at, last+50_500)
		}
	})
}

// TestReleaseWithUnknownOutcome checks that values stay discarded if their release may have been committed. Values
// must be unique after a crash, whether or not it was.
func TestReleaseWithUnknownOutcome(t *testing.T) {
	for _, committed := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			l := newFakeLog(t, DefaultPrelogMax, oneMillisecond)
			releases := 0
			l.a.propose = func(ctx context.Context, c engine.Command) (engine.Result, error) {
				if _, release := c.(*engine.Release); !release {
					return l.propose(ctx, c)
				}
				releases++
				if committed {
					_, _ = l.propose(ctx, c)
				}
				return engine.Result{}, sqlstate.UnknownOutcome(nil)
			}

			s := l.create("s", nil)
			last := burst(t, s, 10_000)
			time.Sleep(3 * idleAfter)
			synctest.Wait()

			if releases != 1 {
				t.Fatalf("got %d release entries, want 1", releases)
			}

			for i := range 200 {
				if i == 100 {
					l.crash()
					l.lead(DefaultPrelogMax)
					s = l.a.Sequence(s.id)
				}

				v := value(t, s, 1)
				if stored := l.position(s.id).State.LastValue; v <= last || v > stored {
					t.Fatalf("committed=%t: got %d after %d, with values reserved up to %d", committed, v, last, stored)
				}

				last = v
			}
		})
	}
}

func loseRelease(engine.ReleaseItem) error { return sqlstate.UnknownOutcome(nil) }

// failRelease takes n values, and waits for the release of the idle sequence, which gets the error of fail instead of
// being logged. It returns the last value.
func failRelease(t *testing.T, l *fakeLog, s *Sequence, n int, fail func(engine.ReleaseItem) error) int64 {
	t.Helper()

	releases := 0
	l.a.propose = func(ctx context.Context, c engine.Command) (engine.Result, error) {
		if release, ok := c.(*engine.Release); ok && releases == 0 {
			releases++
			return engine.Result{}, fail(release.Items[0])
		}
		return l.propose(ctx, c)
	}

	last := burst(t, s, n)
	time.Sleep(3 * idleAfter)
	synctest.Wait()

	if releases == 0 {
		t.Fatal("no release was proposed")
	}

	return last
}

// A release with an unknown outcome can be applied much later. Its values must stay unused meanwhile, because the next
// leader would return them again.
func TestLateReleaseFreesNoUsedValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, oneMillisecond)
		s := l.create("s", nil)

		var late engine.ReleaseItem
		failRelease(t, l, s, 10_000, func(item engine.ReleaseItem) error {
			late = item
			return loseRelease(item)
		})

		last := burst(t, s, 40) // The release has kept at most 32.
		if _, err := l.propose(t.Context(), &engine.Release{Items: []engine.ReleaseItem{late}}); err != nil {
			t.Fatal(err)
		}

		if stored := l.position(s.id).State.LastValue; stored < last {
			t.Errorf("the log continues after %d, but %d was returned", stored, last)
		}
	})
}

// A release keeps a few values. If its entry is lost, the next reservation does not continue them.
func TestValuesKeptByALostRelease(t *testing.T) {
	for name, c := range map[string]struct {
		early bool
		size  uint64
	}{
		"an early refill":                 {early: true, size: 1},
		"a fetch that exceeds the values": {size: 100},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newFakeLog(t, DefaultPrelogMax, oneMillisecond)
				l.a.light.allEarly.Store(c.early)
				s := l.create("s", nil)
				last := failRelease(t, l, s, 10_000, loseRelease)
				if s.left == 0 {
					t.Fatal("the release has kept no values")
				}

				for range 100 {
					b, _, err := s.NextRange(bounded(t), 1, c.size, false)
					if err != nil {
						t.Fatal(err)
					}
					if stored := l.position(s.id).State.LastValue; b.First <= last || b.Last > stored {
						t.Fatalf("got %v after %d, with values reserved up to %d", b, last, stored)
					}

					last = b.Last
					time.Sleep(10 * time.Millisecond) // An early refill arrives before the values run out.
				}
			})
		})
	}
}

// If the discarded values were the last ones, no block follows them. A call must not wait forever, and may fail only if
// the release is really lost.
func TestUnknownReleaseAtTheLimit(t *testing.T) {
	for isLate, want := range map[bool]string{true: "2", false: string(sqlstate.SequenceGeneratorLimitExceeded)} {
		synctest.Test(t, func(t *testing.T) {
			l := newFakeLog(t, DefaultPrelogMax, oneMillisecond)
			s := l.create("s", func(p *sequence.Params) { p.Max = 20 })
			value(t, s, 1)

			s.mu.Lock()
			item, _ := s.trimReserved(0)
			s.mu.Unlock()

			isPending := isLate
			l.a.propose = func(ctx context.Context, c engine.Command) (engine.Result, error) {
				if isPending { // No command overtakes the release.
					isPending = false
					_, _ = l.propose(ctx, &engine.Release{Items: []engine.ReleaseItem{item}})
				}
				return l.propose(ctx, c)
			}

			b, _, err := s.Next(bounded(t), 1)
			got := fmt.Sprint(b.First)
			if err != nil {
				got = string(sqlstate.From(err).Code)
			}
			if got != want {
				t.Errorf("late=%t: got %s, want %s", isLate, got, want)
			}
		})
	}
}

// An abandoned reservation can be applied while a release waits. If the release then fails, its values must stay
// discarded, because they precede those of that reservation.
func TestFailedReleaseAfterLateReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFakeLog(t, DefaultPrelogMax, oneMillisecond)
		s := l.create("s", nil)
		last := failRelease(t, l, s, 10_000, func(item engine.ReleaseItem) error {
			late := engine.ReserveItem{ID: item.ID, Epoch: item.Epoch, Count: 100}
			if _, err := l.propose(t.Context(), &engine.Reserve{Items: []engine.ReserveItem{late}}); err != nil {
				t.Error(err)
			}
			return ErrNotServing
		})

		for range 200 {
			v := value(t, s, 1)
			if v <= last {
				t.Fatalf("got %d after %d", v, last)
			}
			last = v
		}
	})
}
