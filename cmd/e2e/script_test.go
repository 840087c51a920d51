package e2e

import (
	"context"
	"os/exec"
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/seqd/tools/proc"
)

// runScript runs shell commands in a directory with additional variables, and returns their output. They must succeed.
func runScript(t *testing.T, dir, script string, env ...string) string {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), seqdserver.StartTimeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-ec", script)
	cmd.Dir, cmd.Env = dir, append(proc.Environment(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s\n%v\n%s", script, err, out)
	}

	return string(out)
}
