package keyext_test

import (
	"errors"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"

	"github.com/jackc/pgx/v5/pgconn"
)

// followHint runs sql, which must fail with 55000, and then the statement at the end of its hint with N = 100 and
// K = 10.
func (c client) followHint(sql string) {
	c.t.Helper()
	_, err := c.conn.Exec(c.t.Context(), sql).ReadAll()
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || e.Code != "55000" {
		c.t.Fatalf("%s: got %v, want 55000", sql, err)
	}

	_, statement, found := strings.Cut(e.Hint, ": SELECT ")
	if !found {
		c.t.Fatalf("%s: the hint has no statement: %s", sql, e.Hint)
	}
	c.expect("SELECT "+strings.NewReplacer("=> N", "=> 100", "=> K", "=> 10").Replace(statement), "")
}

func TestHintsOfResume(t *testing.T) {
	c, dump := startHeld(t, setUp+`; CREATE SEQUENCE "it's"; CREATE SEQUENCE keyed; CREATE SEQUENCE doubted;
		CREATE SEQUENCE advanced; INSERT INTO sequence_keys VALUES ('s', 'k', 1), ('keyed', 'k', 1)`)

	c.followHint(`SELECT seqd.resume('"it''s"')`)
	c.expect(`SELECT nextval('"it''s"'), nextval('"it''s"', 'k')`, "[[101 1]]")

	c.followHint("SELECT seqd.resume('s')")
	c.expect("SELECT nextval('s'), nextval('s', 'k'), nextval('s', 'new')", "[[101 12 11]]")

	c.followHint("SELECT seqd.resume_keys('keyed')")
	c.followHint("SELECT nextval('keyed')")
	c.expect("SELECT nextval('keyed'), nextval('keyed', 'k')", "[[1 12]]")

	c.expect("SELECT seqd.set_doubts('doubted', 'x')", "")
	c.followHint("SELECT seqd.resume('doubted')")
	c.expect("SELECT nextval('doubted'), nextval('doubted', 'k')", "[[101 1]]")

	c.expect("SELECT seqd.advance('advanced', 7)", "")
	c.followHint("SELECT nextval('advanced')")
	c.expect("SELECT nextval('advanced'), seqd.end_hold()", "[[8 t]]")

	// A dump suspends each of these sequences.
	dump.expect(dumpHeader, "")
	for name, announcement := range map[string]string{
		"skipped": "keys=present", "copied": "keys=present", "unknown": "", "source": "keys=suspended",
	} {
		c.expect("CREATE SEQUENCE "+name+"; COMMENT ON SEQUENCE "+name+" IS 'seqd_keys: "+announcement+"'", "")
		dump.expect("SELECT setval('public."+name+"', 1, false)", "")
	}

	c.expect("SELECT seqd.resume('skipped')", "without the keys that its dump lacks")
	c.expect("SELECT seqd.resume('source')", "without the keys that its dump lacks")
	c.followHint("SELECT seqd.resume_keys('skipped')")
	c.expect("INSERT INTO sequence_keys VALUES ('copied', 'k', 7), ('source', 'k', 4)", "")
	for _, name := range []string{"copied", "unknown", "source"} {
		c.followHint("SELECT nextval('" + name + "', 'k')")
	}
	c.expect("SELECT nextval('skipped'), nextval('skipped', 'k'), nextval('copied', 'k'), nextval('unknown', 'k'), "+
		"nextval('source', 'k')", "[[1 11 8 1 5]]")
}

// A sequence without keys may have lost all of them, and the hint's key_skip of 0 would start each one again.
func TestHintOfResumeMentionsLostKeys(t *testing.T) {
	c, _ := startHeld(t, setUp+"; CREATE SEQUENCE mixed "+shuffled)
	c.expect("SELECT seqd.resume('s')", "If it was used with keys")
	c.expect("SELECT seqd.resume('mixed')", "gapless numbers. Then run")
}

// A hold must not hide that a failed load has left a sequence or its keys at their start.
func TestHintOfResumeCountsFromFailedLoad(t *testing.T) {
	c, dump := start(t)
	c.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE restored; CREATE SEQUENCE s", "")
	dump.expect(dumpHeader, "")
	dump.expect("COMMENT ON SEQUENCE public.s IS 'seqd_keys: keys=present'", "")
	dump.expect(setval, "")
	dump.expect("CREATE SEQUENCE public.unpositioned", "")
	dump.expect("ALTER SEQUENCE public.unpositioned OWNER TO nobody", "42704")
	c.server.Hold()

	c.expect("SELECT seqd.resume('restored')", "since the data was saved")
	c.expect("SELECT seqd.resume('s')", "skipped at any time")
	c.expect("SELECT seqd.resume('unpositioned')", "skipped at any time")
}

