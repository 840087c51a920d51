package skip

import (
	"time"

	"seqd/engine/sequence"
	"seqd/engine/sequence/timeorder"
)

const (
	// reservedTime is how far ahead of the clock the old cluster may have returned values of a time-ordered
	// sequence, because of a crash.
	reservedTime = time.Second
	// onTimeSlack is how far the stored position of a time-ordered sequence can be ahead of Plan.Written although
	// the sequence was following the clock. It allows for the reserved values, the skew between the nodes' clocks,
	// and the rounding of Plan.Written to seconds.
	onTimeSlack = 3 * time.Second
)

// followClock corrects the choice for a time-ordered sequence. If the sequence was following the clock, the old
// cluster returned no value that encodes a future time, so no estimate is needed. Otherwise the estimate applies as
// it does to any sequence.
//
// By default, the sequence is advanced to the clock at once. The next nextval call would do that too, but the label
// might be removed before then.
func (p Plan) followClock(c *choice, layout timeorder.Layout, at sequence.State, left uint64) {
	_, known := p.age()
	onTime := known && layout.Time(at.LastValue) <= p.Written.Add(onTimeSlack).UnixMilli()

	gap := layout.Gap(c.seq.Params, at, p.Now.Add(reservedTime).UnixMilli())
	if gap >= left {
		// The clock has passed the limit. Do not move the sequence there, in case the clock is wrong.
		c.concern = exhausted
		return
	}

	if p.Steps == nil {
		if onTime {
			c.steps = 0
		}
		c.steps = max(c.steps, gap)
		c.after = sequence.Skip(c.seq.Params, at, c.steps)
	}

	switch {
	case c.steps >= left:
	case onTime:
		c.concern = noConcern
		c.estimate = 0
	default:
		c.concern = aheadOfClock
	}
}
