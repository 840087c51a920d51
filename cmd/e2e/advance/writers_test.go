package advance

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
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
	for name, query := range refused {
		queries[name] = query
	}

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
		tooltest.WantLine(t, out, name, "1 number assigned")
		if strings.Contains(out, "warning: "+name+": the transaction") {
			t.Errorf("false alarm for %s:\n%s", name, out)
		}
	}

	if n := ids.Number("SELECT count(*) FROM sequence_requests WHERE request = 'w'"); n != 2 {
		t.Errorf("%d numbers were assigned:\n%s", n, out)
	}
}

// A role that cannot read the catalog of sequences can still see the locks.
func TestOpenTransactionInAnUnexaminedDatabase(t *testing.T) {
	t.Parallel()

	shop := tooltest.InPostgres(t, withGap+"GRANT SELECT ON t TO PUBLIC; REVOKE SELECT ON pg_sequence FROM PUBLIC")
	_, file := gaplessFile(t, shop, map[string]string{"s": "SELECT k, r, id FROM t"})
	text, err := os.ReadFile(file)
	must.OK(t, err)
	must.OK(t, os.WriteFile(file, []byte(strings.ReplaceAll(string(text), "pg_read_all_data", "pg_signal_backend")), 0))

	sqltest.Connect(t, shop.DSN()).Exec("BEGIN; " + storeGap)
	out := tooltest.Seqd(t, 2, "advance", file, "--gaps", "fill")
	tooltest.WantLine(t, out, "warning: s: cannot look for IDs")
	tooltest.WantLine(t, out, "error: s: ", "may be storing a number")
}

// fillAroundWrite runs seqd advance until a query waits for the advisory lock 1, which shop holds. It then executes
// write in another session, releases the lock, and returns the command's output.
func fillAroundWrite(t *testing.T, shop *tooltest.Database, file, write string) string {
	t.Helper()

	done := make(chan []byte, 1)
	go func() {
		out, _ := seqdserver.Cmd(t.Context(), "advance", file, "--gaps", "fill").CombinedOutput()
		done <- out
	}()

	sqltest.Eventually(t, "the run is reading the documents", func() bool {
		return shop.Number("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'") > 0
	})

	sqltest.Connect(t, shop.DSN()).Exec(write)
	shop.Exec("SELECT pg_advisory_unlock(1)")
	return string(<-done)
}

// TestWriterStartsDuringTheRead stops the run in the query that finds the gap, after its snapshot.
func TestWriterStartsDuringTheRead(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		write, want string
		assigned    int64
	}{
		"stays open":       {"BEGIN; " + storeGap, "may be storing a number", 0},
		"commits":          {storeGap, `document "late" has just stored the number 2`, 0},
		"same document":    {"UPDATE t SET id = 2 WHERE r = 'w'", "seqd is past all stored IDs", 1},
		"waiting document": {"INSERT INTO t VALUES (NULL, 'x', 'new')", "seqd is past all stored IDs", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			shop := tooltest.InPostgres(t, withGap+`CREATE FUNCTION gate() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
IF current_query() LIKE '%NULLS FIRST%' THEN PERFORM pg_advisory_xact_lock_shared(1); END IF; RETURN true; END $$;
SELECT pg_advisory_lock(1)`)
			ids, file := gaplessFile(t, shop, map[string]string{"s": "SELECT k, r, id FROM t WHERE gate()"})

			tooltest.WantLine(t, fillAroundWrite(t, shop, file, c.write), c.want)

			if n := ids.Number("SELECT count(*) FROM sequence_requests WHERE request = 'w'"); n != c.assigned {
				t.Errorf("%d numbers were assigned", n)
			}
		})
	}
}