// A sequence without keys follows the usual steps after a restore, even if its source's keys were suspended.
func TestAdvanceEndsHoldOfSuspendedSource(t *testing.T) {
	c, dump := start(t)
	c.expect(setUp+"; COMMENT ON SEQUENCE s IS 'seqd_keys: keys=suspended'", "")
	dump.expect(dumpHeader, "")
	dump.expect(setval, "")
	c.server.Hold()

	c.expect("SELECT seqd.resume('s')", "has not been advanced")
	c.expect("SELECT seqd.resume_keys('s')", "without the keys that its dump lacks")
	c.expect("SELECT seqd.advance('s', 7), seqd.resume('s')", "")
	c.expect("SELECT nextval('s')", "[[8]]")
}

func TestSkipAndKeySkip(t *testing.T) {
	for call, want := range map[string]string{
		"seqd.resume('s', 0)":                                       "[[1 2 1]]",
		"seqd.resume('s', skip => 100)":                             "[[101 102 101]]",
		"seqd.resume('s', 100, 0)":                                  "[[101 2 1]]",
		"seqd.resume('s', skip => 0, key_skip => 10)":               "[[1 12 11]]",
		"seqd.resume(key_skip => 10, skip => 100, sequence => 's')": "[[101 12 11]]",
		"seqd.resume_keys('s', skip => 0) AND seqd.resume('s')":     "[[1 2 1]]",
	} {
		c, _ := startHeld(t, setUp+"; INSERT INTO sequence_keys VALUES ('s', 'k', 1)")
		c.expect("SELECT seqd.resume('s', NULL) IS NULL, seqd.resume('s', 1, NULL) IS NULL", "[[t t]]")
		c.expect("SELECT "+call, "[[t]]")
		c.expect("SELECT nextval('s'), nextval('s', 'k'), nextval('s', 'new')", want)
	}

	c, dump := start(t)
	c.expect(setUp+"; CREATE SEQUENCE mixed "+shuffled, "")
	c.expect("SELECT seqd.resume('s', 0, -1)", "22023 key_skip must not be negative")
	c.expect("SELECT seqd.resume('mixed', 0, 1)", "cannot have keys")
	dump.expect(dumpHeader, "")
	dump.expect(setval, "")
	c.expect("SELECT seqd.resume('s', 100, 0)", "[[t]]") // Only the keys are suspended.
	c.expect("SELECT nextval('s'), nextval('s', 'k')", "[[101 1]]")
}

func TestOneStatementResumesManySequences(t *testing.T) {
	c, _ := startHeld(t, "CREATE EXTENSION seqd_keys; CREATE SEQUENCE mixed "+shuffled+
		"; DO $$ BEGIN FOR i IN 1..300 LOOP EXECUTE 'CREATE SEQUENCE s' || i; END LOOP; END $$")

	const statement = `SELECT count(seqd.resume(sequence, skip => n, key_skip => 0))
		FROM (SELECT ('s' || i)::regclass, i FROM generate_series(1, 300) i UNION ALL SELECT 'mixed', 5) v (sequence, n)
		JOIN seqd.suspended_sequences USING (sequence)`
	c.expectNotice(statement, "")
	c.expect(statement, "[[0]]")
	c.expect("SELECT seqd.end_hold()", "[[t]]")
	c.expect("SELECT bool_and(nextval('s' || i) = i + 1 AND nextval(('s' || i)::regclass, 'k') = 1) "+
		"FROM generate_series(1, 300) i", "[[t]]")
}

