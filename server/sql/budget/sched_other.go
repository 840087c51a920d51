//go:build !linux

package budget

import "time"

// nap sleeps for a duration well below a millisecond.
func nap(d time.Duration) { time.Sleep(d) }

// yieldThread does nothing, because offers are tuned to the scheduler of Linux.
func yieldThread() {}
