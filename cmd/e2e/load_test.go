package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
	"seqd/cmd/e2e/harness/sqltest"
)

// sequencesOf is a psql script that prints everything about the sequences of a database.
const sequencesOf = `
SELECT format('%I.%I', nspname, relname), s.*, pg_get_userbyid(relowner), relacl, obj_description(c.oid, 'pg_class'),
  (SELECT string_agg(concat(deptype, refobjid::regclass, '.', attname), ',') FROM pg_depend d
    JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid WHERE d.objid = c.oid AND deptype IN ('a', 'i'))
  FROM pg_sequence q JOIN pg_class c ON c.oid = seqrelid JOIN pg_namespace n ON n.oid = relnamespace,
  LATERAL (SELECT seqtypid::regtype, seqstart, seqincrement, seqmin, seqmax, seqcache, seqcycle) s ORDER BY 1;
SELECT format('SELECT %L, last_value, is_called FROM %s', c.oid::regclass, c.oid::regclass) FROM pg_class c WHERE relkind = 'S' ORDER BY 1 \gexec
SELECT attrelid::regclass::text, attname, attidentity, pg_get_expr(adbin, adrelid) FROM pg_attribute
  LEFT JOIN pg_attrdef ON attrelid = adrelid AND attnum = adnum
  WHERE attidentity <> '' OR pg_get_expr(adbin, adrelid) LIKE '%nextval%' ORDER BY 1, 2;
`

// TestLoad loads the dump of an application's database in various formats and with various tools. All sequences must
// arrive without an error, and the warnings about skipped objects must not repeat.
func TestLoad(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	dump := pgserver.Program(t, "pg_dump")
	restore := pgserver.Program(t, "pg_restore")
	all := pgserver.Program(t, "pg_dumpall")
	pg, seqd := ownServers(t)
	skipByDefault(t, seqd)

	silent := func(out string) {
		t.Helper()
		if out != "" {
			t.Fatal(out)
		}
	}

	silent(clientRun(t, pg, psql, "-X", "-q", "-o", os.DevNull, "-d", "postgres", "-c", "CREATE DATABASE shop"))
	silent(clientRun(t, pg, psql, "-X", "-q", "-o", os.DevNull, "-v", "ON_ERROR_STOP=1",
		"-d", "shop", "-f", "testdata/psql/application.sql"))
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	for name, args := range map[string][]string{
		"plain":   nil,
		"inserts": {"--inserts"},
		"clean":   {"-C", "--clean", "--if-exists"},
		"custom":  {"-Fc"},
		"tar":     {"-Ft"},
		"folder":  {"-Fd"},
	} {
		silent(clientRun(t, pg, dump, append(args, "-f", file(name), "shop")...))
	}

	sequences := func(addr string) string {
		return clientRunAs(t, addr, "postgres", sequencesOf, psql, "-X", "-At", "-d", "shop")
	}

	want := sequences(pg)
	if strings.Count(want, "\n") < 30 || strings.Contains(want, "ERROR") {
		t.Fatal(want)
	}

	psqlArgs := []string{"-X", "-q", "-o", os.DevNull, "-v", "ON_ERROR_STOP=1", "-d"}
	fresh := func() {
		_ = clientRun(t, seqd, psql, "-X", "-q", "-d", "postgres", "-c", "DROP DATABASE IF EXISTS shop",
			"-c", "CREATE DATABASE shop")
	}

	// If the roles do not exist, everything except owners and privileges is loaded.
	fresh()
	out := clientRun(t, seqd, psql, append(psqlArgs, "shop", "-f", file("plain"))...)
	if !strings.Contains(out, `role "app_owner" does not exist`) ||
		strings.Contains(out, "ERROR") || strings.Count(sequences(seqd), "\n") != strings.Count(want, "\n") {
		t.Errorf("loading without the roles: want all sequences, a warning about the missing role and no error; output: %s", out)
	}

	roles := clientRun(t, pg, all, "--roles-only")
	out = clientRunAs(t, seqd, "postgres", roles, psql, "-X", "-q", "-d", "postgres")
	if strings.Count(out, "ERROR") != 1 {
		t.Errorf("loading the roles: want exactly one error, got: %s", out)
	}

	warning := regexp.MustCompile(`(?m)^psql:.*WARNING:  (.*)$`)
	for _, c := range []struct {
		how, program string
		args         []string
	}{
		{"psql -f", psql, append(psqlArgs, "shop", "-f", file("plain"))},
		{"psql -1 -f", psql, append(psqlArgs, "shop", "-1", "-f", file("plain"))},
		{"--inserts", psql, append(psqlArgs, "shop", "-f", file("inserts"))},
		{"-C --clean", psql, append(psqlArgs, "postgres", "-f", file("clean"))},
		{"pg_restore", restore, []string{"-e", "-d", "shop", file("custom")}},
		{"pg_restore -1", restore, []string{"-1", "-d", "shop", file("tar")}},
		{"pg_restore -j", restore, []string{"-e", "-j", "3", "-d", "shop", file("folder")}},
		{"pg_restore --clean", restore,
			[]string{"-e", "--clean", "--if-exists", "-d", "postgres", "-C", file("custom")}},
	} {
		fresh()
		out := clientRun(t, seqd, c.program, c.args...)
		told := map[string]bool{}
		sent := warning.FindAllStringSubmatch(out, -1)
		for _, match := range sent {
			told[match[1]] = true
		}

		if strings.Contains(out, "rror") || (c.program == psql && (len(told) < 4 || len(told) != len(sent))) {
			t.Errorf("%s printed an error or an unexpected number of warnings:\n%s", c.how, out)
		}
		if got := sequences(seqd); got != want {
			t.Errorf("%s: %s", c.how, firstDifference(want, got))
		}
	}
}

// skipByDefault turns seqd.skip_unsupported on for the later sessions of the role postgres.
func skipByDefault(t *testing.T, addr string) {
	t.Helper()
	sqltest.Run(t, "postgres://postgres@"+addr+"/postgres", "ALTER ROLE postgres SET seqd.skip_unsupported = on")
}

// TestSkipOnlyInDumpMode checks that an unsupported statement is skipped only in dump mode, and only on request.
func TestSkipOnlyInDumpMode(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	_, seqd := ownServers(t)
	const create = "CREATE AGGREGATE a(int) (sfunc = int4pl, stype = int);\n"

	out := clientRunAs(t, seqd, "postgres", "SET seqd.skip_unsupported = on;\n"+create+
		"SET check_function_bodies = off;\n"+create+create+"RESET seqd.skip_unsupported;\n"+create,
		psql, "-X", "-d", "postgres")
	if strings.Count(out, "ERROR:  seqd does not support CREATE AGGREGATE") != 2 || strings.Count(out, "PGOPTIONS") != 1 ||
		strings.Count(out, "\nSKIPPED") != 2 || strings.Count(out, "WARNING") != 1 {
		t.Error(out)
	}
}
