package offline

import (
	"context"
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
	must.OK(t, os.WriteFile(rules, []byte("host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n"), 0o600))
	o := seqdserver.ClusterOptions{DataDir: t.TempDir(), Args: []string{"--hba-file", rules, "--admin-listen", "127.0.0.1:0"}}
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

	seqdserver.Eventually(c.t, "the node can serve offline", func() bool {
		r, err := http.Get("http://" + c.Nodes[node].AdminAddr() + "/metrics")
		must.OK(c.t, err)
		defer r.Body.Close()
		metrics, err := io.ReadAll(r.Body)
		must.OK(c.t, err)
		return canServeOffline.Match(metrics)
	})
}

type client struct {
	*pgx.Conn
	t       *testing.T
	notices chan *pgconn.Notice
}

// dial connects to a server. The function edit can change the configuration, and may be nil.
func dial(t *testing.T, dsn string, edit func(*pgx.ConnConfig)) (client, error) {
	t.Helper()

	config, err := pgx.ParseConfig(dsn)
	must.OK(t, err)
	c := client{t: t, notices: make(chan *pgconn.Notice, 100)}
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { c.notices <- n }

	if edit != nil {
		edit(config)
	}
	if c.Conn, err = pgx.ConnectConfig(t.Context(), config); err == nil {
		t.Cleanup(func() { _ = c.PgConn().Conn().Close() })
	}

	return c, err
}

func connect(t *testing.T, dsn string) client {
	t.Helper()
	c, err := dial(t, dsn, nil)
	must.OK(t, err)
	return c
}

// try runs SQL. It gives up long before a lease of one hour expires.
func (c client) try(sql string) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), seqdserver.StartTimeout)
	defer cancel()
	_, err := c.Exec(ctx, sql)
	return err
}

func (c client) exec(sql string) {
	c.t.Helper()
	if err := c.try(sql); err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}
}

// values returns the only column of a query.
func (c client) values(sql string, args ...any) []int64 {
	c.t.Helper()
	rows, _ := c.Query(c.t.Context(), sql, args...) // CollectRows returns the error.
	values, err := pgx.CollectRows(rows, pgx.RowTo[int64])
	if err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}

	return values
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
