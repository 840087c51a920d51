package e2e

import (
	"context"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/testskip"
)

// TestRestartAppliesLogBeforeLogins checks that the changes that a node applied before a restart are in effect for its
// very first client after the restart. No client may log in before the node has applied them again.
func TestRestartAppliesLogBeforeLogins(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	const node = 2

	run := func(i int, sql string) {
		t.Helper()

		conn, err := pgx.Connect(t.Context(), c.DSN(i))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(context.Background())

		if _, err := conn.Exec(t.Context(), sql, pgx.QueryExecModeSimpleProtocol); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}

	run(0, "CREATE ROLE boss SUPERUSER LOGIN")
	run(node, "CHECKPOINT")
	run(0, "DROP ROLE boss")
	run(node, "CREATE SEQUENCE s") // After this, the node has applied both role changes.

	for range 5 {
		if err := errors.Join(c.Stop(node), c.Restart(node)); err != nil {
			t.Fatal(err)
		}

		config, err := pgx.ParseConfig(c.DSN(node))
		if err != nil {
			t.Fatal(err)
		}

		config.User = "boss"
		if conn, err := pgx.ConnectConfig(t.Context(), config); err == nil {
			_ = conn.Close(context.Background())
			t.Fatal("login as a role that was dropped before the restart succeeded, want an error")
		}

		run(node, "SELECT nextval('s')")
	}

	// Without the other nodes, the node cannot know whether it is up to date, so it refuses connections.
	if err := c.StopAll(); err != nil {
		t.Fatal(err)
	}
	if err := c.Restart(node); err != nil {
		t.Fatal(err)
	}

	var answer *pgconn.PgError
	if _, err := pgx.Connect(t.Context(), c.DSN(node)); !errors.As(err, &answer) || answer.Code != "57P03" {
		t.Errorf("connect while the other nodes are down: got %v, want 57P03 (cannot_connect_now)", err)
	}
}
