package keyext_test

import (
	"strings"
	"testing"
)

// TestDropExtensionNeedsCascade checks each kind of state that a plain DROP EXTENSION must not discard, and follows the
// advice of the error.
func TestDropExtensionNeedsCascade(t *testing.T) {
	const load = "INSERT INTO sequence_keys VALUES ('s', 'a', 5)"

	a, b := start(t)
	a.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s", "")
	a.expect(load+"; DROP EXTENSION seqd_keys", "2BP01")
	a.expect("BEGIN; DROP EXTENSION seqd_keys", "")
	b.expect(load, "")
	a.expect("COMMIT", "2BP01")
	a.expect("DROP EXTENSION seqd_keys", "2BP01")
	a.expectNotice("BEGIN; DROP EXTENSION seqd_keys CASCADE; ROLLBACK", "discards the keys")
	a.expectNotice("BEGIN; DROP SEQUENCE s; DROP EXTENSION seqd_keys CASCADE; ROLLBACK", "")
	a.expect("BEGIN; DROP EXTENSION seqd_keys CASCADE; CREATE EXTENSION seqd_keys; DROP EXTENSION seqd_keys; ROLLBACK",
		"")
	a.expect("BEGIN; SAVEPOINT p; DROP EXTENSION seqd_keys CASCADE; ROLLBACK TO p; DROP EXTENSION seqd_keys", "2BP01")
	a.expect("ROLLBACK", "")
	a.expect("DELETE FROM sequence_keys", "")
	a.expectNotice("DROP EXTENSION seqd_keys", "")
}

// TestOffsetSurvivesDropExtension checks the first value of a key that may have been lost. With the original options,
// the offset takes it to 1001.
func TestOffsetSurvivesDropExtension(t *testing.T) {
	const drop, create = "DROP EXTENSION seqd_keys;", "CREATE EXTENSION seqd_keys;"
	const load, alter = "INSERT INTO sequence_keys VALUES ('s', 'lost', 11);", "ALTER SEQUENCE s INCREMENT 1;"

	for _, test := range []struct {
		statements []string
		want       string
	}{
		{[]string{drop, create}, "[[1001]]"},
		{[]string{drop + create}, "[[1001]]"},
		{[]string{drop, create, drop, create}, "[[1001]]"},
		{[]string{drop + create + drop, create}, "[[1001]]"},
		{[]string{drop, create + drop, create}, "[[1001]]"},
		{[]string{drop, "BEGIN;" + create + "ROLLBACK", create}, "[[1001]]"},
		{[]string{drop, create + load}, "[[1001]]"},
		{[]string{drop + create + load}, "[[1001]]"},
		{[]string{drop, alter, create}, "[[1001]]"},
		{[]string{drop + alter, create}, "[[1001]]"},
		{[]string{drop + alter + create}, "[[1001]]"},
		{[]string{drop, create + alter}, "[[1001]]"},
		{[]string{alter + drop, create}, "[[1001]]"},
		{[]string{alter + drop + create}, "[[1001]]"},
		{[]string{"SELECT seqd.resume_keys('s', skip => 1);" + drop, create}, "[[1011]]"},
		{[]string{drop, create, "SELECT seqd.remove_key_offset('s')", drop, create}, "[[1]]"},
		{[]string{drop, "SELECT seqd.resume('s', skip => 1)", create}, "[[1011]]"},
		{[]string{drop, "SELECT seqd.remove_key_offset('s')", create}, "[[1]]"},
		{[]string{drop, create, "DROP EXTENSION seqd_keys CASCADE", create}, "[[1]]"},
		{[]string{drop, "DROP SEQUENCE s; CREATE SEQUENCE s", create}, "[[1]]"},
	} {
		c, _ := start(t)
		c.expect(create+"CREATE SEQUENCE s INCREMENT 10", "")
		c.expect("SELECT seqd.resume_keys('s', skip => 100)", "")
		for _, sql := range test.statements {
			c.expect(sql, "")
		}
		c.expect("SELECT nextval('s', 'lost') -- "+strings.Join(test.statements, " | "), test.want)
	}
}

