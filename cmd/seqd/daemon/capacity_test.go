package daemon

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

// PostgreSQL has no limits on stored data, so these tests are not scenarios.

// fill returns a statement that inserts rows of about 1 kB each. It returns their number.
func fill(table string, rows int) string {
	return fmt.Sprintf("WITH i AS (INSERT INTO %s SELECT g, repeat('x', 1000) FROM generate_series(1, %d) g RETURNING 1) SELECT count(*) FROM i", table, rows)
}

func TestTableMemoryCountsLiveRows(t *testing.T) {
	testskip.Slow(t, testskip.TakesLong)

	s := startSQL(t, "--table-memory", "1MiB")
	const create, ok = "CREATE TABLE t (n int, filler text); ", "; SELECT 'ok'"
	answers(t, s.connect("postgres"), []answer{
		{create + fill("t", 900), "900"},
		{fill("t", 200), "53200"},
		{strings.Repeat("UPDATE t SET n = n + 0; ", 3) + ok, "ok"},
		{strings.Repeat("UPDATE t SET n = 1 WHERE n = 1; ", 1200) + ok, "ok"},
		{"BEGIN; " + strings.Repeat("SAVEPOINT p; UPDATE t SET n = n + 0; RELEASE p; ", 3) + "COMMIT" + ok, "53200"},
		{"ROLLBACK; BEGIN; " + strings.Repeat("SAVEPOINT p; UPDATE t SET n = n + 0 WHERE n <= 300; RELEASE p; ", 9) +
			"COMMIT" + ok, "ok"},
		// Each savepoint that is not released keeps its own version of the rows.
		{"BEGIN; " + strings.Repeat("SAVEPOINT p; UPDATE t SET n = n + 0 WHERE n <= 300; ", 9) + ok, "53200"},
		{"ROLLBACK; TRUNCATE t; " + fill("t", 900), "900"},
		{"DELETE FROM t; " + fill("t", 900), "900"},
		{strings.Repeat("DROP TABLE t; "+create+fill("t", 900)+"; ", 3) + ok, "ok"},
		{"BEGIN; SAVEPOINT p; DROP TABLE t; " + create + fill("t", 900) + "; ROLLBACK TO p; " + fill("t", 200),
			"53200"},
		{"ROLLBACK; ALTER TABLE t ALTER n TYPE bigint" + ok, "ok"},
		{"UPDATE t SET filler = filler || filler" + ok, "53200"},
	})
}

func TestTableMemoryCountsPrivateRows(t *testing.T) {
	s := startSQL(t, "--table-memory", "8MiB")
	a, b := s.connect("postgres"), s.connect("postgres")
	const temp = "CREATE TEMP TABLE mine (n int, filler text)"
	answers(t, b, []answer{{"CREATE TABLE t (n int, filler text); SELECT 1", "1"}})

	for _, c := range []struct{ take, release string }{
		{temp + "; " + fill("mine", 7500), "DROP TABLE mine"},
		{temp + "; " + fill("mine", 7500), "DISCARD TEMP"},
		{"BEGIN; " + temp + " ON COMMIT DROP; " + fill("mine", 7500), "COMMIT"},
		{"BEGIN; " + fill("t", 7500), "ROLLBACK"},
		{"BEGIN; " + fill("t", 7500), "SELECT 1/0"},
		{"ROLLBACK; " + temp + "; " + fill("mine", 7500), "TRUNCATE mine"},
	} {
		answers(t, a, []answer{{c.take, "7500"}})
		answers(t, b, []answer{{fill("t", 1000), "53200"}})
		if err := a.TryExec(c.release); err != nil && sqltest.Code(err) != "22012" {
			t.Fatal(err)
		}
		answers(t, b, []answer{{fill("t", 1000) + "; TRUNCATE t; SELECT 1", "1"}})
	}

	// One session fills the limit to the last row. Another can still make a small change.
	answers(t, a, []answer{{fill("mine", 8000), "8000"}})
	for a.TryExec(fill("mine", 1)) == nil {
	}

	answers(t, b, []answer{{fill("t", 1), "1"}, {fill("t", 10), "10"}, {fill("t", 600), "53200"}})

	// The rows of a session are released before it disappears from pg_stat_activity.
	if err := a.Conn.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	for b.TryExec("SELECT 1 / (count(*) - 1) FROM pg_stat_activity WHERE backend_type = 'client backend'") == nil {
		time.Sleep(time.Millisecond)
	}

	answers(t, b, []answer{{fill("t", 1000), "1000"}})
}

func TestCatalogMemory(t *testing.T) {
	s := startSQL(t, "--catalog-memory", "1MiB")
	a, b := s.connect("postgres"), s.connect("postgres")

	comment := func(object string, kB int) string {
		return fmt.Sprintf("COMMENT ON %s IS '%s'; SELECT 'ok'", object, strings.Repeat("x", kB*1000))
	}

	answers(t, a, []answer{
		{"CREATE SEQUENCE s; CREATE TABLE t (); CREATE TEMP TABLE mine (); " + comment("TABLE mine", 600), "ok"},
		{comment("TABLE t", 600), "53200"},
	})

	answers(t, b, []answer{{comment("TABLE t", 600), "53200"}})
	answers(t, a, []answer{
		{"DROP TABLE mine; " + comment("TABLE t", 600), "ok"},
		{comment("TABLE t", 700), "ok"},
		{comment("SEQUENCE s", 600), "53200"},
		{comment("ROLE postgres", 600), "53200"},
		{"ALTER ROLE postgres SET my.value = '" + strings.Repeat("x", 600_000) + "'", "53200"},
		{"SELECT obj_description('s'::regclass) IS NULL", "t"},
	})

	// Branches share the comment, so many fit, but each database needs some memory.
	b.Exec("CREATE DATABASE origin")

	branches := 0
	var err error
	for ; err == nil && branches < 2000; branches++ {
		err = b.TryExec(fmt.Sprintf("CREATE DATABASE branch%d TEMPLATE origin", branches))
	}

	if sqltest.Code(err) != "53200" || branches < 100 {
		t.Errorf("after %d branches: %v", branches, err)
	}

	answers(t, a, []answer{
		{"ALTER SEQUENCE s RESTART 7; SELECT nextval('s')", "7"},
		{"DROP TABLE t; " + comment("SEQUENCE s", 600), "ok"},
	})
}

// TestCatalogMemoryWithOpenTransactions checks that a commit counts the objects that other sessions have committed
// since the transaction's last statement.
func TestCatalogMemoryWithOpenTransactions(t *testing.T) {
	s := startSQL(t, "--catalog-memory", "1MiB")
	a, b := s.connect("postgres"), s.connect("postgres")

	begin := func(name string) string {
		return fmt.Sprintf("BEGIN ISOLATION LEVEL REPEATABLE READ; CREATE TABLE %s (); COMMENT ON TABLE %[1]s IS '%s'; SELECT 'ok'",
			name, strings.Repeat("x", 600_000))
	}

	answers(t, a, []answer{{begin("a"), "ok"}})
	answers(t, b, []answer{{begin("b"), "ok"}, {"COMMIT; SELECT 'ok'", "ok"}})
	answers(t, a, []answer{{"COMMIT; SELECT 'ok'", "53200"}})
}
