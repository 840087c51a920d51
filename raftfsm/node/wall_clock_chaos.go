//go:build chaos

package node

import (
	"os"
	"path/filepath"
	"time"
)

// init lets the chaos test (cmd/e2e/chaos) shift the wall clock of one node. The file NODE.clock in the directory
// CHAOS_CLOCK_DIR contains the offset, such as "-3h".
func init() {
	dir := os.Getenv("CHAOS_CLOCK_DIR")
	if dir == "" || os.WriteFile(filepath.Join(dir, "clocks-supported"), nil, 0o600) != nil {
		return
	}

	chaosWall = func(node string) time.Time {
		text, _ := os.ReadFile(filepath.Join(dir, node+".clock"))
		offset, _ := time.ParseDuration(string(text)) // A missing file means no offset.
		return time.Now().Add(offset)
	}
}
