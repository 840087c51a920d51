//go:build !linux

package budget

import "time"

// nap sleeps for a duration well below a millisecond.
func nap(d time.Duration) { time.Sleep(d) }
