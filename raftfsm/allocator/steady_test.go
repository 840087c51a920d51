package allocator

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/engine/sequence"
)

func slowLog(t *testing.T) *fakeLog {
	return newFakeLog(t, DefaultPrelogMax, func() time.Duration { return 2 * time.Millisecond })
}

// callFor calls nextval at random times with the given mean rate. It returns the number of calls that waited, and the
// most values that a crash would have skipped.
func callFor(t *testing.T, l *fakeLog, s *Sequence, rate float64, d time.Duration) (waited int, skipped int64) {
	rng := rand.New(rand.NewPCG(1, uint64(rate)))
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(time.Duration(rng.ExpFloat64() / rate * float64(time.Second)))
		skipped = max(skipped, l.position(s.id).State.LastValue-exact(t, s).LastValue)
		began := time.Now()
		value(t, s, 1)
		if time.Since(began) > 0 {
			waited++
		}
	}

	return waited, skipped
}

func TestSteadyUseNeverWaits(t *testing.T) {
	for _, rate := range []float64{0.1, 1, 10, 50, 150, 1000} {
		synctest.Test(t, func(t *testing.T) {
			l := slowLog(t)
			s := l.create("s", nil)
			calls := time.Duration(float64(time.Second) / rate)
			for range 34 {
				time.Sleep(calls)
				value(t, s, 1)
			}

			callFor(t, l, s, rate, 4*time.Second-34*calls)
			waited, skipped := callFor(t, l, s, rate, 2000*calls)
			if waited > 0 || (rate <= 50 && skipped > sequence.LogVals) {
				t.Errorf("at %v calls per second, %d waited, and a crash could skip %d values", rate, waited, skipped)
			}

			var want sequence.State
			for want = (sequence.State{LastValue: 1}); want.LastValue < exact(t, s).LastValue; {
				f, err := sequence.Next(s.def.Params, want, sequence.LogVals, false)
				must.OK(t, err)
				want = f.State
			}

			if got := exact(t, s); got != want {
				t.Errorf("at %v calls per second, the position is %+v, want %+v", rate, got, want)
			}
		})
	}
}

func TestSteadySmallRangesNeverWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := slowLog(t).create("s", nil)
		for i := range 100 {
			time.Sleep(100 * time.Millisecond)
			began := time.Now()
			_, _, err := s.NextRange(bounded(t), 1, 20, false)
			must.OK(t, err)
			if i >= 30 && time.Since(began) > 0 {
				t.Fatalf("range %d has waited", i)
			}
		}
	})
}

// TestSteadyUseAfterHeavyLoad lets the rate fall, with and without a pause in which the large reservation is released.
func TestSteadyUseAfterHeavyLoad(t *testing.T) {
	for _, pause := range []time.Duration{0, 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			l := slowLog(t)
			s := l.create("s", nil)
			callFor(t, l, s, 2000, 4*time.Second)
			time.Sleep(pause)
			waited, skipped := callFor(t, l, s, 50, 20*time.Second)
			if waited > 0 || (pause > 0 && skipped > sequence.LogVals) {
				t.Errorf("after a pause of %v, %d calls waited, and a crash could skip %d values",
					pause, waited, skipped)
			}
		})
	}
}

// TestShortSessionReservesLikePostgres covers a few statements over a long time, and many calls in a short time. In
// PostgreSQL, a crash after 21 to 33 calls resumes at 34, and after 34 to 66 calls at 67.
func TestShortSessionReservesLikePostgres(t *testing.T) {
	for _, c := range []struct {
		statements, calls int
		pause             time.Duration
		reserved          int64
	}{
		{2, 15, time.Minute, 33},
		{12, 5, 10 * time.Second, 66},
		{60, 1, 40 * time.Millisecond, 66},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := slowLog(t)
			s := l.create("s", nil)
			callFor(t, l, s, 20, 5*time.Second)
			// The earlier use no longer counts.
			_, err := setVal(context.Background(), s, 1, sequence.State{LastValue: 1})
			must.OK(t, err)
			// No statement straddles two slots.
			time.Sleep(time.Until(time.Now().Truncate(activitySlot).Add(activitySlot)))

			for range c.statements {
				for range c.calls {
					value(t, s, 1)
				}
				time.Sleep(c.pause)
			}

			if got := l.position(s.id).State.LastValue; got != c.reserved {
				t.Errorf("%+v: the values up to %d are reserved", c, got)
			}
		})
	}
}

// TestManyTenantsRarelyWait spreads 5,000 calls per second over 10,000 sequences, from the start of a leadership. The
// first call of each sequence must wait, so it does not count.
func TestManyTenantsRarelyWait(t *testing.T) {
	for name, arrival := range map[string]time.Duration{"all at once": 0, "one by one": 10 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := slowLog(t)
				list := createMany(l, 10_000)
				unused := l.create("unused", nil)
				rng := rand.New(rand.NewPCG(1, 2))

				for _, s := range list {
					time.Sleep(arrival)
					for range 1 + rng.IntN(33) {
						value(t, s, 1)
					}
				}

				for second := range 30 {
					waited := 0
					for range 5000 {
						time.Sleep(time.Second / 5000)
						began := time.Now()
						value(t, list[rng.IntN(len(list))], 1)
						if time.Since(began) > 0 {
							waited++
						}
					}
					if waited > 5000/400 {
						t.Fatalf("%d calls waited in second %d", waited, second)
					}
				}

				time.Sleep(time.Second)
				for _, s := range list {
					if skipped := l.position(s.id).State.LastValue - exact(t, s).LastValue; skipped > sequence.LogVals {
						t.Fatalf("a crash would skip %d values", skipped)
					}
				}
				if at := l.position(unused.id).State; at.IsCalled {
					t.Errorf("an unused sequence is reserved up to %d", at.LastValue)
				}
			})
		})
	}
}

// TestFirstTenantsRefillEarlyToo covers the sequences that have reserved values before all began to refill early. A new
// leader reserves as PostgreSQL does again.
func TestFirstTenantsRefillEarlyToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := slowLog(t)
		list := createMany(l, maxLight)
		for _, s := range list {
			s.Expect()
		}
		time.Sleep(2 * maxDeferral) // The values are reserved before the first call.
		for _, s := range list {
			value(t, s, 1)
		}

		reserved := func(s *Sequence) int64 {
			for range 20 {
				value(t, s, 1)
			}
			time.Sleep(time.Second)
			return l.position(s.id).State.LastValue - exact(t, s).LastValue
		}

		synctest.Wait()
		if n := reserved(list[0]); n < sequence.LogVals-3 {
			t.Errorf("only %d values are reserved", n)
		}

		l.a.Stop()
		l.a.Start(l.term)
		if n := reserved(list[1]); n != 33-20 {
			t.Errorf("%d values are reserved in the next leadership", n)
		}
	})
}
