package config

import (
	"os"
	"testing"

	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

// TestMain hides this machine's service from the tests, and also the SEQD_ variables that testenv keeps.
func TestMain(m *testing.M) {
	ServiceFile = "testdata/missing/seqd.yaml"
	for _, name := range seqdVariables() {
		_ = os.Unsetenv(name)
	}
	os.Exit(m.Run())
}
