// Package decide chooses a CACHE size from throughput measurements. It reads no clock, random numbers or files, so
// a saved run always gives the same answer as the run itself.
//
// # Rule
//
// A larger CACHE loses more values and returns most of them out of order, so it must gain much to be recommended. Every
// condition below must hold for a whole confidence interval, not only for the estimate.
//
//   - A size is too small if a larger size is more than 10% faster (MinGain).
//   - A size is sufficient if no larger size is more than 25% faster (MaxGain). Larger sizes that are themselves too
//     small are ignored, because another size is faster than they are.
//   - A size is worthwhile if it is more than 10% faster than the smallest size. It is pointless if it is not, and is
//     at most 25% faster: it would cost the order of the values and gain little.
//   - The answer is the smallest measured size, if that size is sufficient. Otherwise it is the first size that is
//     neither too small nor pointless, if that size is sufficient and worthwhile.
//   - In all other cases a large gain is still open, and the result is inconclusive. The measurements may still bound
//     the answer: it is at least that first size, and at most the next size that is sufficient.
//
// If the true gain is between 10% and 25%, either answer is acceptable. With a single threshold, no number of rounds
// could decide a gain that is close to it. Two runs can therefore choose different sizes, which Result.Plausible lists.
//
// # Repeated checks
//
// A benchmark that checks a 95% interval after every round and stops at the first clear result is wrong far more
// often than 5% of the time. The caller must therefore check only after the rounds for which IsCheckpoint is true,
// and once more when its time is up. The error probability of 5% is divided evenly among these checks and among all
// pairs of sizes (Bonferroni correction). With a probability of at least 95%, all intervals of one target and
// workload then contain the true ratios at every check, in which case the answer is correct.
package decide

import (
	"math"
	"slices"
)

const (
	// MinGain is the throughput gain that justifies a larger CACHE.
	MinGain = 0.10
	// MaxGain is the largest throughput gain that a recommendation may give up.
	MaxGain = 0.25
	// Confidence is the probability that all intervals of a decision contain the true ratios.
	Confidence = 0.95
	// FirstCheckpoint is the number of rounds after which the caller first checks the result.
	FirstCheckpoint = 15
	// LastCheckpoint is the number of rounds after which the caller stops, even if the result is inconclusive.
	LastCheckpoint = 250
)

var checkpoints = []int{FirstCheckpoint, 22, 33, 50, 75, 112, 168, LastCheckpoint}

// IsCheckpoint reports whether the caller may check the result, and act on it, after the given number of rounds.
func IsCheckpoint(rounds int) bool { return slices.Contains(checkpoints, rounds) }

// Inconclusive is the value of Result.Choice if the measurements do not support any recommendation.
const Inconclusive = -1

// Result is the decision for one target and workload. Its indexes are those of the argument of Cache.
type Result struct {
	Choice int // index of the recommended size, or Inconclusive
	// AtLeast and AtMost bound an inconclusive answer. They are the first and the last index if nothing is known.
	AtLeast, AtMost int
	Gains           []Interval // throughput of each size relative to the smallest size
	// Headroom is the upper bound of the throughput of any larger size relative to the recommended size. It is 0 if
	// no larger size was measured or the result is inconclusive.
	Headroom float64
	// TooSmall reports for each size whether a larger size is clearly faster. Further measurements of such a size
	// cannot change the answer, unless it is the smallest size.
	TooSmall []bool
	// Plausible lists the sizes that another run could correctly choose, in increasing order.
	Plausible []int
	// RoundsNeeded estimates the total number of rounds that would decide an inconclusive result. It is 0 if even 16
	// times as many rounds would probably not be enough.
	RoundsNeeded int
}

// Cache applies the rule. rates[i][r] is the throughput of size i in round r, or 0 if it was not measured. The sizes
// must be in increasing order. With fewer than two sizes, the result is inconclusive.
func Cache(rates [][]float64) Result {
	n := len(rates)
	if n < 2 {
		return Result{Choice: Inconclusive, TooSmall: make([]bool, n)}
	}

	alpha := (1 - Confidence) / float64((len(checkpoints)+1)*n*(n-1)/2)
	known := map[[2]int]Interval{}
	ratio := func(larger, smaller int) Interval {
		v, ok := known[[2]int{larger, smaller}]
		if !ok {
			v = Paired(rates[larger], rates[smaller], alpha)
			known[[2]int{larger, smaller}] = v
		}
		return v
	}

	r := apply(n, ratio)
	r.Plausible = plausible(n, ratio)

	rounds := 0
	for i := range rates {
		r.Gains = append(r.Gains, ratio(i, 0))
		rounds = max(rounds, r.Gains[i].Rounds)
	}

	switch {
	case r.Choice != Inconclusive:
	case signedRank(rounds, alpha) == 0:
		r.RoundsNeeded = max(FirstCheckpoint, 2*rounds)
	default:
		r.RoundsNeeded = rounds * factorNeeded(n, ratio)
	}

	return r
}

// apply applies the rule to n sizes. The function ratio compares the throughput of two of them.
func apply(n int, ratio func(larger, smaller int) Interval) Result {
	r := Result{Choice: Inconclusive, TooSmall: make([]bool, n)}
	for i := range n {
		for j := n - 1; j > i && !r.TooSmall[i]; j-- {
			r.TooSmall[i] = ratio(j, i).Low > 1+MinGain
		}
	}

	headroom := func(i int) (most float64) {
		for j := i + 1; j < n; j++ {
			if !r.TooSmall[j] {
				most = max(most, ratio(j, i).High)
			}
		}
		return most
	}

	worthwhile := func(i int) bool { return ratio(i, 0).Low > 1+MinGain }
	pointless := func(i int) bool { return i > 0 && !worthwhile(i) && ratio(i, 0).High <= 1+MaxGain }
	first := 0
	for first < n-1 && (r.TooSmall[first] || pointless(first)) {
		first++
	}

	for _, i := range []int{0, first} {
		if headroom(i) <= 1+MaxGain && (i == 0 || worthwhile(i)) {
			r.Choice, r.Headroom = i, headroom(i)
			return r
		}
	}

	r.AtLeast = first
	r.AtMost = min(first+1, n-1)
	for r.TooSmall[r.AtMost] || headroom(r.AtMost) > 1+MaxGain { // The largest size always ends the loop.
		r.AtMost++
	}

	return r
}

// factorNeeded returns how many times as many rounds would decide the result, or 0 if it finds no such factor. It
// assumes that the estimates stay the same, and that the intervals shrink with the square root of the rounds.
func factorNeeded(n int, ratio func(larger, smaller int) Interval) int {
	for factor := 2; factor <= 16; factor *= 2 {
		shrink := 1 / math.Sqrt(float64(factor))
		narrower := func(larger, smaller int) Interval {
			v := ratio(larger, smaller)
			if v.Bounded() {
				v.Low = v.Ratio * math.Pow(v.Low/v.Ratio, shrink)
				v.High = v.Ratio * math.Pow(v.High/v.Ratio, shrink)
			}
			return v
		}
		if apply(n, narrower).Choice != Inconclusive {
			return factor
		}
	}

	return 0
}
