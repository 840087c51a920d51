package storage

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestSpaceIgnoresTransferSize uses the block sizes of a bind mount in Docker Desktop.
func TestSpaceIgnoresTransferSize(t *testing.T) {
	free, total := spaceOf(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bfree: 60, Bavail: 10})
	if free != 10*4096 || total != 1000*4096 {
		t.Errorf("%d of %d bytes are free, want %d of %d", free, total, 10*4096, 1000*4096)
	}
}
