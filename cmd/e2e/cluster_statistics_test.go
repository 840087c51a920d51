package e2e

import (
	"fmt"
	"io"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// TestClusterSequenceStatistics checks that all nodes report the same statistics for a sequence. After the leader is
// killed, the statistics must still be exact: the returned and skipped values together account for the sequence's
// position.
func TestClusterSequenceStatistics(t *testing.T) {
	t.Parallel()

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{Nodes: clusterNodes})
	ask := func(node int, sql string) string {
		t.Helper()

		conn := sqltest.Connect(t, c.DSN(node), func(config *pgx.ConnConfig) {
			config.RuntimeParams["application_name"] = fmt.Sprintf("on node %d", node)
		})
		defer endSession(t, conn)

		return sqltest.Value[string](conn, sql)
	}

	const statistics = `SELECT concat_ws(' ', last_value, values_given, skipped_by_sessions, skipped_by_leader_change, skipped, last_application)
		FROM seqd.stat_sequences() WHERE sequencename = 'used'`

	// check waits until the leader has every report, because a query does not wait for a slow node. From then on, all
	// nodes must agree.
	check := func(want string, nodes ...int) {
		t.Helper()

		for range seqdserver.Attempts() {
			if ask(nodes[0], statistics) == want {
				break
			}
		}

		for _, node := range nodes {
			if got := ask(node, statistics); got != want {
				t.Fatalf("node %d: %s, want %s", node, got, want)
			}
		}
	}

	who := func(node int, value, want string) {
		t.Helper()
		got := ask(node,
			`SELECT concat_ws(' ', outcome, first, last, application, node) FROM seqd.who('used', `+value+`)`)
		if got != want {
			t.Errorf("node %d says of %s: %s, want %s", node, value, got, want)
		}
	}

	leader, err := c.Leader()
	must.OK(t, err)
	a, b := (leader+1)%clusterNodes, (leader+2)%clusterNodes
	conn := sqltest.Connect(t, c.DSN(a))
	conn.Exec("CREATE SEQUENCE used CACHE 5")
	conn.Exec("SECURITY LABEL FOR seqd ON SEQUENCE used IS 'audit=blocks'")

	for i, node := range []int{leader, b, a} {
		if v := ask(node, "SELECT nextval('used')::text"); v != fmt.Sprint(1+5*i) {
			t.Errorf("nextval on node %d = %s, want the first value of the next block", node, v)
		}
	}

	check(fmt.Sprintf("15 3 12 0 12 on node %d", a), leader, a, b)

	// The result is exact once every follower has received the statistics and answered with a new report. The audit
	// records of all nodes are then in the Raft log.
	sqltest.Eventually(t, "every node has a copy of the statistics", func() bool {
		return ask(leader, "SELECT exact::text FROM seqd.stat_sequences() WHERE sequencename = 'used'") == "true"
	})

	must.OK(t, c.Kill9(leader))
	on := func(node int) string { return fmt.Sprintf("on node %d %s", node, seqdserver.NodeID(node)) }
	for _, node := range []int{a, b} { // The survivors also know the values that the killed node returned.
		who(node, "1", "given 1 5 "+on(leader))
		who(node, "6", "given 6 10 "+on(b))
		who(node, "8", "cached by a session that ended without giving it 7 10 "+on(b))
		who(node, "20", "skipped by a change of the leader, unless it was given just before 16 37")
		who(node, "38", "not reached yet")
	}

	// As in PostgreSQL, the first fetch reserves its 5 values and 32 more: 1 to 37. The last 22 were never fetched.
	if v := ask(b, "SELECT nextval('used')::text"); v != "38" {
		t.Errorf("nextval after the leader was killed = %s, want 38", v)
	}

	check(fmt.Sprintf("42 4 16 22 38 on node %d", b), a, b)
}

// endSession closes a connection and waits until the server has closed it too, by which time the session has
// discarded its cached values. conn.Close alone returns before the server has read the Terminate message.
func endSession(t *testing.T, conn *sqltest.Conn) {
	t.Helper()

	raw, err := conn.PgConn().Hijack()
	must.OK(t, err)
	defer raw.Conn.Close()

	raw.Frontend.Send(&pgproto3.Terminate{})
	must.OK(t, raw.Frontend.Flush())
	_, err = io.Copy(io.Discard, raw.Conn)
	must.OK(t, err)
}
