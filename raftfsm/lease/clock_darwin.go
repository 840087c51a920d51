package lease

import (
	"time"

	"golang.org/x/sys/unix"
)

// BootClock returns the time since the machine booted, including time spent suspended. Unlike Linux, macOS counts that
// time in CLOCK_MONOTONIC_RAW.
func BootClock() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &t); err != nil {
		panic("could not read CLOCK_MONOTONIC_RAW: " + err.Error()) // It exists since macOS 10.12.
	}
	return time.Duration(t.Nano())
}

// BootID returns a string that uniquely identifies the current boot of the machine, or "" if it is unavailable.
func BootID() string {
	id, err := unix.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return ""
	}
	return id
}
