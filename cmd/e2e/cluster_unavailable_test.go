package e2e

import (
	"errors"
	"io"
	"net/http"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

var adminPort = regexp.MustCompile(`address=(http://\S+)`)

// ready returns the node's response to /readyz, the readiness check for load balancers.
func ready(t *testing.T, s *seqdserver.Server) (code int, text string) {
	t.Helper()

	all := adminPort.FindAllStringSubmatch(s.Tail(), -1)
	if all == nil {
		t.Fatalf("the server log does not show the admin port:\n%s", s.Tail())
	}

	r, err := http.Get(all[len(all)-1][1] + "/readyz")
	must.OK(t, err)
	defer r.Body.Close()

	b, err := io.ReadAll(r.Body)
	must.OK(t, err)
	return r.StatusCode, string(b)
}

// TestLastNodeReportsLostQuorum kills two of three nodes. The third node must explain the lost quorum in its server
// log, in /readyz and in errors to clients, and must serve again when one node is back.
func TestLastNodeReportsLostQuorum(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := startVotersWith(t, seqdserver.ClusterOptions{Args: []string{"--admin-listen", "127.0.0.1:0"}})
	conn := sqltest.Connect(t, c.DSN(0))
	conn.Exec("CREATE SEQUENCE s")
	if code, text := ready(t, c.Nodes[0]); code != 200 {
		t.Errorf("/readyz with all nodes up: got %d %s, want 200", code, text)
	}

	must.OK(t, c.Kill9(1))
	must.OK(t, c.Kill9(2))
	why := regexp.MustCompile(`no quorum: 2 of 3 voters unreachable \(node[23] at \S+, node[23] at \S+\)`)

	var code int
	var text string
	for range seqdserver.Attempts() {
		code, text = ready(t, c.Nodes[0])
		if code == 503 {
			break
		}
	}

	if code != 503 || !why.MatchString(text) {
		t.Errorf("/readyz without a quorum: got %d %s, want 503 and the reason", code, text)
	}
	if !why.MatchString(c.Nodes[0].Tail()) {
		t.Errorf("the server log does not explain the lost quorum:\n%s", c.Nodes[0].Tail())
	}

	var told *pgconn.PgError
	err := conn.TryExec("SELECT nextval('s')")
	if !errors.As(err, &told) || told.Code != "57P03" || !why.MatchString(told.Detail) {
		t.Errorf("nextval without a quorum: got %v (%+v), want 57P03 (cannot_connect_now) and the reason", err, told)
	}

	must.OK(t, c.Restart(1))
	conn.Exec("SELECT nextval('s')")

	for range seqdserver.Attempts() {
		code, text = ready(t, c.Nodes[0])
		if code == 200 {
			break
		}
	}

	if code != 200 {
		t.Errorf("/readyz after the quorum was restored: got %d %s, want 200", code, text)
	}
}
