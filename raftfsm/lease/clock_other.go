//go:build !linux && !darwin

package lease

import "time"

var started = time.Now()

// BootClock returns a monotonic time. On systems where this clock stops during a suspend, a cluster's leader may
// return values out of order after it resumes.
func BootClock() time.Duration { return time.Since(started) }

// BootID returns "", because this operating system has no supported way to identify a boot.
func BootID() string { return "" }
