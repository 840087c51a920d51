package e2e

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/sqltest"
)

const (
	// deep statements either fail with 54001 on seqd, or have the same result as on PostgreSQL, whose parser stack can
	// overflow first ("memory exhausted", 42601).
	deep = "deep"
	// slow statements take PostgreSQL a minute, because its lexer rescans open comments, so they run only on seqd. seqd
	// takes milliseconds, but the time limit allows for a busy machine.
	slow = "slow"
	// big statements may be rejected by seqd with 54000.
	big = "big"
)

// hostile lists statements of extreme size or depth. A server may reject them, but must keep running.
var hostile = []struct {
	name string
	kind string
	sql  func() string
}{
	{"100,000 parentheses", deep, func() string {
		return "SELECT " + strings.Repeat("(", 100_000) + "1" + strings.Repeat(")", 100_000)
	}},
	{"100,000 open parentheses", deep, func() string { return "SELECT " + strings.Repeat("(", 100_000) }},
	{"a chain of 100,000 additions", deep, func() string { return "SELECT 1" + strings.Repeat("+1", 100_000) }},
	{"a chain of 100,000 ANDs", deep, func() string { return "SELECT true" + strings.Repeat(" AND true", 100_000) }},
	{"100,000 NOTs", deep, func() string { return "SELECT " + strings.Repeat("NOT ", 100_000) + "true" }},
	{"100,000 minus signs", deep, func() string { return "SELECT " + strings.Repeat("- ", 100_000) + "1" }},
	{"100,000 casts", deep, func() string { return "SELECT 1" + strings.Repeat("::int8", 100_000) }},
	{"50,000 nested calls", deep, func() string {
		return "SELECT " + strings.Repeat("abs(", 50_000) + "1" + strings.Repeat(")", 50_000)
	}},
	{"50,000 nested CASEs", deep, func() string {
		return "SELECT " + strings.Repeat("CASE WHEN true THEN ", 50_000) + "1" + strings.Repeat(" END", 50_000)
	}},
	{"20,000 nested subqueries", deep, func() string {
		return "SELECT " + strings.Repeat("(SELECT ", 20_000) + "1" + strings.Repeat(")", 20_000)
	}},
	{"100,000 nested comments", slow, func() string {
		return strings.Repeat("/*", 100_000) + strings.Repeat("*/", 100_000) + "SELECT 1"
	}},
	{"100,000 open comments", slow, func() string { return strings.Repeat("/*", 100_000) }},
	{"10 MB of a string", "", func() string { return "SELECT length('" + strings.Repeat("x", 10_000_000) + "')" }},
	{"10 MB of an open string", "", func() string { return "SELECT '" + strings.Repeat("x", 10_000_000) }},
	{"10 MB of semicolons", big, func() string { return strings.Repeat(";", 10_000_000) }},
	{"10 MB of blanks", "", func() string { return strings.Repeat(" ", 10_000_000) + "SELECT 1" }},
	{"10 MB of one name", "", func() string { return "CREATE SEQUENCE " + strings.Repeat("x", 10_000_000) }},
	{"1 MB of digits", "", func() string { return "CREATE SEQUENCE s START " + strings.Repeat("9", 1_000_000) }},
	{"200,000 digits in an expression", "", func() string { return "SELECT " + strings.Repeat("9", 200_000) }},
	{"1,000 options", "", func() string { return "CREATE SEQUENCE s" + strings.Repeat(" CACHE 1", 1_000) }},
	{"a name of 1,000 parts", "", func() string { return "SELECT nextval('" + strings.Repeat("a.", 1_000) + "a')" }},
	{"a dotted name of 1,000 parts", "", func() string { return "SELECT " + strings.Repeat("a.", 1_000) + "a" }},
	{"1,664 columns", "", func() string { return "SELECT 1" + strings.Repeat(", 1", 1_663) }},
	{"1,665 columns", "", func() string { return "SELECT 1" + strings.Repeat(", 1", 1_664) }},
	{"101 arguments", "", func() string { return "SELECT abs(1" + strings.Repeat(", 1", 100) + ")" }},
	{"100,000 items of IN", "", func() string { return "SELECT 1 IN (0" + strings.Repeat(", 0", 100_000) + ")" }},
	{"10,000 rows of VALUES", "", func() string {
		return "SELECT count(*) FROM (VALUES (1)" + strings.Repeat(", (1)", 9_999) + ") v"
	}},
	{"a parameter beyond all", "", func() string { return "SELECT $99999999999" }},
	{"a power without end", "", func() string { return "SELECT 9.9 ^ 9999999" }},
	{"a repeat without end", "", func() string { return "SELECT length(repeat('x', 2147483647))" }},
	{"lpad without end", "", func() string { return "SELECT length(lpad('x', 2000000000))" }},
}

// TestHostileInput sends the hostile statements to both servers and compares the SQLSTATEs.
func TestHostileInput(t *testing.T) {
	t.Parallel()

	pg := thePostgres(t)
	seqd := theSeqd(t)
	pgEnv, err := pg.Fresh(false)
	must.OK(t, err)
	defer pgEnv.Close()

	seqdEnv, err := seqd.Fresh(false)
	must.OK(t, err)
	defer func() { must.OK(t, seqdEnv.Close()) }()

	for _, tt := range hostile {
		t.Run(strings.ReplaceAll(tt.name, " ", "-"), func(t *testing.T) {
			sql := tt.sql()
			want := "answered"
			switch {
			case tt.kind != slow:
				want = outcome(t, pgEnv.Addr(), sql)
			case strings.Contains(tt.name, "open"):
				want = "42601"
			}

			began := time.Now()
			got := outcome(t, seqdEnv.Addr(), sql)
			allowed := (tt.kind == deep && got == "54001") || (tt.kind == big && got == "54000")
			if got != want && !allowed {
				t.Errorf("the outcomes differ: PostgreSQL: %s, seqd: %s", want, got)
			}
			if took := time.Since(began); tt.kind == slow && took > 15*time.Second {
				t.Errorf("the statement took %v, want at most 15s", took)
			}
		})
	}
}

// outcome runs a statement, and returns "answered" or the SQLSTATE. It appends a note if the session or the server no
// longer works afterward.
func outcome(t *testing.T, addr, sql string) string {
	dsn := "postgres://postgres@" + addr + "/postgres?sslmode=disable"
	conn := sqltest.Connect(t, dsn)
	defer conn.Close()

	out := cmp.Or(sqltest.Code(conn.TryExec("BEGIN;"+sql)), "answered")
	if err := conn.TryExec("ROLLBACK; SELECT 1"); err != nil {
		out += fmt.Sprintf(", and then %v", err)
	}
	if got := sqltest.Run(t, dsn, "SELECT 1").First(); got != "1" {
		out += ", and the server is gone"
	}

	return out
}
