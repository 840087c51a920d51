package allocator

import (
	"math"
	"math/bits"
	"time"

	"seqd/engine/sequence"
)

// Pace adapts the size of a refill to the rate at which values are used. Under load, a refill is sized to last a
// given time. Otherwise it is the 32 values that PostgreSQL logs ahead.
type Pace struct {
	batch uint64 // Current refill size, in values.
	used  uint64 // Values used since the last Step.
	at    time.Duration
	begun bool
}

// NewPace returns a Pace that starts at the 32 values that PostgreSQL logs ahead.
func NewPace() Pace { return Pace{batch: sequence.LogVals} }

// Use records that n values were allocated.
func (p *Pace) Use(n uint64) { p.used = addSaturated(p.used, n) }

// Step returns the size of the next refill, chosen to last for span at the rate measured since the previous Step.
// The size is capped at limit, but is never less than 32. It at most doubles in each step, so that a short burst
// does not count as load. It at most halves, unless a second has passed since the previous step.
func (p *Pace) Step(now, span time.Duration, limit uint64) uint64 {
	if p.begun {
		last := max(now-p.at, 1)
		target := mulDiv(p.used, uint64(span), uint64(last))
		switch {
		case target > p.batch:
			p.batch = min(target, 2*p.batch)
		case last >= time.Second:
			p.batch = target
		default:
			p.batch = max(target, p.batch/2)
		}
		p.batch = max(sequence.LogVals, min(p.batch, limit))
	}
	p.begun, p.at, p.used = true, now, 0
	return p.batch
}

// mulDiv returns a * b / c without intermediate overflow, capped at math.MaxInt64.
func mulDiv(a, b, c uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	if hi >= c {
		return math.MaxInt64
	}
	q, _ := bits.Div64(hi, lo, c)
	return min(q, math.MaxInt64)
}
