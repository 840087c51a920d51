package keyext_test

import (
	"fmt"
	"strings"
	"testing"
)

const (
	isHeld   = "is held after a restore"
	secret   = "secret = '000102030405060708090a0b0c0d0e0f'"
	shuffled = "MINVALUE 1000001 MAXVALUE 2000000 WITH (values = shuffled, " + secret + ")"
)

// startHeld is like start, but runs the statements and then begins a hold.
func startHeld(t *testing.T, sql string) (a, b client) {
	a, b = start(t)
	a.expect(sql, "")
	a.server.Hold()
	return a, b
}

func TestHoldStopsEveryAllocation(t *testing.T) {
	c, _ := startHeld(t, setUp+"; CREATE SEQUENCE timed WITH (values = time); CREATE SEQUENCE mixed "+shuffled+
		"; CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY)")
	c.expect("CREATE SEQUENCE later", "")

	calls := []string{
		"SELECT nextval('s')",
		nextKey,
		"SELECT nextval('s', 'k', 'r')",
		"SELECT nextvals('s', '{k}')",
		"SELECT seqd.nextval_range('s', 5)",
		"SELECT nextval('timed')",
		"SELECT nextval('mixed')",
		"INSERT INTO t DEFAULT VALUES",
		"SELECT nextval('later')",
		"SELECT nextval('later', 'k')",
		"ALTER SEQUENCE s RESTART; SELECT nextval('s')",
		"CREATE SEQUENCE own; SELECT nextval('own')",
	}
	for _, call := range calls {
		c.expect(call, isHeld)
	}

	c.expect("CREATE TABLE filled AS SELECT 1; ALTER TABLE filled ADD id serial", "in a separate statement")
	c.expect("SELECT count(last_value) FROM pg_sequences", "[[0]]") // Clients that retry use up nothing.
	c.expect("CREATE TEMP SEQUENCE scratch; SELECT nextval('scratch')", "[[1]]")
	c.expect("SELECT missing, cause, count(*) FROM seqd.suspended_sequences GROUP BY 1, 2", "[[position held 5]]")
	c.expect("SELECT count(*) FROM pg_shdescription WHERE classoid = 'pg_authid'::regclass", "[[0]]")
	c.expect("SELECT setting FROM pg_settings WHERE name = 'seqd.restored'", "[[on]]")

	c.expect("SELECT seqd.end_hold()", "55000 cannot end the hold")
	c.expect("SELECT bool_and(seqd.resume(sequence, 0)) FROM seqd.suspended_sequences", "[[t]]")
	c.expect("CREATE TABLE migrated (id serial); SELECT seqd.resume('migrated_id_seq'); INSERT INTO migrated DEFAULT VALUES", "")
	c.expect("SELECT seqd.end_hold(), seqd.end_hold()", "[[t f]]")

	for _, call := range calls {
		c.expect(call, "")
	}

	c.expect("SHOW seqd.restored", "[[off]]")
}

// TestKeysAreStaleUntilALoad runs each statement on keys that were just restored.
func TestKeysAreStaleUntilALoad(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT seqd.advance('s', 1000)":                                  "[[t]]",
		"BEGIN; INSERT INTO sequence_keys VALUES ('s', 'k', 9); ROLLBACK": "[[t]]",
		"INSERT INTO sequence_keys VALUES ('s', 'k', 1)":                  "[[f]]",
		"INSERT INTO sequence_requests VALUES ('s', 'k', 'r', 9)":         "[[f]]",
		"SELECT seqd.resume_keys('s', 0)":                                 "[[f]]",
	} {
		c, _ := startHeld(t, setUp+"; INSERT INTO sequence_keys VALUES ('s', 'k', 1); CREATE SEQUENCE keyless; CREATE TABLE t ()")
		c.expect(sql, "")
		c.expect("SELECT seqd.has_stale_keys('s')", want)

		c.expect("SELECT seqd.has_stale_keys('keyless'), seqd.has_stale_keys(NULL) IS NULL", "[[f t]]")
		c.expect("SELECT seqd.has_stale_keys('t')", "42809")
	}
}

