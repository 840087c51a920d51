package pgserver

import (
	"context"
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testenv"
)

func TestStartCrashRestartStop(t *testing.T) {
	s := ForTest(t, Options{})
	ctx := t.Context()
	one := func(sql string) string {
		t.Helper()

		conn, err := pgconn.Connect(ctx, s.DSN("postgres"))
		must.OK(t, err)
		defer conn.Close(context.Background())

		res, err := conn.Exec(ctx, sql).ReadAll()
		must.OK(t, err)

		last := res[len(res)-1]
		if len(last.Rows) == 0 {
			return last.CommandTag.String()
		}

		return string(last.Rows[0][0])
	}

	if got := one("SHOW server_version_num"); got[:2] != "15" {
		t.Errorf("server_version_num = %s", got)
	}
	if got := one("SHOW fsync"); got != "off" {
		t.Errorf("fsync = %s", got)
	}
	if got := one("CREATE SEQUENCE s; SELECT nextval('s')"); got != "1" {
		t.Errorf("nextval = %s", got)
	}

	must.OK(t, s.Crash())
	must.OK(t, s.Restart())

	// PostgreSQL skips the values that it had reserved in its WAL, which proves that the stop was not clean.
	if got := one("SELECT nextval('s')"); got != "34" {
		t.Errorf("nextval after a crash = %s, want 34", got)
	}

	must.OK(t, s.Shutdown())
	must.OK(t, s.Restart())
	if got := one("SELECT nextval('s')"); got != "35" {
		t.Errorf("nextval after a clean stop = %s, want 35", got)
	}

	must.OK(t, s.Close())
	if _, err := os.Stat(s.dir); !os.IsNotExist(err) {
		t.Errorf("folder left behind: %v", err)
	}
}

// TestDataIsCopied checks that servers get their data from the cached result of initdb, unless RunInitdb is set, and
// that they do not see each other's changes.
func TestDataIsCopied(t *testing.T) {
	identifier := func(opts Options) (id int64) {
		conn := sqltest.Connect(t, ForTest(t, opts).DSN("postgres"))
		conn.Exec("CREATE SEQUENCE s; CHECKPOINT")
		must.OK(t, conn.QueryRow(t.Context(), "SELECT system_identifier FROM pg_control_system()").Scan(&id))
		return id
	}

	t.Setenv(testenv.CacheVariable, t.TempDir())

	first := identifier(Options{})
	copied := identifier(Options{})
	own := identifier(Options{RunInitdb: true})
	if copied != first || own == first {
		t.Errorf("the system identifiers are %d, %d and %d, want only the first two to be equal", first, copied, own)
	}
}
