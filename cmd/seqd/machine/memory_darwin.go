package machine

import "golang.org/x/sys/unix"

// Memory returns the size of the physical memory in bytes, or 0 if it is unknown.
func Memory() int64 {
	size, _ := unix.SysctlUint64("hw.memsize") // The result is 0 after an error.
	return int64(size)
}
