//go:build !linux

package logsink

import "time"

// ExitIfCrashBlocks does nothing outside Linux.
func ExitIfCrashBlocks(tick time.Duration, status int) {}
