package report

import "fmt"

// kneeShare defines the knee of a throughput curve, the point beyond which a larger CACHE gains little. The knee is
// the smallest CACHE that reaches this fraction of the best throughput. A larger CACHE loses more values and gains
// about 10% at most, which is within the noise of a small machine.
//
// Curvature-based methods such as Kneedle are not used, because they are sensitive to noise and to the measured
// range.
const kneeShare = 0.9

// kneeRule is the sentence with which reports explain "sufficient CACHE", which is their name for the knee.
var kneeRule = fmt.Sprintf("A CACHE setting is called sufficient if it is the smallest that gives %.0f%% of the server's best throughput. Each throughput is the median over all rounds.", 100*kneeShare)

// knee identifies the point of a throughput curve beyond which a larger CACHE gains little. It is the smallest
// CACHE that reaches 90% (kneeShare) of the best throughput.
type knee struct {
	at int // index of the knee in the list of measured CACHE settings; -1 if there is no knee
	// These fields show how much the best CACHE setting varies between rounds. It is computed again for each round
	// alone, and low and high are the smallest and the largest index found.
	low, high int
	// This field is true if the chosen CACHE setting is the largest one that was measured. An even larger CACHE
	// might then be faster.
	open bool
}

// kneeOf finds the smallest CACHE that comes close to a server's best throughput. Both arguments have one element
// per CACHE setting, in increasing order of CACHE. The first holds the median throughputs, and the second holds the
// throughputs of the individual rounds.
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
