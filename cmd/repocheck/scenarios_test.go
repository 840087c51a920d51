package repocheck

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/scenario"
)

// The end-to-end tests skip the in-process cases, so those cases would silently stop running if one of the tests
// that run them were removed.
func TestInProcessScenariosRun(t *testing.T) {
	for _, packages := range scenario.InProcessPackages {
		dir := packages
		pattern := "."
		if parent, ok := strings.CutSuffix(packages, "/*"); ok {
			dir = parent
			pattern = "*"
		}
		test := filepath.Join("..", "..", dir, "scenario_test.go")
		call := `inprocess.RunScenarios(t, "` + pattern + `")`
		if source, err := os.ReadFile(test); err != nil || !strings.Contains(string(source), call) {
			t.Errorf("no test runs the scenarios of %s: %s must call %s", packages, test, call)
		}
	}
}
