package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/pgserver"
)

// whoDumped matches the lines that differ between equivalent dumps: the version comments, and pg_dump's random key.
var whoDumped = regexp.MustCompile(`(?m)^(-- Dumped (from|by) .*|\\(un)?restrict .*)\n`)

// dumped lists the pg_dump arguments for the dumps that TestPgDump compares.
var dumped = [][]string{
	{"postgres"},
	{"--quote-all-identifiers", "postgres"},
	{"-C", "--clean", "--if-exists", "postgres"},
	{"--schema-only", "--no-owner", "--no-acl", "--no-comments", "postgres"},
	{"--data-only", "--inserts", "postgres"},
	{"-n", "sales", "--column-inserts", "postgres"},
	{"-N", "sales", "-T", "s*", "--quote-all-identifiers", "--section=pre-data",
		"-t", "ids", "-t", "*.big", "postgres"},
	{"-t", "s*", "-t", "sales.s", "--use-set-session-authorization", "postgres"},
	{"--strict-names", "-t", "nothere", "postgres"},
	{"Other Db"},
	{"nosuch"},
}

// extensions creates some extensions, and objects that use their functions and operator classes.
const extensions = `CREATE EXTENSION "uuid-ossp" SCHEMA sales; CREATE EXTENSION pg_trgm; CREATE EXTENSION btree_gist;
COMMENT ON EXTENSION pg_trgm IS 'mine';
CREATE TABLE named (id uuid DEFAULT sales.uuid_generate_v4(), name text);
CREATE INDEX ON named USING gin (name gin_trgm_ops)`

// TestPgDump checks that dumps of seqd and PostgreSQL are identical, byte for byte.
func TestPgDump(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	dump := pgserver.Program(t, "pg_dump")
	dumpall := pgserver.Program(t, "pg_dumpall")
	pg, seqd := ownServers(t)
	makeObjects(t, psql, pg, seqd)

	for _, addr := range []string{pg, seqd} {
		if out := clientRun(t, addr, psql, "-X", "-q", "-d", "postgres", "-c", extensions); out != "" {
			t.Fatal(out)
		}
	}

	all := func(addr string) (out string) {
		for _, args := range dumped {
			out += fmt.Sprintf("==== pg_dump %s\n%s", args, clientRun(t, addr, dump, args...))
		}
		for _, args := range [][]string{{"-g"}, {"--clean", "--if-exists"}, {"--no-role-passwords", "-s"}} {
			out += fmt.Sprintf("==== pg_dumpall %s\n%s", args, clientRun(t, addr, dumpall, args...))
		}
		return whoDumped.ReplaceAllString(out, "")
	}

	compareBlocks(t, asSeqd(t, all(pg), pg, seqd), all(seqd))
}

// TestPgRestore restores each kind of dump of a seqd into another seqd and into PostgreSQL. Dumping either of them must
// reproduce the original dump.
func TestPgRestore(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	dump := pgserver.Program(t, "pg_dump")
	dumpall := pgserver.Program(t, "pg_dumpall")
	restore := pgserver.Program(t, "pg_restore")
	_, from := ownServers(t)
	pg, seqd := ownServers(t)
	makeObjects(t, psql, from)

	if out := clientRun(t, from, psql, "-X", "-q", "-d", "postgres", "-c", extensions); out != "" {
		t.Fatal(out)
	}

	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }

	plain := func(addr, database string) string {
		return whoDumped.ReplaceAllString(clientRun(t, addr, dump, database), "")
	}

	everything := func(addr string) string { return whoDumped.ReplaceAllString(clientRun(t, addr, dumpall), "") }
	must := func(out string) {
		t.Helper()
		if out != "" {
			t.Fatal(out)
		}
	}

	must(clientRun(t, from, dumpall, "-f", file("all.sql")))
	must(clientRun(t, from, dump, "-Fc", "-f", file("custom"), "postgres"))
	must(clientRun(t, from, dump, "-Fd", "-j", "3", "-f", file("folder"), "postgres"))
	must(clientRun(t, from, dump, "-Fc", "--quote-all-identifiers", "-f", file("quoted"), "postgres"))

	var cleaned []string
	want := everything(from)
	database := plain(from, "postgres")
	for who, addr := range map[string]string{"PostgreSQL": pg, "seqd": seqd} {
		out := clientRun(t, addr, psql, "-X", "-q", "-o", os.DevNull, "-d", "postgres", "-f", file("all.sql"))
		if !strings.Contains(out, `role "postgres" already exists`) || strings.Count(out, "ERROR") != 1 {
			t.Errorf("%s: loading pg_dumpall's output: want only the error that role postgres exists, got\n%s",
				who, out)
		}
		if got := everything(addr); got != want {
			t.Errorf("%s: pg_dumpall differs from the dump that was loaded: %s", who, firstDifference(want, got))
		}

		for _, kind := range []string{"quoted", "custom", "folder"} {
			args := []string{"-X", "-q", "-d", "template1", "-c", "DROP DATABASE IF EXISTS again",
				"-c", "CREATE DATABASE again TEMPLATE template0"}
			_ = clientRun(t, addr, psql, args...)
			jobs := "1"
			if kind == "folder" {
				jobs = "2"
			}

			must(clientRun(t, addr, restore, "-j", jobs, "-d", "again", file(kind)))
			if got := plain(addr, "again"); got != database {
				t.Errorf("%s: pg_dump differs after pg_restore of %s: %s", who, kind, firstDifference(database, got))
			}
		}

		must(clientRun(t, addr, restore, "--clean", "--if-exists", "-d", "again", file("custom")))

		// The recreated objects also get the default privileges, so compare the servers with each other.
		cleaned = append(cleaned, plain(addr, "again"))
	}

	if cleaned[0] != cleaned[1] {
		t.Errorf("the servers' dumps differ after pg_restore --clean: %s", firstDifference(cleaned[0], cleaned[1]))
	}
}

