package decide

import (
	"math"
	"slices"
)

// Interval is an estimated ratio with its confidence interval. Ratio is NaN if there are no measurements. Low is 0
// and High is +Inf if there are too few measurements for the confidence level.
type Interval struct {
	Ratio, Low, High float64
	Rounds           int // number of paired measurements
}

// Bounded reports whether there were enough measurements for a confidence interval.
func (v Interval) Bounded() bool { return !math.IsInf(v.High, 1) }

// Paired estimates the ratio of the measurements in above to those in below. Elements with the same index belong to
// the same round. A round is ignored unless both of its measurements are positive. The interval misses the true
// ratio with a probability of at most alpha.
//
// Paired computes one ratio per round, because a slowdown during a round affects both measurements alike. It
// combines the logarithms of the ratios with the Hodges-Lehmann estimator, which is the median of the averages of
// all pairs. That estimator resists outliers like a plain median, but varies less. The interval comes from the
// Wilcoxon signed-rank test, and assumes that the logarithms are independent and symmetrically distributed. See
// Hollander, Wolfe and Chicken, Nonparametric Statistical Methods, sections 3.2 and 3.3.
func Paired(above, below []float64, alpha float64) Interval {
	var logs []float64
	for i := range min(len(above), len(below)) {
		if above[i] > 0 && below[i] > 0 {
			logs = append(logs, math.Log(above[i]/below[i]))
		}
	}

	v := Interval{Ratio: math.NaN(), High: math.Inf(1), Rounds: len(logs)}
	if len(logs) == 0 {
		return v
	}

	means := make([]float64, 0, len(logs)*(len(logs)+1)/2)
	for i, a := range logs {
		for _, b := range logs[i:] {
			means = append(means, (a+b)/2)
		}
	}

	slices.Sort(means)
	n := len(means)
	v.Ratio = math.Exp((means[(n-1)/2] + means[n/2]) / 2)

	if k := signedRank(len(logs), alpha); k > 0 {
		v.Low = math.Exp(means[k-1])
		v.High = math.Exp(means[n-k])
	}

	return v
}

// signedRank returns the rank k that defines the Wilcoxon confidence interval for n rounds. The interval extends
// from the k-th smallest to the k-th largest of the pairwise means. k is the largest rank with P(W < k) <= alpha/2,
// where W is the Wilcoxon statistic. It is 0 if n is too small for a confidence interval.
func signedRank(n int, alpha float64) int {
	const exact = 50 // For more rounds than this, the normal approximation is accurate enough.
	total := n * (n + 1) / 2
	if n > exact {
		z := math.Sqrt2 * math.Erfinv(1-alpha)
		return max(0, int(float64(total)/2-z*math.Sqrt(float64(total)*float64(2*n+1)/12)))
	}

	// ways[t] is the number of subsets of the ranks whose sum is t.
	ways := make([]float64, total/2+1)
	ways[0] = 1

	for rank := 1; rank <= n; rank++ {
		for t := len(ways) - 1; t >= rank; t-- {
			ways[t] += ways[t-rank]
		}
	}

	k := 0
	below := 0.0
	for t := range ways {
		below += ways[t]
		if below > math.Ldexp(alpha/2, n) {
			break
		}
		k = t + 1
	}

	return k
}
