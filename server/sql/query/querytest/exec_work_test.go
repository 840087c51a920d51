package querytest

import (
	"fmt"
	"testing"
)

// TestWorkPerLookup limits the allocations of statements that repeat a lookup 400 times.
func TestWorkPerLookup(t *testing.T) {
	const lookups = 400
	conn := connectInProcess(t)
	runSQL(t, conn,
		`CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT g, g FROM generate_series(1, 5000) g`)

	for i := range lookups / 4 { // A foreign key has four triggers.
		runSQL(t, conn, fmt.Sprintf("CREATE TABLE r%d (id int PRIMARY KEY, parent int REFERENCES r%[1]d)", i))
	}

	for _, test := range []struct {
		name, sql string
		limit     float64
	}{
		{"join through a primary key", "SELECT sum(v) FROM generate_series(1, 400) g JOIN t ON id = g", 5},
		{"subquery through a primary key",
			"SELECT sum((SELECT v FROM t WHERE id = g)) FROM generate_series(1, 400) g", 14},
		{"pg_dump's parents of triggers", `SELECT FROM pg_trigger t LEFT JOIN pg_trigger u ON u.oid = t.tgparentid
			WHERE NOT t.tgisinternal OR t.tgenabled != u.tgenabled`, 4},
	} {
		got := allocationsOf(t, conn, test.sql) / lookups
		if got > test.limit {
			t.Errorf("%s: %.1f allocations for each lookup, want at most %.0f", test.name, got, test.limit)
		}
	}
}

// TestCorrelatedJoinStartsWithSearchedTable checks that a subquery does not scan a table in each run if it could start
// with the few rows of another table that match the outer row. The condition on b allocates memory for each row.
func TestCorrelatedJoinStartsWithSearchedTable(t *testing.T) {
	const rows = 200
	conn := connectInProcess(t)
	runSQL(t, conn,
		fmt.Sprintf(`CREATE TABLE t AS SELECT g AS id, g + 1 AS k, 'row' || g AS s FROM generate_series(1, %d) g;
		CREATE INDEX ON t (k); CREATE TABLE half AS SELECT * FROM t WHERE id %% 2 = 0`, rows))

	for _, from := range []string{
		"half b JOIN t c ON c.k = b.k AND b.s || '.' <> ''",
		"t c JOIN half b ON c.k = b.k AND b.s || '.' <> ''",
		"(SELECT * FROM half WHERE s || '.' <> '') b JOIN t c ON c.k = b.k",
	} {
		sql := "SELECT count(*) FROM t a WHERE EXISTS (SELECT FROM " + from + " WHERE c.id = a.id)"
		if got := allocationsOf(t, conn, sql) / rows; got > rows/2 {
			t.Errorf("%s: %.0f allocations for each outer row", from, got)
		}
	}
}
