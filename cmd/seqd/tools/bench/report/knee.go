package report

import "fmt"

// kneeShare is the fraction of the best throughput that defines the knee. Beyond the knee, a larger CACHE gains
// about 10% at most, which is within the noise of a small machine, and loses more values. Curvature-based methods
// such as Kneedle are sensitive to noise in neighboring points and to the measured range, whereas this rule depends
// only on the best throughput.
const kneeShare = 0.9

// kneeRule is the definition of the knee that reports show.
var kneeRule = fmt.Sprintf("The knee is the smallest CACHE at which a server reaches %.0f%% of its best throughput (using the median over all rounds).", 100*kneeShare)

// knee identifies the smallest CACHE that reaches kneeShare of the best throughput.
type knee struct {
	at int // index in the curve; -1 if there is no knee
	// low and high are the smallest and largest knee indexes of the individual rounds, which show the uncertainty.
	low, high int
	// open is set if the knee is the largest CACHE measured, so that a larger one might be faster still.
	open bool
}

// kneeOf finds the knee of a target's throughput curve. medians is ordered by increasing CACHE, and rounds[i] holds
// the per-round rates from which medians[i] was computed.
func kneeOf(medians []float64, rounds [][]float64) knee {
	k := knee{at: reaches(medians, kneeShare)}
	k.low, k.high = k.at, k.at
	if k.at < 0 {
		return k
	}
	k.open = k.at == len(medians)-1 && k.at > 0
	whole := len(rounds[0]) // number of rounds in which every CACHE was measured
	for _, r := range rounds {
		whole = min(whole, len(r))
	}
	for round := range whole {
		one := make([]float64, len(rounds))
		for i, r := range rounds {
			one[i] = r[round]
		}
		if at := reaches(one, kneeShare); at >= 0 {
			k.low, k.high = min(k.low, at), max(k.high, at)
		}
	}
	return k
}

// reaches returns the first index at which curve reaches the given fraction of its maximum, or -1 if all values are
// zero.
func reaches(curve []float64, share float64) int {
	best := 0.0
	for _, y := range curve {
		best = max(best, y)
	}
	for i, y := range curve {
		if best > 0 && y >= share*best {
			return i
		}
	}
	return -1
}