func TestOnlyResumeReleasesAHeldSequence(t *testing.T) {
	c, dump := startHeld(t, setUp+"; CREATE SEQUENCE mixed MAXVALUE 1000000 WITH (values = shuffled)")
	dump.expect(dumpHeader, "")
	dump.expect(setval+"; SELECT setval('public.mixed', 5)", "")
	dump.expect(loadKey, "")
	c.expect("SELECT seqd.resume('mixed')", "its secret is missing")
	c.expect("SELECT seqd.advance_shuffled('mixed', '{1}')", "its secret is missing")

	for _, sql := range []string{
		"ALTER SEQUENCE mixed SET (" + secret + ")",
		"SELECT seqd.advance_shuffled('mixed', '{}')",
		"ALTER SEQUENCE mixed MINVALUE 2000000 MAXVALUE 4000000 START 2000000 RESTART",
		"SELECT seqd.advance('s', 40)",
		"SELECT seqd.resume_keys('s')",
		"BEGIN; SELECT seqd.resume('s'), seqd.resume('mixed', 0); ROLLBACK",
	} {
		c.expect(sql, "")
		for _, call := range []string{"SELECT nextval('s')", nextKey, "SELECT nextval('mixed')"} {
			c.expect(call, isHeld)
		}
	}

	c.expect("SET TRANSACTION READ ONLY; SELECT seqd.resume('mixed')", "25006")
	c.expect("SELECT seqd.resume('s'), seqd.resume('s')", "[[t f]]")
	c.expect("SELECT nextval('s'), nextval('s', 'k')", "[[41 8]]")
}

func TestSkipIsAppliedOrFails(t *testing.T) {
	c, _ := startHeld(t,
		setUp+"; CREATE SEQUENCE down INCREMENT -2; CREATE SEQUENCE small MAXVALUE 10; CREATE SEQUENCE mixed "+shuffled)
	c.expect("SELECT seqd.resume('s', 100), seqd.resume('down', 0), seqd.resume('down', 100), seqd.resume('mixed', 100)",
		"[[t t f t]]")
	c.expect("SELECT nextval('s'), nextval('s', 'k'), nextval('down'), seqd.position_of('mixed', nextval('mixed'))",
		"[[101 101 -201 1000101]]")
	c.expect("SELECT seqd.resume('small', 10)", "2200H cannot skip 10 values")
	c.expect("SELECT seqd.resume('small', 9)", "[[t]]")
	c.expect("SELECT nextval('small')", "[[10]]")

	// Nothing is suspended any more.
	c.expect("SELECT seqd.resume('s', 10)", "[[f]]")
	c.expect("SELECT nextval('s'), nextval('s', 'k'), nextval('s', 'new')", "[[112 112 111]]")
	c.expect("SELECT seqd.resume_keys('s', 10)", "[[f]]")
	c.expect("SELECT nextval('s'), nextval('s', 'k')", "[[113 123]]")
	c.expect("SELECT seqd.resume_keys('mixed', 10)", "cannot have keys")
	c.expect("DROP EXTENSION seqd_keys CASCADE; SELECT seqd.resume_keys('s', 10)", "CREATE EXTENSION")
}

