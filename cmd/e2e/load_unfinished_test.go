package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/cmd/e2e/harness/sqltest"
	"seqd/cmd/e2e/harness/testskip"
)

const positionNotLoaded = "its position was not loaded"

// TestFailedLoad loads a dump whose rows do not fit, with each tool, and follows the hints.
func TestFailedLoad(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	dump := pgserver.Program(t, "pg_dump")
	restore := pgserver.Program(t, "pg_restore")
	pg := pgserver.ForTest(t, pgserver.Options{}).Addr()
	s := seqdserver.ForTest(t, seqdserver.Options{DataDir: t.TempDir(), Args: []string{"--table-memory", "1MiB"}})
	dsn := func(addr, database string) string { return "postgres://postgres@" + addr + "/" + database }

	sqltest.Run(t, dsn(pg, "postgres"), `CREATE ROLE app; CREATE SEQUENCE s; SELECT setval('s', 500);
		CREATE TABLE t (id serial PRIMARY KEY, body text); ALTER TABLE t OWNER TO app;
		INSERT INTO t (body) SELECT repeat('x', 1000) FROM generate_series(1, 2000)`)
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	for name, args := range map[string][]string{
		"owned": nil, "plain": {"--no-owner"}, "schema": {"--no-owner", "--schema-only"}, "custom": {"-Fc"},
		"clean":     {"--no-owner", "--schema-only", "--clean"},
		"if-exists": {"--no-owner", "--schema-only", "--clean", "--if-exists"},
	} {
		clientRun(t, pg, dump, append(args, "-f", file(name), "postgres")...)
	}

	const skipHint = "PGOPTIONS='-c seqd.skip_unsupported=on'"
	const skipping = " options='-c seqd.skip_unsupported=on'"
	script := func(name string) []string { return []string{"-X", "-q", "-v", "ON_ERROR_STOP=1", "-f", file(name)} }
	archive := func(jobs string) []string { return []string{"-e", "--no-owner", "-j", jobs, file("custom")} }
	loads := []struct {
		database, options, program string
		args                       []string
		failure, next              string
	}{
		{"roles", "", psql, script("owned"), "pg_dumpall --roles-only", positionNotLoaded},
		{"rows", "", psql, script("plain"), skipHint, positionNotLoaded},
		{"restore", "", restore, archive("1"), skipHint, positionNotLoaded},
		{"jobs", "", restore, archive("2"), skipHint, ""}, // The other job may or may not have set the position.
		{"schema", "", psql, script("schema"), "", "[[1]]"},
		{"clean", "", psql, script("clean"), "--if-exists", "does not exist"},
		{"if_exists", "", psql, script("if-exists"), "", "[[1]]"},
		{"skipped", skipping, psql, script("owned"), "", "[[501]]"},
		{"skipped_jobs", skipping, restore, archive("2"), "", "[[501]]"},
	}

	for _, l := range loads {
		sqltest.Run(t, s.DSN(), "CREATE DATABASE "+l.database)
		out := clientRun(t, s.Addr(), l.program, append([]string{"-d", "dbname=" + l.database + l.options}, l.args...)...)
		if strings.Contains(out, "exit status") != (l.failure != "") || !strings.Contains(out, l.failure) {
			t.Errorf("%s: want the failure %q, got:\n%s", l.database, l.failure, out)
		}

		wantOutcome(t, dsn(s.Addr(), l.database), "SELECT nextval('s')", l.next)
	}

	must.OK(t, errors.Join(s.Kill9(), s.Restart()))
	wantOutcome(t, dsn(s.Addr(), "rows"), "SELECT nextval('s')", positionNotLoaded)

	rows, err := sqltest.TryRun(t.Context(), dsn(s.Addr(), "jobs"), "SELECT nextval('s') > 500, nextval('t_id_seq') > 2000")
	if (err != nil && !strings.Contains(err.Error(), positionNotLoaded)) || (err == nil && fmt.Sprint(rows) != "[[t t]]") {
		t.Errorf("after a failed pg_restore --jobs, got %v, %v", rows, err)
	}
}

// TestInterruptedLoad kills the node of a load that has had no error.
func TestInterruptedLoad(t *testing.T) {
	t.Parallel()
	testskip.Slow(t, testskip.TakesLong)

	c := seqdserver.ClusterForTest(t, seqdserver.ClusterOptions{DataDir: t.TempDir()})
	load := func(node int, statements ...string) *sqltest.Conn {
		conn := sqltest.Connect(t, c.DSN(node))
		conn.Exec("SET standard_conforming_strings = on")
		conn.Exec("SET check_function_bodies = false")
		conn.Exec("SET client_min_messages = warning")
		for _, sql := range statements {
			conn.Exec(sql)
		}
		return conn
	}

	const suspended = "SELECT string_agg(sequencename, ',' ORDER BY sequencename) FROM seqd.suspended_sequences"
	load(0, "CREATE SEQUENCE earlier", "RESET check_function_bodies")
	load(1, "CREATE SEQUENCE s", "CREATE SEQUENCE positioned", "SELECT pg_catalog.setval('positioned', 500, true)")
	running := load(2, "CREATE SEQUENCE running")
	wantOutcome(t, c.DSN(0), "SELECT count(*) FROM seqd.suspended_sequences", "[[0]]")

	must.OK(t, c.Kill9(1))
	wantOutcome(t, c.DSN(0), "SELECT nextval('s')", positionNotLoaded)
	must.OK(t, c.Restart(1))
	wantOutcome(t, c.DSN(1), suspended, "[[earlier,s]]")
	wantOutcome(t, c.DSN(1), "SELECT nextval('positioned') > 500, nextval('running')", "[[t 1]]")

	// A sequence that has returned a value keeps serving, and says nothing about the others.
	running.Exec("CREATE SEQUENCE unused")
	must.OK(t, errors.Join(c.KillAll(), c.RestartAll()))
	wantOutcome(t, c.DSN(2), "BEGIN; ALTER SEQUENCE unused CACHE 2; SELECT nextval('unused')", positionNotLoaded)
	wantOutcome(t, c.DSN(2), "SELECT nextval('running') > 1", "[[t]]")
}
