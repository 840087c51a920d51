package bench

import (
	"math/rand/v2"
	"slices"
	"testing"

	"seqd/cmd/seqd/tools/bench/decide"
	"seqd/cmd/seqd/tools/bench/result"
)

// TestSchedule checks how many rounds each workload gets, with simulated measurements.
func TestSchedule(t *testing.T) {
	var points []result.Point
	for _, clients := range []int{1, 8} {
		for _, cache := range []int64{1, 10, 100, 1000} {
			points = append(points, result.Point{Cache: cache, Clients: clients})
		}
	}

	random := rand.New(rand.NewPCG(1, 2))
	targets := []func(cache int64) int64{
		func(int64) int64 { return 1000 + random.Int64N(10) }, // clear at once
		func(cache int64) int64 { // CACHE 10 is clearly too small, but the larger sizes are too noisy to compare.
			if cache < 100 {
				return cache
			}
			return 100 << random.IntN(20)
		},
		func(int64) int64 { return 0 }, // failed
	}

	const first, last = decide.FirstCheckpoint, decide.LastCheckpoint
	all := func(n int) []int { return slices.Repeat([]int{n}, len(points)) }
	for _, tt := range []struct {
		name         string
		fixed, steps int
		want         [3][]int
	}{
		{"fixed rounds", 20, 1000, [3][]int{all(20), all(20), all(20)}},
		{"no time limit", 0, 1000,
			[3][]int{all(first), {first, first, first, first, last, first, last, last}, all(first)}},
		{"the main family has priority", 0, 24, [3][]int{
			{2, 2, 2, 2, first, first, first, first},
			{2, 2, 2, 2, 22, first, 22, 22},
			{2, 2, 2, 2, first, first, first, first},
		}},
	} {
		s := newSchedule(points, len(targets), tt.fixed)
		run := &result.Run{}
		got := [3][]int{all(0), all(0), all(0)}
		for range tt.steps {
			family, round, ok := s.next()
			if !ok {
				break
			}

			for _, point := range s.families[family] {
				for target, values := range targets {
					if s.needed(target, point) {
						got[target][point]++
						run.Samples = append(run.Samples, result.Sample{
							Target:  target,
							Point:   point,
							Round:   round,
							Seconds: 1,
							Values:  values(points[point].Cache),
						})
					}
				}
			}

			s.completed(family, run, func(target int) bool { return target == 2 })
		}

		if !slices.EqualFunc(got[:], tt.want[:], slices.Equal) {
			t.Errorf("%s: got %v rounds, want %v", tt.name, got, tt.want)
		}
	}
}