// TestSkipPrecedesLaterStatements checks that a transaction sees its skip, although that can wait for the commit.
func TestSkipPrecedesLaterStatements(t *testing.T) {
	for _, x := range []struct{ sql, result, end, next string }{
		{"SELECT 1", "1", "COMMIT", "101"},
		{"SELECT 1", "1", "ROLLBACK", "1"},
		{"SELECT last_value, is_called FROM s", "100 t", "COMMIT", "101"},
		{"SELECT nextval('s')", "101", "COMMIT", "102"},
		{"SELECT nextval('s')", "101", "ROLLBACK", "102"},
		{"DISCARD SEQUENCES; SELECT last FROM seqd.nextval_range('s', 5)", "105", "COMMIT", "106"},
		{"SAVEPOINT p; SELECT nextval('s')", "101", "ROLLBACK TO p; COMMIT", "102"},
		{"SAVEPOINT p; SELECT seqd.resume('s', 10)", "f", "COMMIT", "111"},
		{"SAVEPOINT p; SELECT seqd.resume('s', 10)", "f", "ROLLBACK TO p; COMMIT", "101"},
		{"SAVEPOINT p; DROP SEQUENCE s; SELECT 1", "1", "ROLLBACK TO p; COMMIT", "101"},
		{"SELECT seqd.advance('s', 50)", "100", "COMMIT", "101"},
		{"SELECT setval('s', 500)", "500", "COMMIT", "501"},
		{"ALTER SEQUENCE s INCREMENT 5; SELECT 1", "1", "COMMIT", "105"},
		{"ALTER SEQUENCE s SET (order = node); GRANT USAGE ON s TO PUBLIC; SELECT 1", "1", "COMMIT", "101"},
	} {
		t.Run(x.sql+"; "+x.end, func(t *testing.T) {
			c, other := start(t)
			c.expect("CREATE SEQUENCE s", "")
			c.expect("BEGIN; SELECT seqd.resume('s', 100)", "")
			c.expect(x.sql, "[["+x.result+"]]")
			c.expect(x.end, "")
			other.expect("SELECT nextval('s')", "[["+x.next+"]]")
		})
	}
}

func TestAdvanceShuffled(t *testing.T) {
	c, other := start(t)
	c.expect("CREATE SEQUENCE plain; CREATE SEQUENCE old "+shuffled+"; CREATE SEQUENCE s CACHE 50 "+shuffled, "")

	// advance passes the ID at a position of the lost sequence, among others that must be ignored.
	advance := func(position int, options string) string {
		c.expect(fmt.Sprintf("ALTER SEQUENCE old RESTART %d", 1000000+position), "")
		return "SELECT seqd.advance_shuffled('s', ARRAY[7, NULL, nextval('old')]" + options + ") - 1000000"
	}

	const next = "SELECT seqd.position_of('s', nextval('s')) - 1000000"
	c.expect("SELECT seqd.advance_shuffled('plain', '{1}')", "seqd.advance.")
	c.expect("SELECT seqd.advance_shuffled('s', NULL), seqd.advance_shuffled('s', '{}')", "")
	c.expectNotice("SELECT seqd.advance_shuffled('s', '{2000001}')", "above the range")
	c.expect(advance(1, ""), "[[1]]")
	other.expect(next, "[[2]]")
	c.expect(advance(10, ""), "[[51]]") // The other session has cached this ID.
	other.expect(next, "[[52]]")

	c.expectNotice("BEGIN; "+advance(400_000, ""), "")
	c.expect(next, "[[400001]]")
	c.expect("ROLLBACK; DISCARD SEQUENCES; "+next, "[[400051]]")

	c.expect(advance(999_000, ""), "force => true")
	c.expectNotice(advance(890_000, ""), "only 110000")
	c.expectNotice(advance(910_000, ""), "only 90000") // Small steps never exhaust the sequence silently either.
	c.expectNotice(advance(5, ""), "")
	c.expectNotice(advance(999_000, ", force => true"), "only 1000")
	c.expect(next, "[[999001]]")
}