// TestDropExtensionLosesNoConcurrentSkip changes the offset after the statement has read it.
func TestDropExtensionLosesNoConcurrentSkip(t *testing.T) {
	const skip = "SELECT seqd.resume_keys('s', skip => 10)"

	a, b := start(t)
	a.expect(setUp, "")

	for range 2 { // In the first round, there is no offset yet.
		a.expect("BEGIN; DROP EXTENSION seqd_keys", "")
		b.expect(skip, "")
		a.expect("COMMIT", "2BP01")
	}

	a.expectNotice("DROP EXTENSION seqd_keys", "are kept")
	a.expect("SELECT sequence, key_offset FROM seqd.stat_keys()", "[[s 20]]")
	a.expect("CREATE EXTENSION seqd_keys", "")
	a.expect("SELECT nextval('s', 'lost')", "[[21]]")
}

func TestSuspensionSurvivesDropExtension(t *testing.T) {
	const resume = "SELECT seqd.resume(sequence, skip => 50) FROM seqd.suspended_sequences"

	for _, resumeFirst := range []bool{false, true} {
		c, _ := start(t)
		c.expect(setUp, "")
		c.expect("SET check_function_bodies = off; INSERT INTO sequence_keys VALUES ('s', 'lost', 50), ('s', NULL, 1)",
			"23502")
		c.expect("RESET ALL; SELECT nextval('s', 'lost')", "55000")
		c.expectNotice("DROP EXTENSION seqd_keys", "are kept")

		if resumeFirst {
			c.expect(resume, "[[t]]")
			c.expect("CREATE EXTENSION seqd_keys", "")
		} else {
			c.expect("CREATE EXTENSION seqd_keys", "")
			c.expect("SELECT nextval('s', 'lost')", "55000")
			c.expect(resume, "[[t]]")
		}

		c.expect("SELECT nextval('s', 'lost')", "[[51]]")
	}
}

// TestReinstallKeepsNewKeys checks that a key that is first used during a reinstallation does not start again.
func TestReinstallKeepsNewKeys(t *testing.T) {
	a, b := start(t)
	a.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s", "")
	a.expect("BEGIN; DROP EXTENSION seqd_keys; CREATE EXTENSION seqd_keys", "")
	b.expect("SELECT nextval('s', 'a')", "[[1]]")
	a.expect("SELECT nextval('s', 'a')", "[[2]]")
	a.expect("COMMIT", "")
	b.expect("SELECT nextval('s', 'a')", "[[3]]")
	a.expect("DROP EXTENSION seqd_keys CASCADE; CREATE EXTENSION seqd_keys; SELECT nextval('s', 'a')", "55000")
}

