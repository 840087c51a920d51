// Package seqsync tests seqd sync on real PostgreSQL and seqd servers.
package seqsync

import (
	"context"
	"testing"

	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/tooltest"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// trySync runs seqd sync, and returns what it printed and its exit status.
func trySync(from, to *tooltest.Database, flags ...string) (out string, exit int) {
	cmd := seqdserver.Cmd(context.Background(),
		append([]string{"sync", "--from", from.DSN(), "--to", to.DSN()}, flags...)...)
	text, _ := cmd.CombinedOutput()
	return string(text), cmd.ProcessState.ExitCode()
}
