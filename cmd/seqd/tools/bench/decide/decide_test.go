package decide

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"seqd/cmd/e2e/harness/testskip"
)

// TestSignedRank compares signedRank with the published critical values of the two-sided Wilcoxon signed-rank test.
func TestSignedRank(t *testing.T) {
	for alpha, table := range map[float64]map[int]int{
		0.05: {0: -1, 1: -1, 5: -1, 6: 0, 7: 2, 8: 3, 9: 5, 10: 8, 12: 13, 15: 25, 20: 52, 25: 89, 30: 137, 50: 434},
		0.01: {7: -1, 8: 0, 10: 3, 15: 15, 20: 37, 30: 109, 50: 373},
	} {
		for n, critical := range table {
			if got := signedRank(n, alpha); got != critical+1 {
				t.Errorf("%d rounds, alpha %v: got %d, want %d", n, alpha, got, critical+1)
			}
		}
		if exact, normal := signedRank(50, alpha), signedRank(51, alpha); normal <= exact || normal > exact+30 {
			t.Errorf("alpha %v: rank %d for 50 rounds, but %d for 51", alpha, exact, normal)
		}
	}
}

// steady returns measurements that deviate from the given throughputs by at most 0.2%.
func steady(rounds int, truth ...float64) [][]float64 {
	rates := make([][]float64, len(truth))
	for i, rate := range truth {
		for round := range rounds {
			rates[i] = append(rates[i], rate*(1+0.002*math.Sin(float64(round*(i+2)))))
		}
	}

	return rates
}

func TestRule(t *testing.T) {
	for _, tt := range []struct {
		name  string
		rates [][]float64
		want  int
	}{
		{"no sizes", nil, Inconclusive},
		{"one size", steady(15, 100), Inconclusive},
		{"no rounds", steady(0, 100, 200), Inconclusive},
		{"too few rounds", steady(5, 100, 200), Inconclusive},
		{"no values", steady(15, 0, 0), Inconclusive},
		{"the largest size was not measured", steady(15, 100, 100, 0), Inconclusive},
		{"the smallest size was not measured", steady(15, 0, 100, 200), Inconclusive},
		{"flat", steady(15, 100, 101, 99), 0},
		{"larger is slower", steady(15, 100, 80, 50), 0},
		{"the usual gain of PostgreSQL", steady(15, 100, 106, 111), 0},
		{"gain just below the limit", steady(15, 100, 100, 124), 0},
		{"gain just above the limit", steady(15, 100, 100, 126), 2},
		{"a small gain is not worth the disorder", steady(15, 100, 108, 127), 2},
		{"levels off", steady(15, 10, 50, 97, 99, 100), 2},
		{"peak in the middle", steady(15, 10, 100, 60), 1},
		{"keeps rising", steady(15, 1, 2, 4, 8), 3},
		{"small steps add up", steady(15, 100, 108, 117, 126, 136), 3},
	} {
		if got := Cache(tt.rates); got.Choice != tt.want {
			t.Errorf("%s: got %+v, want choice %d", tt.name, got, tt.want)
		}
	}

	if got := Cache(steady(5, 100, 200)).RoundsNeeded; got != FirstCheckpoint {
		t.Errorf("after 5 rounds, %d are said to be needed", got)
	}
}

func TestPlausible(t *testing.T) {
	for _, tt := range []struct {
		truth []float64
		want  []int
	}{
		{[]float64{100, 104, 109}, []int{0}},
		{[]float64{100, 104, 111}, []int{0, 2}},
		{[]float64{100, 115, 124}, []int{0, 1, 2}},
		{[]float64{100, 104, 126}, []int{2}},
		{[]float64{100, 122, 128}, []int{1, 2}},
		{[]float64{100, 200, 210}, []int{1}},
		{[]float64{100, 200, 230}, []int{1, 2}},
		{[]float64{100, 200, 260}, []int{2}},
	} {
		if got := Cache(steady(15, tt.truth...)).Plausible; !slices.Equal(got, tt.want) {
			t.Errorf("%v: got %v, want %v", tt.truth, got, tt.want)
		}
	}
}

// scenario describes a simulated machine.
type scenario struct {
	name     string
	truth    []float64 // true throughput of each size
	noise    float64   // standard deviation of the logarithm of a measurement
	drift    float64   // change of the logarithm of the machine's speed per measurement
	bursts   float64   // probability, per measurement, that background load starts or stops halving the speed
	outliers float64   // fraction of the measurements that stall
	// The fraction of runs that give a recommendation must be between these limits.
	decidedMin, decidedMax float64
}

// simulate measures as seqd bench does: in random order within a round, with a check at every checkpoint, without
// the sizes that are too small, and with a last check when the time is up.
func (s scenario) simulate(random *rand.Rand, limit int) (r Result, rounds int) {
	rates := make([][]float64, len(s.truth))
	r.TooSmall = make([]bool, len(s.truth))
	speed := 0.0
	busy := false
	for rounds = 1; ; rounds++ {
		for _, i := range random.Perm(len(s.truth)) {
			if i > 0 && r.TooSmall[i] {
				continue
			}

			speed += s.drift
			rate := s.truth[i] * math.Exp(speed+s.noise*random.NormFloat64())

			busy = busy != (random.Float64() < s.bursts)
			if busy {
				rate /= 2
			}
			if random.Float64() < s.outliers {
				rate /= 2 + 18*random.Float64()
			}

			rates[i] = append(rates[i], rate)
		}

		if IsCheckpoint(rounds) || rounds == limit {
			r = Cache(rates)
			if r.Choice != Inconclusive || rounds == limit {
				return r, rounds
			}
		}
	}
}

