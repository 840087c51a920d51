package oneproc

import "time"

const (
	// burst is the time after which the work sleeps. In an idle process, each sleep lasts for about a millisecond, so a
	// shorter burst would make the work much slower.
	burst = 400 * time.Microsecond
	sleep = 100 * time.Microsecond
)

// Background keeps one run of a periodic task from delaying clients. The zero value is ready to use, and a nil
// Background never sleeps.
//
// A goroutine that computes for 10 ms delays a client by as much if the two share a P, or if the kernel has put their
// threads on one core. runtime.Gosched does not help, because the scheduler polls the network only when no goroutine is
// runnable. The task therefore sleeps briefly at short intervals.
type Background struct {
	resumed time.Time
	slept   time.Duration
}

// Step sleeps if the task has run for a while. Call it between small steps, and without a lock that a client needs.
func (b *Background) Step() {
	if b == nil {
		return
	}

	switch now := time.Now(); {
	case b.resumed.IsZero():
		b.resumed = now
	case now.Sub(b.resumed) >= burst:
		time.Sleep(sleep)
		b.resumed = time.Now()
		b.slept += b.resumed.Sub(now)
	}
}

// Slept returns the total time that Step has slept.
func (b *Background) Slept() time.Duration {
	if b == nil {
		return 0
	}
	return b.slept
}
