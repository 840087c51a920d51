package daemon

import (
	"os"
	"runtime/debug"
	"testing"
)

// TestMain undoes the GOGC that make sets to speed up the tests, because it would turn off the server's own tuning.
func TestMain(m *testing.M) {
	_ = os.Unsetenv("GOGC")
	debug.SetGCPercent(100)
	m.Run()
}
