package querytest

import (
	"fmt"
	"slices"
	"testing"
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
