package offline

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

// create returns the SQL that creates an offline sequence. The options follow "offline=".
func create(name, options string) string {
	return fmt.Sprintf("CREATE SEQUENCE %s; %s", name, label(name, options))
}

func label(name, options string) string {
	return fmt.Sprintf("SECURITY LABEL FOR seqd ON SEQUENCE %s IS 'order=node offline=%s';", name, options)
}

// cluster has three voters. All roles except postgres log in with SCRAM.
type cluster struct {
	*seqdserver.Cluster
	t *testing.T
}

func startCluster(t *testing.T) cluster {
	t.Helper()
	rules := filepath.Join(t.TempDir(), "pg_hba.conf")
	must.OK(t, os.WriteFile(rules,
		[]byte("host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n"), 0o600))
	o := seqdserver.ClusterOptions{
		DataDir: t.TempDir(),
		Args:    []string{"--hba-file", rules, "--admin-listen", "127.0.0.1:0"},
	}
	return cluster{seqdserver.ClusterForTest(t, o), t}
}

// roles returns the leader and the two followers.
func (c cluster) roles() (leader, follower, other int) {
	c.t.Helper()
	leader, err := c.Leader()
	must.OK(c.t, err)
	return leader, (leader + 1) % 3, (leader + 2) % 3
}

// canServeOffline matches the metrics of a node that can serve all offline sequences for at least a second.
var canServeOffline = regexp.MustCompile(`(?m)^seqd_offline_remaining_seconds [1-9][0-9.]*$`)

// awaitLeases waits until a node has a lease and cached values for every offline sequence. It does not log in.
func (c cluster) awaitLeases(node int) {
	c.t.Helper()
	must.OK(c.t, c.AwaitApplied())

	sqltest.Eventually(c.t, "the node can serve offline", func() bool {
		r, err := http.Get("http://" + c.Nodes[node].AdminAddr() + "/metrics")
		must.OK(c.t, err)
		defer r.Body.Close()
		metrics, err := io.ReadAll(r.Body)
		must.OK(c.t, err)
		return canServeOffline.Match(metrics)
	})
}

// client is a connection that collects its notices.
type client struct {
	*sqltest.Conn
	t       *testing.T
	notices chan *pgconn.Notice
}

// dial connects to a server. The options can change the configuration.
func dial(t *testing.T, dsn string, options ...func(*pgx.ConnConfig)) (client, error) {
	notices := make(chan *pgconn.Notice, 100)
	options = append(options, sqltest.OnNotice(func(n *pgconn.Notice) { notices <- n }))

	conn, err := sqltest.TryConnect(t, dsn, options...)
	if err != nil {
		return client{}, err
	}

	conn.Timeout = seqdserver.StartTimeout // A statement must not wait until a lease of one hour expires.
	return client{conn, t, notices}, nil
}

func connect(t *testing.T, dsn string) client {
	t.Helper()
	c, err := dial(t, dsn)
	must.OK(t, err)
	return c
}

// wantError returns the server's error, after checking its SQLSTATE.
func wantError(t *testing.T, what string, err error, code string) *pgconn.PgError {
	t.Helper()
	var e *pgconn.PgError
	if !errors.As(err, &e) || e.Code != code {
		t.Fatalf("%s: got %v, want %s", what, err, code)
	}
	return e
}
