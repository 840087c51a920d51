package e2e

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
)

// TestClusterRevoke checks that a REVOKE on one node takes effect on all nodes at once, even for a session that still
// has cached values. When the privilege is granted again, the session continues with those values. This is case P7
// of the scenario file sequence_privileges.txt, on a cluster.
func TestClusterRevoke(t *testing.T) {
	t.Parallel()

	c := startVoters(t)
	connect := func(node int, user string) (conn *sqltest.Conn) {
		// A new role takes a moment to reach the other nodes.
		must.OK(t, sqltest.Retry(30*time.Second, func() (err error) {
			conn, err = sqltest.TryConnect(t, c.DSN(node)+"&user="+user)
			return err
		}))
		return conn
	}

	do := func(conn *sqltest.Conn, sql string) string {
		t.Helper()

		rows, err := conn.TryRows(sql)
		if e, ok := errors.AsType[*pgconn.PgError](err); ok {
			return e.Code + " " + e.Message
		}

		must.OK(t, err)
		return rows.First()
	}

	admin := connect(0, "postgres")
	admin.Exec("CREATE ROLE joe LOGIN; CREATE ROLE grp; CREATE ROLE member LOGIN IN ROLE grp; CREATE SEQUENCE s CACHE 100; CREATE SEQUENCE one; GRANT USAGE ON SEQUENCE s, one TO joe, grp")

	for _, user := range []string{"joe", "member"} {
		revoke := "REVOKE ALL ON SEQUENCE s FROM joe"
		grant := "GRANT UPDATE ON SEQUENCE s TO joe"
		if user == "member" {
			revoke = "REVOKE grp FROM member"
			grant = "GRANT grp TO member"
		}

		sessions := []*sqltest.Conn{connect(0, user), connect(1, user), connect(2, user)}
		next := make([]int, len(sessions))
		for i, session := range sessions {
			if _, err := fmt.Sscan(do(session, "SELECT nextval('s')"), &next[i]); err != nil {
				t.Fatal(err)
			}
		}

		for round := range 5 {
			for i, session := range sessions {
				next[i]++
				if got := do(session, "SELECT nextval('s')"); got != fmt.Sprint(next[i]) {
					t.Fatalf("%s on node %d, round %d: nextval = %s, want %d (the session's next cached value)",
						user, i, round, got, next[i])
				}
			}

			admin.Exec(revoke)
			for i, session := range sessions { // REVOKE has returned, so no session may receive another value.
				if got := do(session, "SELECT nextval('s')"); got != "42501 permission denied for sequence s" {
					t.Errorf("%s on node %d, round %d: nextval = %s after %s, want 42501 (insufficient_privilege)",
						user, i, round, got, revoke)
				}
			}

			admin.Exec(grant)
			for i, session := range sessions { // A GRANT may take a moment to reach the other nodes.
				for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(time.Millisecond) {
					if got := do(session, "SELECT has_sequence_privilege('s', 'USAGE, UPDATE')"); got == "t" {
						break
					}
					if time.Now().After(deadline) {
						t.Fatalf("timed out waiting for %s to regain the privilege on node %d", user, i)
					}
				}
			}
		}
	}
}