func TestLoadedRequestsHaveDistinctValues(t *testing.T) {
	const load, shared = "INSERT INTO public.sequence_requests VALUES ", "two requests for key"
	c, other := start(t)
	c.expect(setUp+"; CREATE SEQUENCE down INCREMENT -1; CREATE SEQUENCE ring MAXVALUE 2 CYCLE", "")
	c.expect("SELECT nextvals('s', '{k,k}', '{a,b}'), nextvals('down', '{k,k}', '{a,b}')", "")

	for _, rows := range []string{
		"('s', 'k', 'x', 1)",
		"('s', 'k', 'x', 2)",
		"('down', 'k', 'x', -1)",
		"('s', 'new', 'x', 9), ('s', 'new', 'y', 9)",
	} {
		c.expect(load+rows, "23505 "+shared)
	}

	c.expect("INSERT INTO sequence_requests SELECT 's', 'many', g, g % 2000 FROM generate_series(0, 2000) g", shared)
	c.expect("BEGIN; "+load+"('s', 'k', 'x', 3)", "")
	other.expect("SELECT nextval('s', 'k', 'c')", "[[3]]")
	c.expect("COMMIT", shared)

	c.expect(load+"('s', 'k', 'a', 1), ('s', 'j', 'x', 1), ('s', 'j', 'x', 1), ('down', 'j', 'y', 1), ('ring', 'k', 'a', 1), ('ring', 'k', 'b', 1)", "")
	c.expect("DELETE FROM sequence_keys WHERE key = 'k'; "+load+"('s', 'k', 'x', 1)", "")

	// An earlier release may have stored such rows, and its dump must load.
	other.expect(dumpHeader, "")
	other.expectNotice(loadKey+"; "+load+"('public.s', 'k', 'y', 2); "+setval, "")
	other.expectNotice("BEGIN; "+loadKey+"; "+load+"('public.s', 'k', 'z', 2); "+setval+"; ROLLBACK", shared)
	other.expect(loadKey+"; "+load+"('public.s', 'k', 'z', 2)", "")
	other.expectNotice(setval, shared)
	c.expect(load+"('s', 'k', 'z', 2), ('s', 'k', 'w', 3)", "")
}

func TestSkipWithoutSuspensionWarns(t *testing.T) {
	c, dump := startHeld(t, setUp+"; CREATE SEQUENCE mixed "+shuffled)
	warns := func(sql string, want int) {
		t.Helper()
		c.notices.Reset()
		c.expect(sql, "")
		if got := c.notices.String(); strings.Count(got, "was not suspended, but skips 10 values") != want {
			t.Errorf("%s\n got notices: %q\nwant %d warnings", sql, got, want)
		}
	}

	warns("SELECT seqd.resume_keys('s', 10)", 0)
	warns("SELECT seqd.resume('s', 10), seqd.resume('mixed', 10)", 0)
	warns("SELECT seqd.resume('s', 10), seqd.resume('mixed', 10)", 2)
	warns("SELECT seqd.end_hold(), seqd.resume('s'), seqd.resume_keys('s', 0)", 0)
	warns("SELECT seqd.resume_keys('s', 10) FROM generate_series(1, 3)", 1) // Only the first call skips.

	for _, call := range []string{
		"seqd.resume('lost', 10)",
		"seqd.resume_keys('lost', 10) FROM generate_series(1, 3)",
	} {
		c.expect("CREATE SEQUENCE lost", "")
		dump.expect(dumpHeader, "")
		dump.expect("SELECT pg_catalog.setval('public.lost', 1, false);", "")
		c.expect("SELECT count(*) FROM seqd.suspended_sequences", "[[1]]")
		warns("SELECT "+call, 0)
		warns("SELECT "+call, 1)
		c.expect("DROP SEQUENCE lost", "")
	}

	warns("DROP EXTENSION seqd_keys CASCADE; SELECT seqd.resume('s', 10)", 1)
}

