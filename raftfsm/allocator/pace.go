package allocator

import (
	"math"
	"math/bits"
	"time"

	"seqd/engine/sequence"
)

// Pace decides how many values to reserve or cache at a time. That amount is called the refill size. Under load,
// the size follows the rate at which values are used, so that one refill lasts for a given time. Without load, the
// size is 32, the number of values that PostgreSQL logs ahead.
type Pace struct {
	batch uint64        // Current refill size, in values.
	used  uint64        // Number of values used since the Step method was last called.
	at    time.Duration // Time of that call, or math.MinInt64 before the first.
}

// NewPace returns a Pace whose initial refill size is 32 values, the number that PostgreSQL logs ahead.
func NewPace() Pace { return Pace{batch: sequence.LogVals, at: math.MinInt64} }

func (p *Pace) begun() bool { return p.at != math.MinInt64 }

// Use records that n values were allocated.
func (p *Pace) Use(n uint64) { p.used = sequence.AddSaturated(p.used, n) }

// Step returns how many values to reserve or cache next. It measures the rate of use since the previous call, and
// aims for enough values to last for the given span.
//
// The result is bounded as follows:
//   - It is at most the given limit, but never less than 32.
//   - It is at most twice the previous result, so that a short burst does not cause a large refill.
//   - It is at least half the previous result, unless a second or more has passed since the previous call.
func (p *Pace) Step(now, span time.Duration, limit uint64) uint64 {
	if p.begun() {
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

	p.at = now
	p.used = 0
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