// TestAlterKeepsOffset checks the values of a lost key and of an existing one. With the original options, a skip of 100
// takes them to 1200 and 1202.
func TestAlterKeepsOffset(t *testing.T) {
	const resume = "SELECT seqd.resume_keys('s', skip => 100)"
	for _, test := range []struct {
		statements []string
		want       string
	}{
		{[]string{resume, "ALTER SEQUENCE s CACHE 5"}, "[[1200 1202]]"},
		{[]string{resume, "ALTER SEQUENCE s INCREMENT 1"}, "[[1200 1201]]"},
		{[]string{resume, "ALTER SEQUENCE s INCREMENT 1 CYCLE"}, "[[1200 1201]]"},
		{[]string{resume, "ALTER SEQUENCE s INCREMENT 3"}, "[[1201 1203]]"},
		{[]string{resume, "ALTER SEQUENCE s INCREMENT 100", "ALTER SEQUENCE s INCREMENT 2"}, "[[1200 1202]]"},
		{[]string{resume, "ALTER SEQUENCE s INCREMENT 1; ALTER SEQUENCE s INCREMENT 2"}, "[[1200 1202]]"},
		{[]string{resume, "ALTER SEQUENCE s START 5000", "ALTER SEQUENCE s START 1000"}, "[[5002 1202]]"},
		{[]string{resume + "; ALTER SEQUENCE s INCREMENT 4; " + resume}, "[[1400 1404]]"},
		{[]string{resume, "ALTER SEQUENCE s START 1"}, "[[1201 1202]]"},
		{[]string{resume, "ALTER SEQUENCE s INCREMENT -1", "ALTER SEQUENCE s INCREMENT 1"}, "[[1200 1201]]"},
		{[]string{resume + "; ALTER SEQUENCE s INCREMENT 1"}, "[[1200 1201]]"},
		{[]string{resume, "ALTER SEQUENCE s INCREMENT 1; INSERT INTO sequence_keys VALUES ('s', 'lost', 1150)"},
			"[[1200 1201]]"},
		{[]string{resume, "BEGIN; ALTER SEQUENCE s INCREMENT 1; ROLLBACK"}, "[[1200 1202]]"},
		{[]string{resume, "SELECT seqd.remove_key_offset('s'); ALTER SEQUENCE s INCREMENT 1"}, "[[1000 1201]]"},
		{[]string{resume, "ALTER SEQUENCE s INCREMENT 1; SELECT seqd.remove_key_offset('s')"}, "[[1000 1201]]"},
		{[]string{"ALTER SEQUENCE s INCREMENT 1 START 1"}, "[[1 1001]]"},
	} {
		c, _ := start(t)
		c.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s START 1000 INCREMENT 2", "")
		c.expect("SELECT nextval('s', 'kept')", "[[1000]]")
		for _, sql := range test.statements {
			c.expect(sql, "")
		}
		c.expect("SELECT nextval('s', 'lost'), nextval('s', 'kept') -- "+test.statements[len(test.statements)-1],
			test.want)
	}
}

// TestAlterWithCascade checks that a key offset which is being dropped needs no conversion.
func TestAlterWithCascade(t *testing.T) {
	const alter, drop = "ALTER SEQUENCE s INCREMENT 1;", "DROP EXTENSION seqd_keys CASCADE;"
	for _, both := range []string{alter + drop, drop + alter} {
		c, _ := start(t)
		c.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s INCREMENT 2; SELECT seqd.resume_keys('s', skip => 10)",
			"")
		c.expect(both, "")
	}
}

// TestLoadThatMovesNothing checks that reloading a key does not prevent a call that wraps around.
func TestLoadThatMovesNothing(t *testing.T) {
	c, _ := start(t)
	c.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s MAXVALUE 5 CYCLE; INSERT INTO sequence_keys VALUES ('s', 'a', 5)", "")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'a', 5); SELECT nextval('s', 'a')", "[[1]]")
}

// TestAlterWhileSuspendedWarns checks the warning that a later skip would count smaller steps than the lost
// values took.
func TestAlterWhileSuspendedWarns(t *testing.T) {
	c, _ := start(t)
	c.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s INCREMENT 4", "")
	c.expectNotice("ALTER SEQUENCE s INCREMENT 3", "")
	c.server.Hold()
	c.expectNotice("ALTER SEQUENCE s INCREMENT 5", "")
	c.expectNotice("ALTER SEQUENCE s INCREMENT 2", "seqd.resume will count its skip")
}

// TestImportThenAllocate checks that a transaction never receives a value that it has just loaded or skipped.
func TestImportThenAllocate(t *testing.T) {
	c, _ := start(t)
	c.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s", "")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'a', 50); SELECT nextval('s', 'a')", "55000")
	c.expect("SELECT seqd.resume_keys('s', skip => 10), nextval('s', 'a')", "55000")
	c.expect("INSERT INTO sequence_keys VALUES ('s', 'a', 0), ('s', 'b', 50); SELECT nextval('s', 'a')", "[[1]]")
	c.expect("SELECT nextval('s', 'b')", "[[51]]")
}

func TestReversingKeysWarns(t *testing.T) {
	c, _ := start(t)
	c.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s; CREATE SEQUENCE keyless", "")
	c.expect("SELECT nextval('s', 'a'), nextval('keyless')", "")
	c.expectNotice("ALTER SEQUENCE s INCREMENT 5; ALTER SEQUENCE keyless INCREMENT -1", "")
	c.expectNotice("ALTER SEQUENCE s INCREMENT -1", "opposite direction")
}

