package advance

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/tooltest"
)

const (
	// withGap has a series without the number 2, and a document that waits for a number.
	withGap = storeTable + "INSERT INTO t VALUES (1, 'x', 'p'), (NULL, 'x', 'w'), (3, 'x', 'q'); "
	// storeGap stores that number in another document.
	storeGap = "INSERT INTO t VALUES (2, 'x', 'late')"
	// hidingFunction returns the rows of t, and does not show that table in a plan.
	hidingFunction = "CREATE FUNCTION f() RETURNS SETOF t LANGUAGE plpgsql AS 'BEGIN RETURN QUERY TABLE t; END'; "
)

// gaplessFile creates a gapless sequence for each query, and returns its database and a file that lists them all.
func gaplessFile(t *testing.T, shop *tooltest.Database, queries map[string]string) (*tooltest.Database, string) {
	ids := tooltest.InSeqd(t, withKeys)
	entries := "sequences:\n"
	for name, query := range queries {
		ids.Exec("CREATE SEQUENCE " + name + " WITH (retain = 'forever')")
		entries += fmt.Sprintf("  %s: {keys: gapless, queries-without-key: none, queries: {a: %q}}\n", name, query)
	}

	return ids, advanceFile(ids, shop, shop, entries)
}

func replaceInFile(t *testing.T, file, old, replacement string) {
	t.Helper()

	text, err := os.ReadFile(file)
	must.OK(t, err)
	must.OK(t, os.WriteFile(file, []byte(strings.ReplaceAll(string(text), old, replacement)), 0))
}

// TestOpenTransactionOnAHiddenTable keeps one transaction open, which stores a number in several tables.
func TestOpenTransactionOnAHiddenTable(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t, withGap+hidingFunction+`
CREATE VIEW v AS SELECT k, r, id FROM f();
CREATE FUNCTION number_of(text) RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT id FROM t WHERE r = $1); END';
CREATE TABLE quiet AS TABLE t;
CREATE FUNCTION g() RETURNS SETOF quiet LANGUAGE plpgsql AS 'BEGIN RETURN QUERY TABLE quiet; END';
CREATE TABLE p (LIKE t) PARTITION BY LIST (k); CREATE TABLE px PARTITION OF p FOR VALUES IN ('x');
CREATE TABLE py PARTITION OF p DEFAULT; INSERT INTO p TABLE t; INSERT INTO p SELECT id, 'y', r FROM t`)

	refused := map[string]string{
		"from_function":   "SELECT k, r, id FROM f()",
		"from_view":       "TABLE v",
		"in_select_list":  "SELECT k, r, number_of(r) FROM quiet",
		"in_one_branch":   "SELECT 'y', r, id FROM quiet UNION ALL SELECT k, r, id FROM f()",
		"from_partitions": "SELECT k, r, id FROM p",
	}
	queries := map[string]string{
		"other_table":     "SELECT k, r, id FROM g()",
		"other_partition": "SELECT k, r, id FROM p WHERE k = 'y'",
		"no_gap":          "SELECT k, r, id FROM f() WHERE r <> 'q'",
	}
	maps.Copy(queries, refused)

	ids, file := gaplessFile(t, shop, queries)
	writer := sqltest.Connect(t, shop.DSN())
	writer.Exec("BEGIN; " + storeGap + "; INSERT INTO p VALUES (2, 'x', 'late')")

	out := tooltest.Seqd(t, 2, "advance", file, "--gaps", "fill")
	for name := range refused {
		tooltest.WantLine(t, out, "error: ", name, "may be storing a number")
	}

	tooltest.WantLine(t, out, "no_gap", "advanced")
	tooltest.WantLine(t, out, "warning: no_gap: ", "still open", "seqd can return them again")
	for _, name := range []string{"other_table", "other_partition"} {
		tooltest.WantLine(t, out, "error: ", name, "while another entry has an error")
		if strings.Contains(out, "warning: "+name+": the transaction") {
			t.Errorf("false alarm for %s:\n%s", name, out)
		}
	}

	if n := ids.Number("SELECT count(*) FROM sequence_requests WHERE request = 'w'"); n != 0 {
		t.Errorf("%d numbers were assigned:\n%s", n, out)
	}
}

