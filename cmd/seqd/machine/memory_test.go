package machine

import (
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

// TestMemory checks that the size is known on this platform, and is in bytes.
func TestMemory(t *testing.T) {
	if got := Memory(); got < 256<<20 || got > 64<<40 {
		t.Errorf("got %d bytes", got)
	}
}