// wrong reports whether the true throughputs contradict the recommendation.
func (s scenario) wrong(choice int) bool {
	for i := range choice {
		if slices.Max(s.truth[i:]) <= s.truth[i]*(1+MinGain) && (i == 0 || s.truth[i] > s.truth[0]*(1+MaxGain)) {
			return true
		}
	}
	return s.tooSlow(choice) || (choice > 0 && s.truth[choice] <= s.truth[0]*(1+MinGain))
}

// tooSlow reports whether the best size is more than 25% faster than the recommended one.
func (s scenario) tooSlow(choice int) bool { return slices.Max(s.truth) > 1.25*s.truth[choice] }

// missed reports whether any interval or bound in r excludes the truth.
func (s scenario) missed(r Result) bool {
	for i, gain := range r.Gains {
		if truth := s.truth[i] / s.truth[0]; truth < gain.Low || truth > gain.High {
			return true
		}
	}
	return r.Headroom > 0 && slices.Max(s.truth[r.Choice+1:])/s.truth[r.Choice] > r.Headroom
}

// TestSimulations checks the error rate, the coverage of the intervals and the rate of inconclusive results. The
// limits do not hold for every small sample, so the seeds are fixed and the scale can only add runs.
func TestSimulations(t *testing.T) {
	runs := max(200, testskip.Scaled(t, 200))
	flat := []float64{100, 100, 100}
	knee := []float64{100, 180, 183}
	for seed, s := range []scenario{
		{name: "flat", truth: flat, noise: 0.05, decidedMin: 0.98, decidedMax: 1},
		{name: "knee", truth: knee, noise: 0.05, decidedMin: 0.98, decidedMax: 1},
		{name: "knee among seven sizes", truth: []float64{20, 35, 60, 85, 99, 100, 100},
			noise: 0.05, decidedMin: 0.95, decidedMax: 1},
		{name: "flat with drift", truth: flat, noise: 0.05, drift: 0.02, decidedMin: 0.95, decidedMax: 1},
		{name: "knee with drift", truth: knee, noise: 0.05, drift: -0.02, decidedMin: 0.95, decidedMax: 1},
		{name: "flat with bursts", truth: flat, noise: 0.05, bursts: 0.05, decidedMin: 0.9, decidedMax: 1},
		{name: "flat with outliers", truth: flat, noise: 0.05, outliers: 0.05, decidedMin: 0.85, decidedMax: 1},
		{name: "knee with outliers", truth: knee, noise: 0.05, outliers: 0.05, decidedMin: 0.8, decidedMax: 1},
		// A wrong answer is most likely if the gain is just outside the range in which both answers are acceptable.
		{name: "gain of 9.9%", truth: []float64{100, 109.9}, noise: 0.1, decidedMax: 1},
		{name: "gain of 25.1%", truth: []float64{100, 125.1}, noise: 0.1, decidedMax: 1},
		{name: "flat with heavy noise", truth: flat, noise: 0.9, outliers: 0.1, decidedMax: 0.03},
		{name: "gain of 30% with heavy noise", truth: []float64{100, 130, 130},
			noise: 0.9, outliers: 0.1, decidedMax: 0.03},
	} {
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		var decided, wrong, missed, rounds float64
		for range runs {
			r, n := s.simulate(random, 60)
			rounds += float64(n)
			if s.missed(r) {
				missed++
			}

			if r.Choice != Inconclusive {
				decided++
				if s.wrong(r.Choice) {
					wrong++
				}
			}
		}

		n := float64(runs)
		t.Logf("%-30s decided %5.1f%%, wrong %.2f%%, interval missed %.2f%%, %.0f rounds",
			s.name, 100*decided/n, 100*wrong/n, 100*missed/n, rounds/n)
		if wrong/n > 0.02 || missed/n > 1-Confidence || decided/n < s.decidedMin || decided/n > s.decidedMax {
			t.Errorf("%s: a rate is outside its limits", s.name)
		}
	}
}

// TestKnownGains sweeps the gain of the largest size from 0 to 200%. The noise is what a quiet and a busy machine with
// two shared cores showed, and a default run on PostgreSQL has time for 75 rounds.
func TestKnownGains(t *testing.T) {
	testskip.Slow(t, testskip.MoreCases)

	runs := max(40, testskip.Scaled(t, 40))
	random := rand.New(rand.NewPCG(1, 2))
	for _, gain := range []float64{0, 0.05, 0.1, 0.15, 0.2, 0.26, 0.3, 0.5, 1, 2} {
		for _, share := range []float64{0.1, 1} { // The middle size achieves this share of the gain.
			for _, machine := range []struct {
				name           string
				noise, answers float64 // answers is the least fraction of runs that must recommend a size
			}{{"quiet", 0.1, 0.9}, {"busy", 0.15, 0.8}} {
				s := scenario{truth: []float64{1, 1 + share*gain, 1 + gain}, noise: machine.noise, outliers: 0.01}
				choices := map[int]int{}
				tooSlow := 0
				for range runs {
					r, _ := s.simulate(random, 75)
					choices[r.Choice]++
					if r.Choice != Inconclusive && s.tooSlow(r.Choice) {
						tooSlow++
					}
				}

				same := max(choices[0], choices[1], choices[2])
				t.Logf("throughputs %.2f, %s: choices %v, %d too slow", s.truth, machine.name, choices, tooSlow)

				// Between the thresholds and close to them, the answer may vary or take more rounds.
				clear := gain <= 0.1 || gain >= 0.3
				if 20*tooSlow >= runs || (clear && float64(same) < machine.answers*float64(runs)) {
					t.Errorf("throughputs %.2f, %s: choices %v, of which %d are too slow",
						s.truth, machine.name, choices, tooSlow)
				}
			}
		}
	}
}
