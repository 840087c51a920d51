package latency

import (
	"math"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
)

// simulation drives a Histogram with a simulated clock.
type simulation struct {
	Histogram
	now     time.Duration
	key     uint64
	expires []time.Duration
}

func newSimulation() *simulation {
	s := &simulation{}
	s.afterFunc = func(d time.Duration, _ func()) { s.expires = append(s.expires, s.now+d) }
	return s
}

// run makes the given number of calls per second. The function took returns the duration of each call.
func (s *simulation) run(seconds, perSecond int, took func(call int) time.Duration) {
	for call := range seconds * perSecond {
		s.now += time.Second / time.Duration(perSecond)
		for len(s.expires) > 0 && s.expires[0] <= s.now {
			s.expires = s.expires[1:]
			s.expireStep()
		}

		s.key++
		if weight := s.Weight(s.key); weight != 0 {
			s.Observe(took(call), weight)
		}
	}
}

func fast(int) time.Duration { return 80 * time.Nanosecond }

func near(t *testing.T, what string, got, want, tolerance float64) {
	t.Helper()
	if math.Abs(got-want) > tolerance*want {
		t.Errorf("%s = %g, want %g within %g%%", what, got, want, 100*tolerance)
	}
}

func TestLowLoadIsExact(t *testing.T) {
	s := newSimulation()
	s.run(10, 200, func(call int) time.Duration { return []time.Duration{time.Millisecond, time.Hour}[call%2] })
	count, _, buckets := s.Read()
	if count != 2000 || buckets[0.0005] != 0 || buckets[0.001] != 1000 || buckets[50] != 1000 {
		t.Errorf("count = %d, buckets = %v", count, buckets)
	}
}

// TestPeriodicWaits uses periods that match the refills of a cache. A sampler that took every nth call would see
// either all of the slow calls or none.
func TestPeriodicWaits(t *testing.T) {
	testskip.Sequential(t)

	for _, period := range []int{2, 32, 33, 64} {
		s := newSimulation()
		s.run(100, 50_000, func(call int) time.Duration {
			if call%period == 0 {
				return time.Millisecond
			}
			return fast(call)
		})

		count, seconds, buckets := s.Read()
		near(t, "count", float64(count), 5e6, 0.03)
		near(t, "slow calls", float64(count-buckets[1e-7]), 5e6/float64(period), 0.2)
		near(t, "sum", seconds, 5e3/float64(period), 0.2)
	}
}

// TestChangingLoad checks that a quiet period, in which every call is timed, does not outweigh a busy period.
func TestChangingLoad(t *testing.T) {
	testskip.Sequential(t)

	s := newSimulation()
	s.run(10, 1_000_000, fast)
	if s.samples > 50_000 {
		t.Errorf("%d of 10 million calls were timed", s.samples)
	}

	s.run(2, 100, fast)
	s.run(100, 100, func(int) time.Duration { return time.Millisecond })
	count, _, buckets := s.Read()
	near(t, "fast calls", float64(buckets[1e-7]), 1e7, 0.1)
	near(t, "slow calls", float64(count-buckets[1e-7]), 1e4, 0)
}
