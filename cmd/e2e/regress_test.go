package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/regress"
	"seqd/cmd/e2e/harness/testskip"
)

// regressDir is the environment variable that holds the path of src/test/regress/sql in PostgreSQL's source.
const regressDir = "SEQD_PG_REGRESS"

// TestRegress runs scripts from PostgreSQL's own regression tests on both servers (make regress PG_SRC=…). Differences
// are reported but do not fail the test, because many statements use features that seqd does not support. The number of
// matching statements must not fall below regressFloor, and no statement may cause an internal error, close its
// session, or hang.
func TestRegress(t *testing.T) {
	dir := os.Getenv(regressDir)
	testskip.OnRequest(t, dir != "", "make regress")

	pg := thePostgres(t)
	seqd := theSeqd(t)
	files := strings.Fields(os.Getenv("SEQD_REGRESS_FILES"))
	if len(files) == 0 {
		files = slices.Sorted(maps.Keys(regressFloor))
	}
	if slices.Equal(files, []string{"all"}) {
		files = allScripts(t, dir)
	}

	for _, name := range files {
		t.Run(name, func(t *testing.T) {
			script, err := regress.Load(dir, name)
			if err != nil {
				t.Fatal(err)
			}

			r, err := regress.Compare(script, pg, seqd)
			if err != nil {
				t.Fatal(err)
			}

			fmt.Printf("regress %-18s %v\n", name, r)
			for _, v := range []regress.Verdict{regress.Different, regress.NotServed, regress.Moot} {
				for _, statement := range r.By[v] {
					t.Logf("%s: %s", v, statement)
				}
			}

			for _, b := range r.Broken {
				t.Error(b)
			}

			if n := len(r.By[regress.Equal]) + len(r.By[regress.Unordered]); n < regressFloor[name] {
				t.Errorf("%d statements match PostgreSQL, want at least %d", n, regressFloor[name])
			}
		})
	}
}

// allScripts returns the names of the scripts in a directory.
func allScripts(t *testing.T, dir string) (names []string) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.sql"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scripts in %s: %v", dir, err)
	}

	for _, p := range paths {
		names = append(names, strings.TrimSuffix(filepath.Base(p), ".sql"))
	}

	return names
}

// regressFloor is the highest number of matching statements reached so far, by script. A result whose rows are in a
// different order also counts, because the order depends on the query plan.
var regressFloor = map[string]int{
	"advisory_lock": 18, "aggregates": 279, "alter_table": 1035, "arrays": 380, "case": 49,
	"constraints": 230, "copy": 42, "copy2": 81, "create_role": 97, "create_schema": 24, "create_table": 69,
	"create_table_like": 127, "delete": 10, "dependency": 55, "domain": 238, "drop_if_exists": 143,
	"enum": 151, "foreign_key": 629, "groupingsets": 129, "guc": 184, "identity": 177, "insert": 69,
	"insert_conflict": 163, "int8": 137, "join": 443, "limit": 73, "namespace": 28, "prepare": 28,
	"prepared_xacts": 66, "privileges": 731, "regproc": 81, "returning": 54, "roleattributes": 80,
	"select": 69, "select_distinct": 52, "select_distinct_on": 4, "select_having": 23, "select_implicit": 44,
	"select_into": 40, "sequence": 260, "subselect": 167, "temp": 115, "transactions": 348, "truncate": 125,
	"tsrf": 60, "union": 133, "update": 72, "window": 260, "with": 257, "xid": 56,
	"create_view": 262, "generated": 256, "merge": 406, "select_views": 26, "updatable_views": 768,
}
