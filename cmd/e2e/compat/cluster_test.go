package compat

import (
	"context"
	"fmt"
	"os/exec"
	"testing"

	"seqd/cmd/e2e/harness/clientenv"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/testskip"
)

// chooseNode prints the role of the node that asyncpg selects for each target. The leader's port is the last argument.
const chooseNode = `
import asyncio, asyncpg, sys
async def main(ports):
    for target in "any", "read-write", "primary", "standby":
        c = await asyncpg.connect(host=["127.0.0.1"] * len(ports), port=ports, user="postgres", target_session_attrs=target)
        print(target, "leader" if await c.fetchval("SHOW port") == str(ports[-1]) else "follower")
        await c.close()
asyncio.run(main([int(port) for port in sys.argv[1:]]))
`

// TestAsyncpgChoosesNode checks that read-write selects only the leader in asyncpg, as docs/clusters.md says. asyncpg
// asks for pg_is_in_recovery(), where libpq and pgx ask for transaction_read_only. TestTargetSessionAttrs covers those.
func TestAsyncpgChoosesNode(t *testing.T) {
	testskip.Slow(t, testskip.NeedsProgram)

	python := clientenv.Asyncpg.Require(t, "bin/python")
	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: 2, DataDir: t.TempDir()})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	cmd := exec.CommandContext(ctx, python, "-c", chooseNode, fmt.Sprint(c.Nodes[1].Port()),
		fmt.Sprint(c.Nodes[0].Port()))
	cmd.Env = environment(t.TempDir())

	out, err := cmd.CombinedOutput()
	want := "any follower\nread-write leader\nprimary leader\nstandby follower\n"
	if err != nil || string(out) != want {
		t.Errorf("asyncpg printed (%v):\n%s\nwant:\n%s", err, out, want)
	}
}
