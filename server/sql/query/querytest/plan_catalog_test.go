package querytest

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// TestCatalogSearchesMatchScans compares searches of the catalogs with full scans, which IS TRUE forces.
func TestCatalogSearchesMatchScans(t *testing.T) {
	conn := connectInProcess(t)
	runSQL(t, conn, `CREATE SCHEMA other; CREATE TABLE a_b (id int PRIMARY KEY, parent int REFERENCES a_b);
		CREATE TABLE axb (parent int REFERENCES a_b); CREATE TABLE other.a_b (); CREATE TABLE "a\b" (); CREATE TEMP SEQUENCE a_s`)

	for i := range 300 { // The name index has several pages.
		runSQL(t, conn, fmt.Sprintf("CREATE SEQUENCE other.s%d", i))
	}

	check := func(query, condition string) {
		got := runSQL(t, conn, fmt.Sprintf(query, condition))
		want := runSQL(t, conn, fmt.Sprintf(query, "("+condition+") IS TRUE"))
		if len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", condition, got, want)
		}
	}

	for _, pattern := range []string{
		`a_b`, `a\_b`, `a\_%`, `a\\b`, `a%`, `s1%`, `s2_`, `s9_`, `s%`, `pg\_class`, `pg\_c%`,
	} {
		check("SELECT oid FROM pg_class WHERE %s ORDER BY 1", "relname LIKE '"+pattern+"'")
	}

	const constraints = "SELECT conname FROM pg_constraint WHERE %s ORDER BY 1"
	for _, table := range []string{"'a_b'::regclass::oid", "'pg_class'::regclass::oid"} {
		check(constraints, "CASE contype WHEN 'f' THEN confrelid ELSE conrelid END = "+table)
	}

	check(constraints, "CASE contype WHEN 'p' THEN confrelid ELSE conrelid END = 0::oid")
}

// TestWorkIsIndependentOfSequenceCount runs statements that clients send for each block of IDs, key or connection. It
// counts bytes rather than objects, because a scan can collect all sequences or labels in a single slice.
func TestWorkIsIndependentOfSequenceCount(t *testing.T) {
	const few, many = 10, 3000
	statements := map[string]string{
		"block":      exampleQuery(t, "ids.py", "SELECT first, last", "'invoices'"),
		"retain":     exampleQuery(t, "invoices.py", `SELECT version`),
		"import":     exampleQuery(t, "invoices.py", `SELECT coalesce\(max\(last_value`, "0", "'k'"),
		"suspension": exampleQuery(t, "invoices.py", `SELECT EXISTS \(SELECT FROM seqd.suspended_sequences`),
		"labels of several sequences": `SELECT label FROM generate_series(1, 9) n
			JOIN pg_seclabel ON objoid = ('s' || n)::regclass::oid`,
		// asyncpg runs this subquery for each composite type when a connection first uses a type such as bigint[].
		"asyncpg's attributes": `SELECT (SELECT array_agg(ia.atttypid ORDER BY ia.attnum)
			FROM pg_attribute ia INNER JOIN pg_class c ON (ia.attrelid = c.oid)
			WHERE ia.attnum > 0 AND NOT ia.attisdropped AND c.reltype = t.oid) FROM pg_type t WHERE typname = 'pg_am'`,
	}

	conns := map[int]*pgconn.PgConn{}
	for _, count := range []int{few, many} {
		var sql strings.Builder
		sql.WriteString("CREATE EXTENSION seqd_keys; CREATE SEQUENCE invoices WITH (retain = 'forever');")
		for i := range count {
			fmt.Fprintf(&sql, "CREATE SEQUENCE s%d WITH (audit = blocks);", i) // This option is a stored label.
		}

		conns[count] = connectInProcess(t)
		runSQL(t, conns[count], sql.String())
	}

	for name, sql := range statements {
		small := bytesAllocatedBy(t, conns[few], sql)
		large := bytesAllocatedBy(t, conns[many], sql)
		if large > small+4*many { // A list of all sequences takes eight bytes for each.
			t.Errorf("%s: %d bytes with %d sequences, but %d with %d", name, small, few, large, many)
		}
	}
}

// exampleQuery returns the query of a Python example that starts with a pattern, with args for its placeholders.
func exampleQuery(t *testing.T, file, pattern string, args ...any) string {
	t.Helper()

	source, err := os.ReadFile("../../../../examples/python/" + file)
	if err != nil {
		t.Fatal(err)
	}

	match := regexp.MustCompile(`(?s)"""(` + pattern + `.*?)"""`).FindSubmatch(source)
	if match == nil {
		t.Fatalf("%s has no query that starts with %s", file, pattern)
	}

	return fmt.Sprintf(strings.ReplaceAll(string(match[1]), "{BLOCK_SIZE}", "1000"), args...)
}

// bytesAllocatedBy returns the least heap memory that a statement allocates in several runs, which excludes caches.
func bytesAllocatedBy(t *testing.T, conn *pgconn.PgConn, sql string) uint64 {
	t.Helper()

	least := uint64(math.MaxUint64)
	for range 5 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		runSQL(t, conn, sql)
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}

	return least
}

// TestDumpOfLabelsThroughView checks that the labels count as dumped if pg_dump reads them in a join, as in the view
// pg_seclabels. Otherwise the dump could not read the position of a shuffled sequence, and would not announce keys.
func TestDumpOfLabelsThroughView(t *testing.T) {
	conn := connectInProcess(t)
	runSQL(t, conn, `CREATE EXTENSION seqd_keys; CREATE SEQUENCE keyed; CREATE SEQUENCE mixed WITH (values = shuffled)`)
	runSQL(t, conn, "SELECT nextval('keyed', 'k'), nextval('mixed')")
	runSQL(t, conn, "SET application_name = pg_dump")

	for _, from := range []string{"pg_seclabels", "pg_seclabel WHERE objoid = 'keyed'::regclass"} {
		runSQL(t, conn, "BEGIN; TABLE pg_default_acl")
		if labels := runSQL(t, conn, "SELECT label FROM "+from); !slices.Contains(labels, "keys=present") {
			t.Errorf("%s: got %v, want an announcement of the keys", from, labels)
		}

		runSQL(t, conn, "SELECT last_value, is_called FROM mixed; COMMIT")
	}
}
