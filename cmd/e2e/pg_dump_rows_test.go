package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
)

// TestDumpRows copies a database from PostgreSQL to seqd and from seqd to PostgreSQL with each kind of dump, and checks
// that every row arrives.
func TestDumpRows(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	dump := pgserver.Program(t, "pg_dump")
	restore := pgserver.Program(t, "pg_restore")
	pg, seqd := ownServers(t)

	must := func(out string) {
		t.Helper()
		if out != "" {
			t.Fatal(out)
		}
	}

	all := func(addr, database string) string {
		return whoDumped.ReplaceAllString(clientRun(t, addr, dump, database), "")
	}

	for _, addr := range []string{pg, seqd} {
		must(clientRun(t, addr, psql, "-X", "-q", "-o", os.DevNull, "-d", "postgres", "-f", "testdata/psql/rows.sql"))
	}

	want := all(pg, "postgres")
	if got := all(seqd, "postgres"); got != want {
		t.Fatalf("pg_dump differs between PostgreSQL and seqd: %s", firstDifference(want, got))
	}

	kinds := map[string][]string{
		"copy":    nil,
		"inserts": {"--inserts"},
		"many":    {"--column-inserts", "--rows-per-insert=50", "--on-conflict-do-nothing"},
		"custom":  {"-Fc"},
		"folder":  {"-Fd", "-j", "2"},
	}

	for kind, args := range kinds {
		for from, to := range map[string]string{pg: seqd, seqd: pg} {
			file := filepath.Join(t.TempDir(), kind)
			must(clientRun(t, from, dump, append(args, "-f", file, "postgres")...))
			must(clientRun(t, to, psql, "-X", "-q", "-d", "postgres", "-c", "CREATE DATABASE "+kind))

			if kind == "custom" || kind == "folder" {
				must(clientRun(t, to, restore, "-j", "2", "-d", kind, file))
			} else {
				must(clientRun(t, to, psql, "-X", "-q", "-o", os.DevNull, "-d", kind, "-f", file))
			}

			if got := all(to, kind); got != want {
				t.Errorf("the dump differs after a %s restore from %s to %s: %s",
					kind, from, to, firstDifference(want, got))
			}
		}
	}
}
