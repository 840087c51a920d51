package feed

import (
	"seqd/cmd/seqd/tools/pginspect"
	"time"
)

// usageRate estimates how many values per second a sequence uses.
type usageRate struct {
	at        time.Time
	start     int64 // The sequence's START at the last measurement. It changes with each new block of values.
	last      int64
	perSecond float64
}

// measure updates the estimate from the current position of s. The estimate rises immediately and decays slowly.
// Values that s skips by moving to another block are not counted as used.
func (p *usageRate) measure(now time.Time, s *pginspect.Sequence) {
	if !p.at.IsZero() && s.Start == p.start {
		seconds := now.Sub(p.at).Seconds()
		moved := (float64(s.Last) - float64(p.last)) / float64(s.Increment)
		if seconds <= 0 {
			return
		}
		if rate := moved / seconds; moved >= 0 {
			p.perSecond = max(rate, p.perSecond+(rate-p.perSecond)*min(seconds/600, 1))
		}
	}

	p.at = now
	p.last = s.Last
	p.start = s.Start
}

// lasts returns how long the given number of values lasts at the estimated rate, up to ten years.
func (p *usageRate) lasts(values uint64) time.Duration {
	const most = 10 * 365 * 24 * time.Hour
	if seconds := float64(values) / max(p.perSecond, 1e-9); seconds < most.Seconds() {
		return time.Duration(seconds * float64(time.Second))
	}
	return most
}