// TestWriterPreparesDuringTheWait lets a transaction lose its process while the run is waiting for it. seqd is already
// past the stored IDs, so the run does not look for writers a second time.
func TestWriterPreparesDuringTheWait(t *testing.T) {
	t.Parallel()

	postgres := pgserver.ForTest(t, pgserver.Options{Settings: map[string]string{
		"max_prepared_transactions": "1",
		"log_statement":             "all",
		"log_min_messages":          "log",
	}})
	shop := tooltest.NewDatabase(t, postgres.Port, withGap)
	ids := tooltest.InSeqd(t, "CREATE SEQUENCE s; SELECT setval('s', 3)")
	file := advanceFile(ids, shop, shop, entryIn("none", "SELECT id FROM t"))

	writer := sqltest.Connect(t, shop.DSN())
	writer.Exec("BEGIN; INSERT INTO t VALUES (4, 'x', 'late')")

	done := make(chan []byte, 1)
	go func() {
		out, _ := seqdserver.Cmd(t.Context(), "advance", file).CombinedOutput()
		done <- out
	}()

	sqltest.Eventually(t, "the run is polling the locks", func() bool { // Its first two queries precede the wait.
		return strings.Count(postgres.Log(), "virtualtransaction") > 2
	})

	writer.Exec("PREPARE TRANSACTION 'late'")
	wantWarning(t, string(<-done), "on public.t in database a is still open")

	// A run that would assign a number says how to end it.
	_, file = gaplessFile(t, shop, map[string]string{"s": "SELECT k, r, id FROM t"})
	tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file, "--gaps", "fill"),
		"error: s: a prepared transaction", "pg_prepared_xacts", "ROLLBACK PREPARED")
	writer.Exec("ROLLBACK PREPARED '" + shop.Rows("SELECT gid FROM pg_prepared_xacts").First() + "'")
	tooltest.Seqd(t, 0, "advance", file, "--gaps", "fill")
}

// A role that cannot read the catalog of sequences can still see the locks.
func TestOpenTransactionInAnUnexaminedDatabase(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t, withGap+"GRANT SELECT ON t TO PUBLIC; REVOKE SELECT ON pg_sequence FROM PUBLIC")
	_, file := gaplessFile(t, shop, map[string]string{"s": "SELECT k, r, id FROM t"})
	replaceInFile(t, file, "pg_read_all_data", "pg_signal_backend")

	sqltest.Connect(t, shop.DSN()).Exec("BEGIN; " + storeGap)
	out := tooltest.Seqd(t, 2, "advance", file, "--gaps", "fill")
	tooltest.WantLine(t, out, "warning: s: cannot look for IDs")
	tooltest.WantLine(t, out, "error: s: ", "may be storing a number")
}

// gateSQL creates a function that makes one read of the documents wait for the advisory lock 1, after its snapshot.
// Each read leaves another lock in its session, by which the function counts them.
const gateSQL = `CREATE FUNCTION gate() RETURNS bool LANGUAGE plpgsql AS $$
DECLARE n int := 1 + (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid());
BEGIN
IF current_query() NOT LIKE '%%NULLS FIRST%%' THEN RETURN true; END IF;
PERFORM pg_advisory_lock(0, n);
IF n = %d THEN PERFORM pg_advisory_xact_lock_shared(1); END IF;
RETURN true; END $$`

// advanceAround runs seqd advance, and calls write while the gate in shop stops it. It returns the command's output.
func advanceAround(t *testing.T, shop *tooltest.Database, write func(), args ...string) string {
	t.Helper()

	shop.Exec("SELECT pg_advisory_lock(1)")
	done := make(chan []byte, 1)
	go func() {
		out, _ := seqdserver.Cmd(t.Context(), append([]string{"advance"}, args...)...).CombinedOutput()
		done <- out
	}()

	sqltest.Eventually(t, "the run is reading the documents", func() bool {
		return shop.Number("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'") > 0
	})

	write()
	shop.Exec("SELECT pg_advisory_unlock(1)")
	return string(<-done)
}

