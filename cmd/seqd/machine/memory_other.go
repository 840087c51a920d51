//go:build !darwin

package machine

import (
	"os"
	"strconv"
	"strings"
)

// Memory returns the size of the physical memory in bytes, or 0 if it is unknown.
func Memory() int64 {
	text, _ := os.ReadFile("/proc/meminfo") // An unreadable file has no lines.
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) >= 2 && fields[0] == "MemTotal:" {
			kib, _ := strconv.ParseInt(fields[1], 10, 64) // The result is 0 if this is no number.
			return kib << 10
		}
	}

	return 0
}