// TestWriterStartsDuringTheConfirmation stops the run in its second read of the documents, after the snapshot.
func TestWriterStartsDuringTheConfirmation(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		write, want string
		assigned    int64
	}{
		"stays open": {"BEGIN; " + storeGap, "may be storing a number", 0},
		"in a new table": {"CREATE TABLE u () INHERITS (t); COMMIT; BEGIN; INSERT INTO u VALUES (2, 'x', 'late')",
			"may be storing a number", 0},
		"commits":       {storeGap, `document "late" has just stored the number 2`, 1},
		"same document": {"UPDATE t SET id = 2 WHERE r = 'w'", "seqd is past all stored IDs", 1},
		"other table":   {"CREATE TABLE u (LIKE t); COMMIT; BEGIN; INSERT INTO u TABLE t", "seqd is past all stored IDs", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			// The first read leaves a lock in its session, by which the gate recognizes the second.
			shop := tooltest.InPostgres(t, withGap+`CREATE FUNCTION gate() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN
IF current_query() NOT LIKE '%NULLS FIRST%' THEN RETURN true; END IF;
IF pg_advisory_unlock(2) THEN PERFORM pg_advisory_xact_lock_shared(1); ELSE PERFORM pg_advisory_lock(2); END IF;
RETURN true; END $$;
SELECT pg_advisory_lock(1)`)
			ids, file := gaplessFile(t, shop, map[string]string{"s": "SELECT k, r, id FROM t WHERE (SELECT gate())"})

			tooltest.WantLine(t, fillAroundWrite(t, shop, file, c.write), c.want)

			if n := ids.Number("SELECT count(*) FROM sequence_requests WHERE request = 'w'"); n != c.assigned {
				t.Errorf("%d numbers were assigned", n)
			}

			if name == "commits" { // The next run has the remedy.
				ids.Exec(suggestedDelete.FindString(tooltest.Seqd(t, 2, "advance", file)))
				tooltest.Seqd(t, 0, "advance", file)
			}
		})
	}
}

// The transactions of another database are invisible. That matters only if a number is assigned.
func TestWarnsAboutRemoteWriters(t *testing.T) {
	t.Parallel()

	remote := tooltest.InPostgres(t, withGap)
	shop := tooltest.InPostgres(t, fmt.Sprintf(`CREATE EXTENSION postgres_fdw; CREATE EXTENSION dblink;
CREATE SERVER remote FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '127.0.0.1', port '%d', dbname '%s');
CREATE USER MAPPING FOR PUBLIC SERVER remote OPTIONS (user 'postgres', password_required 'false');
IMPORT FOREIGN SCHEMA public FROM SERVER remote INTO public; CREATE TABLE copied AS TABLE t;
CREATE MATERIALIZED VIEW materialized AS TABLE copied;
CREATE FUNCTION linked() RETURNS SETOF t SECURITY DEFINER LANGUAGE sql
AS $$ SELECT * FROM dblink('%s', 'TABLE t') t (id bigint, k text, r text) $$`, remote.Port, remote.Name, remote.DSN()))

	_, file := gaplessFile(t, shop, map[string]string{
		"foreign_table": "SELECT k, r, id FROM t",
		"with_dblink":   "SELECT k, r, id FROM linked()",
		"local_table":   "SELECT k, r, id FROM copied",
		"local_view":    "SELECT k, r, id FROM materialized",
		"no_gap":        "SELECT k, r, id FROM t WHERE r <> 'q'",
	})

	const warning = "seems to read another database"
	out := tooltest.Seqd(t, 0, "advance", file, "--gaps", "fill")
	tooltest.WantLine(t, out, "warning: foreign_table: ", warning)
	tooltest.WantLine(t, out, "warning: with_dblink: ", warning)
	tooltest.WantLine(t, out, "warning: local_view: ", "materialized view, which may lack the latest IDs")
	if strings.Count(out, warning) != 2 {
		t.Errorf("false alarm:\n%s", out)
	}

	// As the warning says, another run finds a transaction that has committed since.
	remote.Exec(storeGap)
	tooltest.WantLine(t, tooltest.Seqd(t, 2, "advance", file), "error: ", "foreign_table", "DELETE FROM")
}
