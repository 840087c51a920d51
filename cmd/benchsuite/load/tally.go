package load

import (
	"slices"
	"time"
)

// Tally accumulates the results of runs.
type Tally struct {
	Values    int64           // Number of values that the completed calls have allocated.
	Elapsed   time.Duration   // Time under load.
	Latencies []time.Duration // Latency of each completed call, in no particular order.
}

// Add adds the results of another tally.
func (t *Tally) Add(other *Tally) {
	t.Values += other.Values
	t.Elapsed += other.Elapsed
	t.Latencies = append(t.Latencies, other.Latencies...)
}

// Reset empties the tally. It keeps the memory, so that the next run need not allocate.
func (t *Tally) Reset() { *t = Tally{Latencies: t.Latencies[:0]} }

// Quantile returns the latency at quantile q, where 0 <= q < 1. It returns 0 if there are no latencies.
func (t *Tally) Quantile(q float64) time.Duration {
	if len(t.Latencies) == 0 {
		return 0
	}
	slices.Sort(t.Latencies)
	return t.Latencies[int(q*float64(len(t.Latencies)))]
}

// ShareOver returns the fraction of the calls that took longer than limit.
func (t *Tally) ShareOver(limit time.Duration) float64 {
	slow := 0
	for _, d := range t.Latencies {
		if d > limit {
			slow++
		}
	}

	return float64(slow) / float64(max(len(t.Latencies), 1))
}
