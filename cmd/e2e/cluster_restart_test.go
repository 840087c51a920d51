package e2e

import (
	"errors"
	"testing"

	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestRestartAppliesLogBeforeLogins checks that the changes that a node applied before a restart are in effect for its
// very first client after the restart. No client may log in before the node has applied them again.
func TestRestartAppliesLogBeforeLogins(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	const node = 2

	sqltest.Run(t, c.DSN(0), "CREATE ROLE boss SUPERUSER LOGIN")
	sqltest.Run(t, c.DSN(node), "CHECKPOINT")
	sqltest.Run(t, c.DSN(0), "DROP ROLE boss")
	sqltest.Run(t, c.DSN(node), "CREATE SEQUENCE s") // After this, the node has applied both role changes.

	for range 5 {
		if err := errors.Join(c.Stop(node), c.Restart(node)); err != nil {
			t.Fatal(err)
		}

		if _, err := sqltest.TryConnect(t, c.DSN(node)+"&user=boss"); err == nil {
			t.Fatal("login as a role that was dropped before the restart succeeded, want an error")
		}

		sqltest.Run(t, c.DSN(node), "SELECT nextval('s')")
	}

	// Without the other nodes, the node cannot know whether it is up to date, so it refuses connections.
	if err := c.StopAll(); err != nil {
		t.Fatal(err)
	}
	if err := c.Restart(node); err != nil {
		t.Fatal(err)
	}

	if _, err := sqltest.TryConnect(t, c.DSN(node)); sqltest.Code(err) != "57P03" {
		t.Errorf("connect while the other nodes are down: got %v, want 57P03 (cannot_connect_now)", err)
	}
}
