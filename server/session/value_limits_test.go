package session_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/server/session/sessiontest"
)

// The session must pass its Meter to functions, and to the input and output of values. Without it, each of these
// statements runs for minutes or allocates gigabytes.
func TestValuesAreMetered(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	server, err := sessiontest.Start(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	ctx := t.Context()
	c, err := pgconn.Connect(ctx, "postgres://postgres@"+server.Addr()+"/postgres?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(ctx)

	expect := func(what string, err error) {
		t.Helper()
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || (e.Code != "57014" && e.Code != "53200") {
			t.Errorf("%s: got %.200v, want a timeout or an exceeded memory limit", what, err)
		}
	}

	if err := c.Exec(ctx, "CREATE TABLE t (a numeric[]); COMMIT; SET statement_timeout = '50ms'").Close(); err != nil {
		t.Fatal(err)
	}

	nested := strings.Repeat("ROW(", 40) + `'"'` + strings.Repeat(")", 40)
	for _, sql := range []string{
		"SELECT repeat('a', 2000000) LIKE '%' || repeat('a', 1000000) || 'b'",
		"SELECT " + nested,
		"COPY (SELECT " + nested + ") TO STDOUT",
	} {
		expect(sql, c.Exec(ctx, sql).Close())
	}

	numbers := "{" + strings.Repeat("1e130000,", 100_000) + "1}"
	expect("Bind",
		c.ExecParams(ctx, "SELECT $1::numeric[] IS NULL", [][]byte{[]byte(numbers)}, nil, nil, nil).Read().Err)
	_, err = c.CopyFrom(ctx, strings.NewReader(numbers), "COPY t FROM STDIN")
	expect("COPY FROM", err)
}
