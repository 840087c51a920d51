package feed

import (
	"fmt"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// TestChoiceOfNode checks that seqd feed skips a node that reports itself as read-only, as a node that cannot serve
// does. Two separate servers stand in for the nodes, so that the test can see which one was used.
func TestChoiceOfNode(t *testing.T) {
	t.Parallel()

	shop := database{servers(t)[0], "choice_of_node"}
	shop.create(t, 1)
	o := seqdserver.Options{Args: []string{"--cluster-listen", "off"}}
	readOnly := seqdserver.ForTest(t, o)
	writable := seqdserver.ForTest(t, o)
	run(t, readOnly.DSN(), "ALTER ROLE postgres SET default_transaction_read_only = on")
	both := fmt.Sprintf("host=127.0.0.1,127.0.0.1 port=%d,%d user=postgres", readOnly.Port(), writable.Port())

	once(t, append(feedArgs(readOnly.DSN(), shop), "--dry-run")) // Without a choice, a read-only node is accepted.
	if out, err := seqdserver.Run(append(feedArgs(both+" target_session_attrs=any", shop), "--once")...); err == nil {
		t.Errorf("with target_session_attrs=any, seqd feed skipped the first node:\n%s", out)
	}

	once(t, feedArgs(both, shop))
	if got := run(t, writable.DSN(), "SELECT count(*) > 0 FROM seqd_feed.blocks"); got != "t" {
		t.Error("the writable node has no record of the assigned ranges")
	}

	// A running feeder leaves a node that is read-only as soon as another one is available.
	run(t, writable.DSN(), "ALTER ROLE postgres SET default_transaction_read_only = on")
	f := &feeder{args: feedArgs(both, shop)}
	must.OK(t, f.start())
	t.Cleanup(func() { _ = f.kill9() })

	sqltest.Eventually(t, "seqd feed fails on the first node", func() bool {
		return strings.Contains(f.Tail(), "read-only")
	})
	run(t, writable.DSN()+"&default_transaction_read_only=off",
		"ALTER ROLE postgres RESET default_transaction_read_only")

	sqltest.Eventually(t, "seqd feed moves to the second node", func() bool {
		const sessions = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'seqd' AND backend_start < now() - interval '0.3 s'"
		return run(t, writable.DSN(), sessions) != "0"
	})
}
