package node

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// TestMain keeps the data directories in memory if the machine has room. No test here can observe a sync, and on a disk
// the syncs take most of the time.
func TestMain(m *testing.M) {
	const memory = "/dev/shm"
	if free, _, err := freeSpace(memory); err == nil && free >= 1<<30 && unix.Access(memory, unix.W_OK) == nil {
		_ = os.Setenv("TMPDIR", memory) // On failure, the tests use the disk.
	}
	m.Run()
}