func TestResumingWithoutEvidenceFails(t *testing.T) {
	const (
		noKeys        = "none has been loaded since the restore"
		notAdvanced   = "has not been advanced since the restore"
		loadSameValue = "INSERT INTO sequence_keys VALUES ('s', 'k', 1)"
	)

	for _, x := range []struct{ before, call, want string }{
		{"", "SELECT seqd.advance('s', 1000), seqd.resume('s')", noKeys},
		{"", "SELECT seqd.resume_keys('s')", noKeys},
		{"BEGIN; " + loadSameValue + "; ROLLBACK", "SELECT seqd.resume('s')", noKeys},
		{loadSameValue, "SELECT seqd.resume('s')", ""},
		{"", loadSameValue + "; SELECT seqd.resume('s')", ""},
		{"INSERT INTO sequence_requests VALUES ('s', 'k', 'r', 2)", "SELECT seqd.resume('s')", ""},
		{"SELECT seqd.resume_keys('s', 10)", "SELECT seqd.resume('s')", ""},

		{"", "SELECT seqd.resume('plain')", notAdvanced},
		{"", "SELECT seqd.resume('mixed')", notAdvanced},
		{"GRANT USAGE ON plain TO PUBLIC", "SELECT seqd.resume('plain')", notAdvanced},
		{"", "GRANT USAGE ON plain TO PUBLIC; SELECT seqd.resume('plain')", notAdvanced},
		{"ALTER SEQUENCE plain CACHE 10", "SELECT seqd.resume('plain')", notAdvanced},
		{"", "ALTER SEQUENCE plain CACHE 10; SELECT seqd.resume('plain')", notAdvanced},
		{"ALTER SEQUENCE plain SET (order = node)", "SELECT seqd.resume('plain')", notAdvanced},
		{"ALTER SEQUENCE plain AS int; ALTER SEQUENCE plain CACHE 10", "SELECT seqd.resume('plain')", notAdvanced},
		{"BEGIN; ALTER SEQUENCE plain AS int; COMMIT; ALTER SEQUENCE plain CACHE 10; GRANT USAGE ON plain TO PUBLIC",
			"SELECT seqd.resume('plain')", notAdvanced},
		{"ALTER SEQUENCE plain CACHE 10", "SELECT seqd.advance('plain', 1), seqd.resume('plain')", ""},
		{"ALTER SEQUENCE plain CACHE 10", "SELECT setval('plain', 9), seqd.resume('plain')", ""},
		{"ALTER SEQUENCE plain CACHE 10; SELECT setval('plain', 9)", "SELECT seqd.resume('plain')", ""},
		{"ALTER SEQUENCE plain CACHE 10; SELECT seqd.advance('plain', 1)", "SELECT seqd.resume('plain')", ""},
		{"", "ALTER SEQUENCE plain SET (order = node); SELECT seqd.advance('plain', 1), seqd.resume('plain')", ""},
		{"ALTER SEQUENCE plain CACHE 10; ALTER SEQUENCE plain RESTART 9", "SELECT seqd.resume('plain')", ""},
		{"SELECT seqd.advance('plain', 1)", "ALTER SEQUENCE plain CACHE 10; SELECT seqd.resume('plain')", ""},
		{"ALTER SEQUENCE mixed CACHE 10", "SELECT seqd.advance_shuffled('mixed', '{}'), seqd.resume('mixed')", ""},
		{"", "ALTER SEQUENCE mixed CACHE 10; SELECT seqd.advance_shuffled('mixed', '{}'), seqd.resume('mixed')", ""},
		{"CREATE SEQUENCE again", "SELECT seqd.resume('again')", notAdvanced},
		{"CREATE SEQUENCE again; SELECT seqd.advance('again', 7)", "SELECT seqd.resume('again')", ""},
		{"", "CREATE SEQUENCE migrated; SELECT seqd.resume('migrated')", ""},
		{"SELECT seqd.advance('plain', 1)", "SELECT seqd.resume('plain')", ""}, // It was far enough already.
		{"SELECT seqd.advance('plain', 9); GRANT USAGE ON plain TO PUBLIC", "SELECT seqd.resume('plain')", ""},
		{"ALTER SEQUENCE plain RESTART 1000", "SELECT seqd.resume('plain')", ""},
		{"", "SELECT seqd.advance('plain', 9), seqd.resume('plain')", ""},
		{"", "SELECT seqd.advance_shuffled('mixed', '{}'), seqd.resume('mixed')", ""},
		{"SELECT seqd.advance_shuffled('mixed', '{}')", "SELECT seqd.resume('mixed')", ""},
		{"", "SELECT seqd.resume('mixed', 10)", ""},
		{"", "SELECT seqd.resume('s', 0), seqd.resume('plain', 0), seqd.resume('mixed', 0, 0)", ""},
		{"", "SELECT seqd.resume('ring')", ""},
	} {
		t.Run(x.before+"|"+x.call, func(t *testing.T) {
			c, other := start(t)
			other.expect(setUp+"; CREATE SEQUENCE plain; CREATE SEQUENCE ring CYCLE; CREATE SEQUENCE mixed "+shuffled,
				"")
			other.expect("SELECT nextval('s', 'k'), setval('plain', 5), nextval('mixed')", "")
			c.server.Hold()

			if x.before != "" {
				other.expect(x.before, "")
			}

			if x.want == "" {
				c.expectNotice(x.call, "")
				return
			}

			c.expect(x.call, x.want)
			c.expect("SELECT count(*) FROM seqd.suspended_sequences WHERE sequencename IN ('s', 'plain', 'mixed')",
				"[[3]]")
		})
	}
}