// TestWriterStartsDuringARead stops the run in each of its reads of the documents, and then starts a transaction.
func TestWriterStartsDuringARead(t *testing.T) {
	t.Parallel()

	// The run finds the gap in its first read. It confirms the gap before it loads it, and again afterward.
	const finding, confirming, verifying = 1, 2, 3
	const (
		keepOpen     = "BEGIN; " + storeGap
		inNewTable   = "CREATE TABLE u () INHERITS (t); COMMIT; BEGIN; INSERT INTO u VALUES (2, 'x', 'late')"
		sameDocument = "UPDATE t SET id = 2 WHERE r = 'w'"
		newDocument  = "INSERT INTO t VALUES (NULL, 'x', 'new')"
		inOtherTable = "CREATE TABLE u (LIKE t); COMMIT; BEGIN; INSERT INTO u TABLE t"

		isOpen   = "may be storing a number"
		isStored = `document "late" has just stored the number 2`
		isSafe   = "seqd is past all stored IDs"
	)

	for name, c := range map[string]struct {
		read        int
		write, want string
		assigned    int64
	}{
		"finding, stays open":        {finding, keepOpen, isOpen, 0},
		"finding, commits":           {finding, storeGap, isStored, 0},
		"finding, same document":     {finding, sameDocument, isSafe, 1},
		"finding, waiting document":  {finding, newDocument, isSafe, 1},
		"confirming, stays open":     {confirming, keepOpen, isOpen, 0},
		"confirming, in a new table": {confirming, inNewTable, isOpen, 0},
		"confirming, commits":        {confirming, storeGap, isStored, 1},
		"confirming, same document":  {confirming, sameDocument, isSafe, 1},
		"confirming, other table":    {confirming, inOtherTable, isSafe, 1},
		"verifying, stays open":      {verifying, keepOpen, isOpen, 1},
		"verifying, other table":     {verifying, inOtherTable, isSafe, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			shop := tooltest.InPostgres(t, withGap+fmt.Sprintf(gateSQL, c.read))
			ids, file := gaplessFile(t, shop, map[string]string{"s": "SELECT k, r, id FROM t WHERE (SELECT gate())"})

			writer := sqltest.Connect(t, shop.DSN())
			out := advanceAround(t, shop, func() { writer.Exec(c.write) }, file, "--gaps", "fill")
			tooltest.WantLine(t, out, c.want)

			if n := ids.Number("SELECT count(*) FROM sequence_requests WHERE request = 'w'"); n != c.assigned {
				t.Errorf("%d numbers were assigned", n)
			}

			if c.want != isSafe && c.assigned > 0 { // The next run has the remedy.
				writer.Exec("COMMIT")
				ids.Exec(suggestedDelete.FindString(tooltest.Seqd(t, 2, "advance", file)))
				tooltest.Seqd(t, 0, "advance", file)
			}
		})
	}
}

