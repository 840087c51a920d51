package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestCutOffNode checks how a node responds after it loses contact with the other nodes. nextval fails, because it
// needs the leader. Catalog lookups succeed with a warning, or fail if seqd.max_staleness is 0.
func TestCutOffNode(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVoters(t)
	var notices []*pgconn.Notice
	conn := sqltest.Connect(t, c.DSN(1), sqltest.OnNotice(func(n *pgconn.Notice) { notices = append(notices, n) }))

	conn.Exec("CREATE SEQUENCE s")
	conn.Exec("SET seqd.max_staleness = 0")
	conn.Exec("SELECT 's'::regclass")

	if len(notices) > 0 {
		t.Errorf("got the notice %s, want none while all nodes are up", notices[0].Message)
	}

	for _, i := range []int{0, 2} {
		if err := c.Kill9(i); err != nil {
			t.Fatal(err)
		}
	}

	time.Sleep(6 * time.Second)
	conn.Exec("SELECT 1")
	conn.WantCode("SELECT 's'::regclass", "57P03")
	conn.WantCode("SELECT nextval('s')", "57P03")
	conn.Exec("RESET seqd.max_staleness")
	conn.Exec("SELECT 's'::regclass")
	conn.Exec("SELECT 's'::regclass")

	if len(notices) != 1 || notices[0].Code != "01000" || notices[0].Severity != "WARNING" ||
		!strings.Contains(notices[0].Detail, "heard from the leader") {
		t.Errorf("got %d notices, want one warning about lost contact with the leader: %+v", len(notices), notices)
	}

	for _, i := range []int{0, 2} {
		if err := c.Restart(i); err != nil {
			t.Fatal(err)
		}
	}

	must.OK(t, sqltest.Retry(seqdserver.StartTimeout, func() error { return conn.TryExec("SELECT nextval('s')") }))

	conn.Exec("SET seqd.max_staleness = 0")
	conn.Exec("SELECT 's'::regclass")
	if len(notices) != 1 {
		t.Errorf("%+v", notices[1:])
	}
}
