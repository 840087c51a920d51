package compat

import (
	"context"
	"os"
	"os/exec"
	"testing"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/manual"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// TestPythonExamplesPassLinters runs ruff on all Python examples, and mypy on those that need no ORM.
func TestPythonExamplesPassLinters(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	dir := manual.Path(t, "examples/python")
	seqdserver.Sources(t, dir+"/*.py") // This makes go test's cache depend on the files.

	run := func(linter string, args ...string) {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()

		cmd := exec.CommandContext(ctx, clientenv.Linters.Require(t, "bin/"+linter), args...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", linter, err, out)
		}
	}

	// ANN requires type annotations, and ANN401 would forbid Any.
	run("ruff", "check", "--isolated", "--no-cache", "--line-length=120", "--extend-select=E,ANN", "--ignore=ANN401")
	run("mypy", "--strict", "--cache-dir="+os.DevNull, "--python-executable="+clientenv.Python(t),
		"ids.py", "invoices.py")
}
