// Package background keeps periodic work from delaying clients.
//
// A goroutine that computes for 10 ms delays a client by as much if the two share a P (see package oneproc), or if the
// kernel has put their threads on one core. runtime.Gosched does not help, because the scheduler polls the network only
// when no goroutine is runnable. The work therefore sleeps briefly at short intervals.
package background

import "time"

const (
	// burst is the time after which the work sleeps. In an idle process, each sleep lasts for about a millisecond, so a
	// shorter burst would make the work much slower.
	burst = 400 * time.Microsecond
	sleep = 100 * time.Microsecond
)

// Work is one run of a background task. The zero value is ready to use, and a nil Work never sleeps.
type Work struct {
	resumed time.Time
	slept   time.Duration
}

// Step sleeps if the task has run for a while. Call it between small steps, and without a lock that a client needs.
func (w *Work) Step() {
	if w == nil {
		return
	}

	switch now := time.Now(); {
	case w.resumed.IsZero():
		w.resumed = now
	case now.Sub(w.resumed) >= burst:
		time.Sleep(sleep)
		w.resumed = time.Now()
		w.slept += w.resumed.Sub(now)
	}
}

// Slept returns the total time that Step has slept.
func (w *Work) Slept() time.Duration {
	if w == nil {
		return 0
	}
	return w.slept
}
