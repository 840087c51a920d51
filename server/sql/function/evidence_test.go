package function_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/must"
	_ "seqd/cmd/e2e/harness/testenv" // Hides the caller's environment.
	"seqd/server/session/sessiontest"
)

// TestAdvanceIsNoEvidenceAgainstDoubts checks the central rule. The tests of package keyext cover the others.
func TestAdvanceIsNoEvidenceAgainstDoubts(t *testing.T) {
	server, err := sessiontest.Start(slog.New(slog.DiscardHandler))
	must.OK(t, err)
	t.Cleanup(func() { _ = server.Close() })
	server.Hold()

	conn, err := pgconn.Connect(t.Context(), "postgres://postgres@"+server.Addr()+"/postgres?sslmode=disable")
	must.OK(t, err)
	exec := func(sql string) error { return conn.Exec(t.Context(), sql).Close() }

	must.OK(t, exec("CREATE SEQUENCE s"))
	must.OK(t, exec("SELECT seqd.advance('s', 9), seqd.set_doubts('s', 'why')"))
	if err := exec("SELECT seqd.resume('s')"); err == nil || !strings.Contains(err.Error(), "55000") {
		t.Errorf("with doubts: got %v, want 55000", err)
	}

	must.OK(t, exec("SELECT seqd.set_doubts('s', '')"))
	must.OK(t, exec("SELECT seqd.resume('s')"))
}
