package bench

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"seqd/cmd/e2e/harness/must"
)

// execute runs SQL and returns the first column of the last result.
func execute(t testing.TB, dsn, sql string) string {
	t.Helper()

	conn, err := pgx.Connect(t.Context(), dsn)
	must.OK(t, err)
	defer conn.Close(context.Background())

	answers, err := conn.PgConn().Exec(t.Context(), sql).ReadAll()
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	if last := answers[len(answers)-1]; len(last.Rows) > 0 {
		return string(last.Rows[0][0])
	}

	return ""
}
