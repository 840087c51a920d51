package repocheck

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/scenario"
)

// make test leaves the in-process cases to their packages, so a package that has scenario files but
// does not run them would go unnoticed.
func TestPackagesRunTheirScenarios(t *testing.T) {
	paths, err := scenario.Find(filepath.Join("..", ".."), scenario.InProcessPackages...)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		test := filepath.Join(strings.TrimSuffix(filepath.Dir(path), scenario.Dir), "scenario_test.go")
		if source, err := os.ReadFile(test); err != nil || !strings.Contains(string(source), "inprocess.RunScenarios(t)") {
			t.Errorf("no test runs %s: %s must call inprocess.RunScenarios", path, test)
		}
	}
}
