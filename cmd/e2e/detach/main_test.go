// Package detach tests seqd return on databases that released versions of seqd feed have fed. The script
// testdata/record.sh has recorded them, and describes each scenario.
package detach

import (
	"os"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/tooltest"
)

func TestMain(m *testing.M) { seqdserver.Main(m) }

type database = tooltest.Database

func fixture(t *testing.T, name string) string {
	dump, err := os.ReadFile("testdata/" + name + ".sql")
	must.OK(t, err)
	return string(dump)
}

// load restores the two databases and the seqd database of a scenario.
func load(t *testing.T, scenario string) (a, b, ids *database) {
	return tooltest.InPostgres(t, fixture(t, scenario+"-a")), tooltest.InPostgres(t, fixture(t, scenario+"-b")),
		tooltest.InSeqd(t, fixture(t, scenario+"-seqd"))
}

// eachFormat runs f with one release for each version of the stored state.
func eachFormat(t *testing.T, f func(t *testing.T, release string)) {
	t.Parallel()

	for _, release := range []string{"0.3.0", "1.1.0"} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			f(t, release)
		})
	}
}

// detach runs seqd return, which must succeed, and returns its output.
func detach(db *database, flags ...string) string {
	db.T.Helper()
	return tooltest.Seqd(db.T, 0, append([]string{"return", "--to", db.DSN()}, flags...)...)
}

// rejected checks that seqd return fails with the given message and changes no sequence. It returns the output.
func rejected(db *database, want string, flags ...string) string {
	db.T.Helper()

	before := definitions(db)
	out := tooltest.Seqd(db.T, 1, append([]string{"return", "--to", db.DSN()}, flags...)...)
	tooltest.WantLine(db.T, out, want)
	if after := definitions(db); after != before {
		db.T.Errorf("the rejected command has changed the sequences:\n%s", after)
	}

	return out
}

func wantNoWarning(t *testing.T, out string) {
	t.Helper()
	if strings.Contains(out, "WARN") {
		t.Errorf("unexpected warning:\n%s", out)
	}
}

// shard returns the flags for a shard.
func shard(ids *database, shard string) []string {
	return []string{"--from", ids.DSN(), "--shard", shard}
}

// definitions returns the bounds, start and comment of each sequence.
func definitions(db *database) string {
	return db.Rows(`SELECT string_agg(concat_ws(' ', seqrelid::regclass, seqmin, seqmax, seqstart, obj_description(seqrelid)),
  E'\n' ORDER BY seqrelid::regclass::text COLLATE "C") FROM pg_sequence`).First()
}

// sharedTables lists the tables of the scenario "shared".
var sharedTables = []string{"orders", `"Order Items"`, "down", "t"}

// insert inserts n rows into each of the tables.
func insert(db *database, n int, tables ...string) {
	db.T.Helper()
	for _, table := range tables {
		db.Number("WITH new AS (INSERT INTO "+table+" SELECT FROM generate_series(1, $1::int) RETURNING 1) SELECT count(*) FROM new", n)
	}
}

// wantUnique checks that no ID of the tables is in more than one database.
func wantUnique(t *testing.T, tables []string, databases ...*database) {
	t.Helper()

	for _, table := range tables {
		seen := map[string]bool{}
		for _, db := range databases {
			for id := range strings.FieldsSeq(db.Rows("SELECT string_agg(id::text, ' ') FROM " + table).First()) {
				if seen[id] {
					t.Fatalf("%s: duplicate ID %s", table, id)
				}
				seen[id] = true
			}
		}
	}
}
