package lease

import (
	"sync"
	"sync/atomic"
	"time"
)

// Clock measures the same time as BootClock at a tenth of the cost. The cost matters because BootClock is a system
// call, and a node in a cluster reads the clock for every request.
//
// Clock reads the boot clock once, and then extrapolates with the cheaper monotonic clock. That is accurate until
// the machine is suspended, because the monotonic clock stops during a suspend. The wall clock does not stop, so
// Clock detects a suspend by comparing the two. When they diverge, Clock reads the boot clock again. Setting the
// date also triggers a new reading, but does not affect the result. The result never decreases.
type Clock struct {
	boot func() time.Duration
	read func() instant
	base atomic.Pointer[calibration]
	mu   sync.Mutex // Held while base is replaced.
}

// instant is a simultaneous reading of the monotonic clock and the wall clock.
type instant struct{ monotonic, wall time.Duration }

// calibration records what the boot clock read at a given instant.
type calibration struct {
	at   instant
	boot time.Duration
}

// tolerance is the maximum error of Clock relative to the boot clock. Clock does not detect a machine suspend that
// is shorter than this. The error is negligible compared with the safety margin of a lease (240 ms).
const tolerance = time.Millisecond

// NewClock returns a Clock that follows BootClock.
func NewClock() *Clock {
	start := time.Now()
	read := func() instant {
		now := time.Now()
		return instant{monotonic: now.Sub(start), wall: time.Duration(now.UnixNano())}
	}
	return &Clock{boot: BootClock, read: read}
}

// Now returns the time since the machine booted, including time spent suspended.
func (c *Clock) Now() time.Duration {
	now := c.read()
	if base := c.base.Load(); base != nil && inStep(base.at, now) {
		return base.boot + now.monotonic - base.at.monotonic
	}
	return c.calibrate()
}

// inStep reports whether the wall clock and the monotonic clock have advanced by the same amount between two
// instants.
func inStep(from, to instant) bool {
	wall := to.wall - from.wall
	monotonic := to.monotonic - from.monotonic
	return (wall - monotonic).Abs() < tolerance
}

// calibrate reads the boot clock, and stores the reading as the base from which Clock extrapolates. It retries if
// the process was interrupted during the reading.
func (c *Clock) calibrate() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	for {
		before := c.read()
		boot := c.boot()
		after := c.read()
		if after.monotonic-before.monotonic >= tolerance || !inStep(before, after) {
			continue
		}

		// The clock must never go back, so the new base is at least what the old one would yield.
		if old := c.base.Load(); old != nil {
			boot = max(boot, old.boot+after.monotonic-old.at.monotonic)
		}

		c.base.Store(&calibration{at: after, boot: boot})
		return boot
	}
}
