package main

import (
	"os/exec"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

func TestWorkflowsAndLauncherPassLinters(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)
	actionlint := clientenv.Linters.Require(t, "bin/actionlint")
	shellcheck := clientenv.Linters.Require(t, "bin/shellcheck")

	workflows, err := filepath.Glob("../../.github/workflows/*.yml")
	must.OK(t, err)
	seqdserver.Sources(t, workflows...) // This makes go test's cache depend on the files.

	for _, args := range [][]string{
		append([]string{actionlint, "-shellcheck", shellcheck}, workflows...),
		{shellcheck, "npm-launcher.sh"},
	} {
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", args[0], err, out)
		}
	}
}
