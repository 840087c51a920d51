package e2e

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/ports"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// TestSecondClusterStops runs seqd init on the first node of a cluster, which has lost its data and has no --join,
// while the other node is down. When that node returns, the first must stop serving and say why.
func TestSecondClusterStops(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	admin := ports.AddrForTest(t)
	first := t.TempDir()
	peer := ports.AddrForTest(t)
	a := seqdserver.ForTest(t, seqdserver.Options{
		DataDir: first,
		Listen:  ports.AddrForTest(t),
		Args:    []string{"--admin-listen", admin, "--cluster-listen", peer},
	})
	b := seqdserver.ForTest(t, seqdserver.Options{
		DataDir: t.TempDir(),
		Args:    []string{"--cluster-listen", ports.AddrForTest(t), "--join", peer},
	})
	must.OK(t, errors.Join(b.Kill9(), a.Kill9(), os.RemoveAll(first), a.Init(), a.Restart()))

	conn := sqltest.Connect(t, a.DSN())
	conn.Exec("CREATE SEQUENCE s CACHE 1000000; SELECT nextval('s')")
	must.OK(t, b.Restart())

	const why = "address of a member of another cluster"
	sqltest.Eventually(t, "a rejected login", func() bool {
		c, err := pgx.Connect(t.Context(), a.DSN())
		if err == nil {
			_ = c.Close(t.Context())
		}
		return err != nil && strings.Contains(err.Error(), why) && strings.Contains(err.Error(), "57P03")
	})

	_, err := conn.PgConn().ReceiveMessage(t.Context())
	e := new(pgconn.PgError)
	if !errors.As(err, &e) || !strings.Contains(e.Message, why) || !strings.Contains(e.Hint, "--join") {
		t.Errorf("the session with cached values got %v, want an error that says why it was terminated", err)
	}

	health, err := seqdserver.Run("health", "--node", peer)
	if err == nil || !strings.Contains(health, why) {
		t.Errorf("seqd health: %v\n%s", err, health)
	}

	r, err := http.Get("http://" + admin + "/readyz")
	must.OK(t, err)
	defer r.Body.Close()

	body, _ := io.ReadAll(r.Body)
	if r.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(body), why) {
		t.Errorf("/readyz: %s: %s", r.Status, body)
	}
	if !strings.Contains(a.Tail(), "not serving: another cluster") {
		t.Errorf("the server log does not say why the node has stopped:\n%s", a.Tail())
	}

	must.OK(t, a.Stop())
}