// The data was saved before the first key. The ordinary counter says nothing, because no call can use it.
func TestDeclaredKeysAreTheEvidence(t *testing.T) {
	const (
		create = "CREATE EXTENSION seqd_keys; CREATE SEQUENCE g WITH (keys = gapless); CREATE SEQUENCE c WITH (keys = counters)"
		noKeys = "has not loaded its keys"
	)

	c, _ := startHeld(t, create)
	c.expect("SELECT seqd.advance('g', 2), seqd.advance('c', 2)", "")
	c.expect("SELECT seqd.resume('g')", noKeys)
	c.expect("SELECT seqd.resume('c')", noKeys)
	c.expect("SELECT seqd.resume_keys('c'), seqd.resume('c')", noKeys)
	c.expect("SELECT seqd.resume('g', skip => 1000)", "22023 cannot skip")
	c.expect("SELECT seqd.resume_keys('g', skip => 1)", "22023 cannot skip")

	c.expect("INSERT INTO sequence_keys VALUES ('g', 'k', 2); SELECT seqd.resume('g')", "")
	c.expect("SELECT seqd.resume('c', skip => 0, key_skip => 10)", "[[t]]")
	c.expect("SELECT nextval('g', 'k', 'r'), nextval('c', 'k')", "[[3 11]]")

	c, _ = startHeld(t, create)
	c.expect("SELECT seqd.resume('g', skip => 0), seqd.resume('c', skip => 0)", "[[t t]]")
	c.expect("CREATE SEQUENCE migrated WITH (keys = gapless); SELECT seqd.resume('migrated')", "")
}

// The procedure that deletes request IDs loads keys too, which seqd.resume takes for evidence.
func TestReloadingRestoredKeysFails(t *testing.T) {
	const (
		stale  = "55000 cannot reload the keys"
		reload = "WITH deleted AS (DELETE FROM sequence_keys RETURNING *) " +
			"INSERT INTO sequence_keys SELECT * FROM deleted"
		replace = "DELETE FROM sequence_keys; INSERT INTO "
	)

	for _, x := range []struct{ before, change, want string }{
		{"", reload, stale},
		{"", reload + "; SELECT seqd.resume('s')", stale},
		{"", "BEGIN; " + reload + "; ROLLBACK", ""},
		{"INSERT INTO sequence_keys VALUES ('s', 'a', 1)", reload, ""},
		{"SELECT seqd.resume('s', 10)", reload, ""},
		{"", "DELETE FROM sequence_keys WHERE key = 'a'", ""},
		{"", replace + "sequence_keys VALUES ('s', 'a', 1), ('s', 'b', 2)", ""},
		{"", replace + "sequence_requests VALUES ('s', 'a', 'r', 1)", ""},
	} {
		t.Run(x.before+"|"+x.change, func(t *testing.T) {
			c, other := start(t)
			other.expect(setUp, "")
			other.expect("SELECT nextval('s', 'a', 'r'), nextval('s', 'b', 'r')", "")
			c.server.Hold()

			if x.before != "" {
				other.expect(x.before, "")
			}

			c.expect(x.change, x.want)
		})
	}
}
