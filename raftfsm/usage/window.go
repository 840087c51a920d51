package usage

import (
	"math"
	"time"
)

// This file computes engine.SequenceUse.Current. Each node derives that rate from the changes of a row's one-minute
// sum, so it is neither stored nor sent, and does not depend on the release of the leader.

const (
	// idleAfter is the time without a new value after which the current rate is 0. It is also about the longest period
	// that the rate covers.
	idleAfter = int64(10 * time.Second / time.Microsecond)
	// countedEvery is the interval at which the leader counts values, and at which a follower receives the counts.
	countedEvery = int64(pollInterval / time.Microsecond)
)

// reading is a row's one-minute sum of the values that sessions have received, with or without a key.
type reading struct {
	at  int64 // by the leader's clock, in Unix microseconds
	sum float64
}

func (r *row) reading() reading { return reading{r.At, r.Sums[0] - r.Cached[0] + r.Keyed.Sums[0]} }

// remains returns the fraction of a one-minute sum that is left after the given number of microseconds.
func remains(micros int64) float64 { return math.Exp(-float64(micros) / 1e6 / spans[0]) }

// window holds the readings from which the current rate is measured.
type window struct {
	from, next reading // next replaces from when it is old enough
	changed    int64   // time of the last new value by this node's clock, in Unix microseconds
}

// advance records that new values have changed a row's reading.
func (w *window) advance(before, after reading, now int64) {
	switch {
	case now-w.changed > idleAfter: // The sequence was idle until the previous count.
		at := after.at - countedEvery
		w.from = reading{at, before.sum * remains(max(-countedEvery, at-before.at))}
		w.next = w.from
	case after.at == w.next.at: // The values from keys are added in a second step.
		w.next = after
	case after.at-w.next.at >= idleAfter/2:
		w.from = w.next
		w.next = after
	}

	w.changed = now
}

// rate returns the number of values per second between the start of the window and the last reading. The rate falls
// once the next reading is overdue.
func (w *window) rate(last reading, now int64) float64 {
	covered := last.at - w.from.at
	if now-w.changed > idleAfter || covered <= 0 {
		return 0
	}

	left := remains(covered)
	steady := max(0, last.sum-w.from.sum*left) / (spans[0] * (1 - left))
	overdue := max(0, now-w.changed-2*countedEvery)
	return steady * float64(covered) / float64(covered+overdue)
}