func firstDifference(want, got string) string {
	w := strings.Split(want, "\n")
	g := strings.Split(got, "\n")
	for i := range w {
		if i >= len(g) || w[i] != g[i] {
			return fmt.Sprintf("line %d of %d, %d\n  %s\n  %s",
				i+1, len(w), len(g), w[i], strings.Join(g[i:min(i+1, len(g))], ""))
		}
	}

	return "more lines"
}

// entry matches the title of an entry in a dump.
var entry = regexp.MustCompile(`(?m)^-- (?:Data for )?Name: (.*); Type: (.*); Schema: (.*); Owner: .*$`)

// entries splits a dump into its entries, keyed by title.
func entries(dump string) map[string]string {
	out := map[string]string{}
	at := entry.FindAllStringSubmatchIndex(dump, -1)
	for i, m := range at {
		end := len(dump)
		if i+1 < len(at) {
			end = at[i+1][0]
		}
		title := dump[m[4]:m[5]] + " " + dump[m[6]:m[7]] + "." + dump[m[2]:m[3]]
		body, _, _ := strings.Cut(dump[m[1]:end], "-- PostgreSQL database dump complete")
		out[title] += strings.Trim(body, "-\n ")
	}

	return out
}

// TestForeignDump loads a PostgreSQL dump that contains objects that seqd does not support. seqd must skip those
// objects and load all others unchanged.
func TestForeignDump(t *testing.T) {
	t.Parallel()

	psql := pgserver.Program(t, "psql")
	dump := pgserver.Program(t, "pg_dump")
	pg, seqd := ownServers(t)
	makeObjects(t, psql, pg)

	out := clientRun(t, pg, psql, "-X", "-q", "-o", os.DevNull, "-d", "postgres", "-f", "testdata/psql/foreign.sql")
	if out != "" {
		t.Fatal(out)
	}

	roles := clientRun(t, pg, pgserver.Program(t, "pg_dumpall"), "-g")
	out = clientRunAs(t, seqd, "postgres", roles, psql, "-X", "-q", "-d", "postgres")
	if strings.Count(out, "ERROR") != 1 {
		t.Errorf("loading the roles and settings: want exactly one error, got: %s", out)
	}

	skipByDefault(t, seqd)
	text := clientRun(t, pg, dump, "postgres")
	out = clientRunAs(t, seqd, "postgres", text, psql, "-X", "-q", "-o", os.DevNull, "-d", "postgres")
	if strings.Contains(out, "ERROR") {
		t.Error(out)
	}

	want := entries(text)
	got := entries(clientRun(t, seqd, dump, "postgres"))
	same := 0
	for title, body := range want {
		kind, _, _ := strings.Cut(title, " ")
		held := !slices.ContainsFunc(unheld, func(s string) bool { return strings.HasPrefix(title, s) })
		switch have, ok := got[title]; {
		case !held, kind == "TABLE" && strings.HasPrefix(body, "COPY"), strings.Contains(title, "TABLE DATA"):
		case ok && have == body:
			same++
		case ok:
			t.Errorf("dump entry %s differs; PostgreSQL:\n%s\nseqd:\n%s", title, body, have)
		default:
			t.Errorf("entry %s is missing from seqd's dump", title)
		}
	}

	if same < 80 {
		t.Errorf("only %d dump entries match, want at least 80", same)
	}
}

// unheld lists the entries of foreign.sql that seqd skips, or loads in a simplified form.
var unheld = []string{
	"TYPE public.pair", "FUNCTION", "AGGREGATE", "COLLATION", "MATERIALIZED VIEW",
	"COMMENT public.FUNCTION", "TABLE public.moody", "TABLE public.part", "TABLE public.child", "TABLE ATTACH",
	"STATISTICS", "RULE", "POLICY", "ROW SECURITY", "PUBLICATION", "ACL public.FUNCTION",
	"TABLE public.withrows", "ACL public.COLUMN", "CONSTRAINT public.excl",
}
