package daemon

import (
	"os"
	"runtime/debug"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

// TestMain undoes the GOGC that make sets to speed up the tests, because it would turn off the server's own tuning.
func TestMain(m *testing.M) {
	_ = os.Unsetenv("GOGC")
	debug.SetGCPercent(100)
	m.Run()
}
