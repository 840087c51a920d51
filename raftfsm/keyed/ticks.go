package keyed

import "time"

// TickInterval is the period of leadership that one engine.Tick stands for.
const TickInterval = time.Minute

// RunTicks calls tick each time that the interval has passed on the monotonic clock, until stop is closed. A leader
// runs it while it serves. The function tick must return only when its log entry has been applied or can no longer
// be applied under this leadership.
//
// Invariant: two ticks are applied at least one interval apart, so a request never expires early. The interval
// therefore starts when the previous tick has finished, and ticks that were missed during a pause are not made up.
func RunTicks(interval time.Duration, stop <-chan struct{}, tick func()) {
	timer := time.NewTimer(interval)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-stop:
			return
		}
		tick()
		timer.Reset(interval)
	}
}