// TestWriterStartsAfterAnEarlierRun resumes in a second run. seqd's backup has the numbers 1 and 2, and the document
// with the second one is still waiting.
func TestWriterStartsAfterAnEarlierRun(t *testing.T) {
	t.Parallel()

	const (
		gap     = ", (4, 'x', 'q')" // The first run assigns 3 to the document "w".
		store   = "INSERT INTO t VALUES (3, 'x', 'late')"
		wait    = "INSERT INTO t VALUES (NULL, 'x', 'late')"
		resumed = "The hold has ended"
	)

	for name, c := range map[string]struct {
		documents   string
		write, want string
	}{
		"stays open":     {gap, "BEGIN; " + store, "may be storing a number"},
		"commits":        {gap, store, `document "late" has just stored the number 3`},
		"other document": {gap, wait, resumed},
		"no gap":         {"", "BEGIN; " + wait, "is still open"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			shop := newShop(t, withKeys+"CREATE SEQUENCE s WITH (retain = 'forever')")
			shop.ids.Exec("SELECT nextval('s', 'x', 'p'), nextval('s', 'x', 'r')")
			shop.run("seqd backup backup --node " + shop.node)
			shop.restore("")

			shop.eu.Exec(storeTable + "INSERT INTO t VALUES (1, 'x', 'p'), (NULL, 'x', 'r'), (NULL, 'x', 'w')" + c.documents)
			shop.eu.Exec(fmt.Sprintf(gateSQL, 1))
			file := advanceFile(shop.ids, shop.eu, shop.eu, "sequences:\n  s: {keys: gapless, queries-without-key: none, "+
				"queries: {a: 'SELECT k, r, id FROM t WHERE (SELECT gate())'}}\n")
			tooltest.Seqd(t, 0, "advance", file)

			writer := sqltest.Connect(t, shop.eu.DSN())
			tooltest.WantLine(t, advanceAround(t, shop.eu, func() { writer.Exec(c.write) }, file, "--resume"), c.want)

			if name == "stays open" { // A run fails until the transaction has ended.
				tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file, "--resume"), c.want)
			}
			if strings.HasPrefix(c.write, "BEGIN") {
				shop.wantHold(true)
				writer.Exec("ROLLBACK")
				tooltest.WantLine(t, tooltest.Seqd(t, 0, "advance", file, "--resume"), resumed)
			}
		})
	}
}

// The transactions of another database are invisible. That matters only if a number is assigned.
func TestWarnsAboutRemoteWriters(t *testing.T) {
	t.Parallel()

	remote := tooltest.InPostgres(t, withGap)
	shop := tooltest.InPostgres(t, linkTo(remote)+fmt.Sprintf(`CREATE EXTENSION dblink; CREATE TABLE copied AS TABLE t;
CREATE FUNCTION linked() RETURNS SETOF t SECURITY DEFINER LANGUAGE sql
AS $$ SELECT * FROM dblink('%s', 'TABLE t') t (id bigint, k text, r text) $$`, remote.DSN()))

	_, file := gaplessFile(t, shop, map[string]string{
		"foreign_table": "SELECT k, r, id FROM t",
		"with_dblink":   "SELECT k, r, id FROM linked()",
		"local_table":   "SELECT k, r, id FROM copied",
		"no_gap":        "SELECT k, r, id FROM t WHERE r <> 'q'",
	})

	const warning = "seems to read another database"
	out := tooltest.Seqd(t, 1, "advance", file, "--gaps", "fill")
	tooltest.WantLine(t, out, "warning: foreign_table: ", warning)
	tooltest.WantLine(t, out, "warning: with_dblink: ", warning)
	if strings.Count(out, warning) != 2 {
		t.Errorf("false alarm:\n%s", out)
	}

	// As the warning says, another run finds a transaction that has committed since.
	remote.Exec(storeGap)
	tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file), "error: ", "foreign_table", "DELETE FROM")
}

// A materialized view lacks the documents that were stored after its last refresh.
func TestWarnsOnceAboutMaterializedViews(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t, withGap+`CREATE MATERIALIZED VIEW m AS TABLE t;
CREATE FUNCTION f() RETURNS SETOF m LANGUAGE plpgsql AS 'BEGIN RETURN QUERY TABLE m; END'`)
	_, file := gaplessFile(t, shop, map[string]string{
		"direct": "SELECT k, r, id FROM m",
		"hidden": "SELECT k, r, id FROM f()",
		"fresh":  "SELECT k, r, id FROM t",
	})

	const warning = "a materialized view, which may lack"
	out := tooltest.Seqd(t, 1, "advance", file, "--gaps", "fill")
	tooltest.WantLine(t, out, "warning: direct: ", warning)
	tooltest.WantLine(t, out, "warning: hidden: ", warning)
	if strings.Count(out, warning) != 2 || strings.Contains(out, "another database") {
		t.Errorf("false alarm:\n%s", out)
	}

	// As the warning says, a run that reads the table finds such a document.
	shop.Exec(storeGap)
	replaceInFile(t, file, "FROM f()", "FROM t")
	tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file), "error: ", "hidden", "DELETE FROM")
}