func TestDoubtsNeedASkip(t *testing.T) {
	const doubted = "55000 cannot resume sequence \"s\" without a skip"
	c, dump := startHeld(t, setUp+"; CREATE SEQUENCE other; INSERT INTO sequence_keys VALUES ('s', 'k', 1)")

	c.expect("SELECT seqd.set_doubts('other', repeat('x', 201))", "54000")
	c.expect("SELECT seqd.set_doubts('other', repeat('x', 200))", "[[t]]")
	c.expect("SELECT seqd.set_doubts('other', ''), seqd.doubts('other') = ''", "[[t t]]")
	c.expect("SELECT seqd.resume('other')", "has not been advanced")

	c.expect("SELECT seqd.set_doubts('s', 'why'), seqd.advance('s', 9)", "")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'k', 7)", "")
	c.expect("SELECT seqd.resume('s')", doubted)
	c.expect("SELECT seqd.resume_keys('s')", doubted)
	dump.expect("SET application_name = pg_dump; SELECT count(*) FROM pg_description WHERE description ~ '^why'",
		"[[0]]")

	c.expect("SELECT seqd.resume_keys('s', 0)", "[[t]]")
	c.expect("SELECT seqd.doubts('s')", "[[why]]")
	c.expect("SELECT seqd.resume('s')", doubted)
	c.expect("SELECT seqd.resume('s', 0), seqd.resume('other', 0)", "[[t t]]")
	c.expect("SELECT seqd.set_doubts('s', 'late'), seqd.doubts('s') = ''", "[[f t]]")

	// Neither text returns with the next suspension.
	c.expect("SELECT seqd.end_hold()", "[[t]]")
	c.expect("DELETE FROM sequence_keys", "")
	dump.expect("RESET application_name; "+dumpHeader, "")
	dump.expect(setval, "")
	c.expect("SELECT seqd.doubts(sequence) = '', seqd.set_doubts(sequence, 'keys') FROM seqd.suspended_sequences",
		"[[t t]]")
	c.expect("SELECT seqd.resume_keys('s')", doubted)
	c.expect("SELECT seqd.resume_keys('s', 0)", "[[t]]")
	dump.expect(dumpHeader, "")
	dump.expect(setval, "")
	c.expect("SELECT seqd.doubts(sequence) = '' FROM seqd.suspended_sequences", "[[t]]")
}

func TestDoubtsAboutATable(t *testing.T) {
	const read = "SELECT '<' || seqd.doubts('t') || '>'"
	c, other := startHeld(t, "CREATE ROLE owner; CREATE TABLE t (n int); ALTER TABLE t OWNER TO owner")

	c.expect("BEGIN; SELECT seqd.set_doubts('t', 'undone'); ROLLBACK; "+read, "[[<>]]")
	c.expect("SELECT seqd.set_doubts('t', repeat('x', 201))", "54000")
	c.expect("SELECT seqd.set_doubts('t', 'why not')", "[[t]]")

	other.expect("SET ROLE owner; "+read, "[[<why not>]]")
	other.expect("SELECT seqd.set_doubts('t', '')", "42501")
	other.expect("RESET ROLE; SET application_name = pg_dump; "+
		"SELECT count(*) FROM pg_description WHERE objoid = 't'::regclass", "[[0]]")

	c.expect("ALTER TABLE t ADD m int; ALTER TABLE t DROP n; ALTER TABLE t RENAME TO u; ALTER TABLE u RENAME TO t", "")
	c.expect("COMMENT ON TABLE t IS NULL; TRUNCATE t; "+read, "[[<why not>]]")
	c.expect("BEGIN; DROP TABLE t; CREATE TABLE t (); "+read, "[[<>]]")
	c.expect("ROLLBACK; "+read, "[[<why not>]]")

	// The counters of a copy are as doubtful as those of its template.
	must.OK(t, other.conn.Close(t.Context()))
	c.expect("CREATE DATABASE copy TEMPLATE postgres", "")
	connect(t, c.server, "copy").expect(read, "[[<why not>]]")

	c.expect("SELECT seqd.end_hold()", "[[t]]")
	c.expect(read, "[[<>]]")
	c.server.Hold()
	c.expect(read, "[[<>]]")

	c.expect("SELECT seqd.end_hold()", "[[t]]")
	c.expect("SELECT seqd.set_doubts('t', 'late')", "[[f]]")
	c.expect(read, "[[<>]]")
}

func TestSettingOnHold(t *testing.T) {
	c, other := startHeld(t, "CREATE SEQUENCE s")
	other.expect("PREPARE p AS SELECT current_setting('seqd.on_hold'); EXECUTE p", "[[on]]")
	c.expect("SELECT seqd.resume('s', 0)", "")
	other.expect("BEGIN; SHOW seqd.on_hold", "[[on]]")
	c.expect("SELECT seqd.end_hold()", "")
	other.expect("EXECUTE p", "[[off]]")
	other.expect("SELECT setting FROM pg_settings WHERE name = 'seqd.on_hold'", "[[off]]")
}