// TestRolledBackResume checks that values that were cached after a resume do not outlast it.
func TestRolledBackResume(t *testing.T) {
	c, _ := start(t)
	c.expect("CREATE SEQUENCE s CACHE 10", "")
	c.server.Hold()
	c.expect("BEGIN; ALTER SEQUENCE s CACHE 10; SAVEPOINT p; SELECT seqd.resume('s', 0); SELECT nextval('s')", "[[1]]")
	c.expect("ROLLBACK TO p; SELECT nextval('s')", "55000")
	c.expect("ROLLBACK TO p; COMMIT; SELECT nextval('s')", "55000")
	c.expect("SELECT seqd.resume('s', 0)", "")
	c.expect("SELECT nextval('s')", "[[2]]")
}

// TestResumeThenAllocate follows the hints for suspended keys inside one transaction.
func TestResumeThenAllocate(t *testing.T) {
	c, _ := start(t)
	c.expect("CREATE EXTENSION seqd_keys; CREATE SEQUENCE s", "")
	c.server.Hold()
	c.expect("SELECT nextval('s', 'a')", "seqd.resume")
	c.expect("SELECT seqd.resume('s', 0); SELECT nextval('s', 'a')", "Commit the transaction first")
	c.expect("SELECT seqd.resume('s', 0); SELECT nextval('s')", "Commit the transaction first")
	c.expect("SELECT seqd.resume('s', 0)", "")
	c.expect("SELECT seqd.resume('s', 0); SELECT nextval('s', 'a')", "[[1]]")
}

// TestLoadGetsTheOffsetOfItsTime loads a key before and after the transaction's own changes of an offset of 100.
func TestLoadGetsTheOffsetOfItsTime(t *testing.T) {
	const load = "INSERT INTO sequence_keys VALUES ('s', 'lost', 5);"
	const skip, remove = "SELECT seqd.resume_keys('s', skip => 10);", "SELECT seqd.remove_key_offset('s');"

	for sql, want := range map[string]string{
		load:                                   "[[101]]",
		load + skip:                            "[[111]]",
		skip + load:                            "[[111]]",
		load + remove:                          "[[101]]",
		remove + load:                          "[[6]]",
		load + "ALTER SEQUENCE s INCREMENT 2;": "[[102]]",
		load + "SAVEPOINT p;" + skip + "ROLLBACK TO p;":        "[[101]]",
		"SAVEPOINT p;" + load + skip + "ROLLBACK TO p;" + load: "[[101]]",
	} {
		c, _ := start(t)
		c.expect(setUp, "")
		c.expect("SELECT seqd.resume_keys('s', skip => 100)", "")
		c.expect("BEGIN;"+sql+"COMMIT", "")
		c.expect("SELECT nextval('s', 'lost') -- "+sql, want)
	}
}

// TestDumpedOffsetNeedsNoExtension loads the dump of a database in which DROP EXTENSION has kept an offset.
func TestDumpedOffsetNeedsNoExtension(t *testing.T) {
	c, _ := start(t)
	c.expect("SET check_function_bodies = off; CREATE SEQUENCE s; COMMENT ON SEQUENCE s IS 'seqd_keys: offset=100'", "")
	c.expectNotice("SELECT pg_catalog.setval('public.s', 1, false)", "")
	c.expect("RESET ALL; CREATE EXTENSION seqd_keys", "")
	c.expect("SELECT nextval('s', 'lost')", "[[101]]")
}

func TestDiscardedOffsetCausesWarning(t *testing.T) {
	c, _ := start(t)
	c.expect(setUp, "")
	c.expect("SELECT seqd.resume_keys('s', skip => 100); DROP EXTENSION seqd_keys", "")
	c.expect("ALTER SEQUENCE s SET (values = time)", "")
	c.expectNotice("CREATE EXTENSION seqd_keys", "are discarded")
}
