package sql_test

import (
	"testing"

	"seqd/cmd/e2e/harness/inprocess"
	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
)

// TestScenarios runs the scenario files of all packages below this directory. It is not in those packages because a
// scenario needs a server, and go test would compile the whole server again for each package that has internal tests.
func TestScenarios(t *testing.T) { inprocess.RunScenarios(t, "*") }
