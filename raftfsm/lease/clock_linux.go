package lease

import (
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// BootClock returns the time since the machine booted, including time spent suspended.
func BootClock() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic("could not read CLOCK_BOOTTIME: " + err.Error()) // CLOCK_BOOTTIME exists since Linux 2.6.39.
	}
	return time.Duration(t.Nano())
}

// BootID returns a string that uniquely identifies the current boot of the machine, or "" if it is unavailable.
func BootID() string {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}
