package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
)

// rowsAndPositions is a psql script that prints the rows of all tables and the positions of all sequences.
const rowsAndPositions = `
SELECT format(CASE relkind WHEN 'S' THEN 'SELECT %L, last_value, is_called FROM %s' ELSE 'SELECT %L, * FROM ONLY %s ORDER BY id' END,
  relname, oid::regclass) FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p', 'S') ORDER BY relname \gexec
`

// TestLoadFromPostgres18 loads a dump made by PostgreSQL 18 with that version's psql, and compares the rows and the
// positions of the sequences.
func TestLoadFromPostgres18(t *testing.T) {
	t.Parallel()

	bin := pgserver.Require18(t)
	psql := filepath.Join(bin, "psql")
	dump := filepath.Join(bin, "pg_dump")
	pg := pgserver.ForTest(t, pgserver.Options{Bin: bin}).Addr()

	env, err := theSeqd(t).Fresh(false)
	if err != nil {
		t.Fatal(err)
	}
	defer env.Close()
	skipByDefault(t, env.Addr())

	run := func(addr, database string, args ...string) {
		t.Helper()
		args = append([]string{"-X", "-q", "-o", os.DevNull, "-v", "ON_ERROR_STOP=1", "-d", database}, args...)
		if out := clientRun(t, addr, psql, args...); strings.Contains(out, "exit status") {
			t.Fatal(out)
		}
	}

	run(pg, "postgres", "-f", "testdata/psql/dump18.sql")
	want := clientRunAs(t, pg, "postgres", rowsAndPositions, psql, "-X", "-At", "-d", "postgres")
	if strings.Count(want, "\n") < 10 || strings.Contains(want, "ERROR") {
		t.Fatal(want)
	}

	for database, option := range map[string]string{"statistics": "--statistics", "inserts": "--inserts"} {
		file := filepath.Join(t.TempDir(), database)
		if out := clientRun(t, pg, dump, option, "-f", file, "postgres"); out != "" {
			t.Fatal(out)
		}

		run(env.Addr(), "postgres", "-c", "CREATE DATABASE "+database)
		run(env.Addr(), database, "-f", file)
		got := clientRunAs(t, env.Addr(), "postgres", rowsAndPositions, psql, "-X", "-At", "-d", database)
		if got != want {
			t.Errorf("%s: %s", option, firstDifference(want, got))
		}
	}
}
