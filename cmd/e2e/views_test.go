package e2e

import (
	"fmt"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
)

// TestViewsInDumps checks that psql and pg_dump describe the views of both servers identically, and that each server
// can load the other's dump.
func TestViewsInDumps(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	dump := pgserver.Program(t, "pg_dump")
	pg, seqd := ownServers(t)

	run := func(addr, database, script string) string {
		return clientRunAs(t, addr, "postgres", script, psql, "-X", "-q", "-d", database)
	}

	all := func(addr, database string) string {
		described := run(addr, database, marked([]string{
			`\d`, `\dv+`, `\d z_open`, `\d+ public.*`, `\dp`, `\sv z_open`, `TABLE best;`, `TABLE days;`,
		}))
		return described + whoDumped.ReplaceAllString(clientRun(t, addr, dump, database), "")
	}

	for _, addr := range []string{pg, seqd} {
		if out := run(addr, "postgres", "CREATE DATABASE loaded;\n\\i testdata/psql/views.sql"); out != "" {
			t.Fatal(out)
		}
	}

	want := all(pg, "postgres")
	compareBlocks(t, want, all(seqd, "postgres"))
	for from, to := range map[string]string{pg: seqd, seqd: pg} {
		run(to, "loaded", clientRun(t, from, dump, "postgres"))
		compareBlocks(t, want, all(to, "loaded"))
	}
}

// TestUnsupportedViewsAreSkipped checks that loading a dump skips the views that need unsupported features, and creates
// all others.
func TestUnsupportedViewsAreSkipped(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	pg, seqd := ownServers(t)
	if out := clientRun(t, pg, psql, "-Xq", "-c", `CREATE TABLE t (id int PRIMARY KEY, a int);
		CREATE TYPE pair AS (x int); CREATE FUNCTION f(int, pair = NULL) RETURNS int LANGUAGE sql AS 'SELECT 1';
		CREATE VIEW calls AS SELECT f(a) FROM t; CREATE VIEW above AS TABLE calls; GRANT SELECT ON calls TO PUBLIC;
		CREATE VIEW keyed AS SELECT f(a) FROM t GROUP BY id; CREATE VIEW above_keyed AS TABLE keyed;
		CREATE VIEW whole AS SELECT t FROM t; CREATE VIEW good AS TABLE t`); out != "" {
		t.Fatal(out)
	}

	skipByDefault(t, seqd)
	text := clientRun(t, pg, pgserver.Program(t, "pg_dump"), "postgres") +
		"CREATE VIEW public.newer AS SELECT JSON_OBJECT('a' : 1 RETURNING json);\n"
	out := clientRunAs(t, seqd, "postgres", text, psql, "-Xq")
	if strings.Contains(out, "ERROR") ||
		!strings.Contains(out, "views that depend on missing objects or features are skipped") {
		t.Error(out)
	}

	got := clientRun(t, seqd, psql, "-XAtc", "SELECT viewname FROM pg_views WHERE schemaname = 'public'")
	if got != "good\n" {
		t.Errorf("views after the load: got %s, want only the view good", got)
	}
}

// TestViewsAreBounded checks the limits on views that are nested very deeply, or that double in size at each level. A
// short script is enough to create such views.
func TestViewsAreBounded(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	server := seqdserver.ForTest(t, seqdserver.Options{Args: []string{"--statement-memory", "4MiB"}})
	seqd := server.Addr()
	for _, c := range []struct{ query, statement, want string }{
		{"SELECT a, b + 1 AS b FROM %s", "INSERT INTO v100 VALUES (1) RETURNING b", "100"},
		{"SELECT a, b + 1 AS b FROM %s", "TABLE v101", "ERROR:  54001"},
		{"SELECT a, b + 1 AS b FROM %s", "DELETE FROM v101", "ERROR:  54001"},
		{"TABLE %s UNION ALL TABLE %[1]s", "TABLE v60", "ERROR:  53200"},
		{"SELECT a, b + b AS b FROM %s", "SELECT count(*) FROM v40 WHERE b = 1", "0"},
		{"SELECT a, b + b AS b FROM %s", "DELETE FROM v60 RETURNING b", "ERROR:  53200"},
	} {
		script := "BEGIN; CREATE TABLE v0 (a int, b int DEFAULT 0);"
		for i := range 101 {
			script += fmt.Sprintf("CREATE VIEW v%d AS %s;", i+1, fmt.Sprintf(c.query, fmt.Sprint("v", i)))
		}

		got := clientRunAs(t, seqd, "postgres", script+c.statement+"; ROLLBACK", psql,
			"-XAtq", "-v", "VERBOSITY=sqlstate")
		if got != c.want+"\n" {
			t.Errorf("%s on nested views defined as %s: unexpected result %s", c.statement, c.query, got)
		}
	}
}
