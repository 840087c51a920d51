package advance

import (
	"strings"
	"testing"
)

// wantDoubt is like run, and checks that the hold continues and that the output claims no success.
func (l *fixture) wantDoubt(o Options, entries string, parts ...string) *Report {
	l.Helper()

	report := l.run(o, entries, append(parts, "The hold continues.")...)
	if out := l.output(report); !report.Found() || !report.Complete() || strings.Contains(out, "past all stored IDs") {
		l.Errorf("want a doubt:\n%s", out)
	}

	l.want("SHOW seqd.on_hold", "[[on]]")
	return report
}

// wantEnd checks that a run ends the hold.
func (l *fixture) wantEnd(entries string) *Report {
	l.Helper()

	report := l.run(resuming(), entries, "seqd is past all stored IDs. The hold has ended.")
	if report.Found() {
		l.Errorf("want success:\n%s", l.output(report))
	}

	return report
}

// TestDoubtLastsUntilItsCauseIsGone repeats each run, and tries to resume without a skip. It then removes the cause.
func TestDoubtLastsUntilItsCauseIsGone(t *testing.T) {
	const gapless = "WITH (retain = 'forever'); SELECT setval('s', 4096)"

	for name, c := range map[string]struct{ options, wrong, warning, remedy, right string }{
		"no ID":           {"", plain("s", noIDs), "only an estimate", "", plain("s", noIDs, "SELECT 5")},
		"ID before START": {"START 100", plain("s", "SELECT 0"), "is before START", "", plain("s", "SELECT 100")},
		"LIMIT":           {"", plain("s", "SELECT 5 LIMIT 1"), "no ORDER BY", "", plain("s", "SELECT 5 ORDER BY 1 LIMIT 1")},
		"retain without keys": {"WITH (retain = '2d')", plain("s", "SELECT 5"), "the option retain",
			"ALTER SEQUENCE s RESET (retain)", plain("s", "SELECT 5")},
		"omitted key": {"; INSERT INTO sequence_keys VALUES ('s', 'x', 1), ('s', 'y', 1)",
			keyed("s", "('x', 5)"), `(such as "y")`, "", keyed("s", "('x', 5), ('y', 1)")},
		"misspelled key": {"; INSERT INTO sequence_keys VALUES ('s', 'x', 1)", keyed("s", "('X', 5)"), `(such as "x")`,
			"DELETE FROM sequence_keys WHERE key = 'X'", keyed("s", "('x', 5)")},
		"outdated copy": {"; INSERT INTO sequence_keys VALUES ('s', 'x', 10)",
			keyed("s", "('x', 5)"), "outdated copy", "", keyed("s", "('x', 10)")},
		"passed gap": {gapless + "; INSERT INTO sequence_requests VALUES ('s', 'k', 'a', 1), ('s', 'k', 'b', 2)",
			documents("s", "VALUES ('a', 1), ('c', 3)"), "no document has the number 2", "",
			documents("s", "VALUES ('a', 1), ('b', 2), ('c', 3)")},
		"numbers before the oldest document": {gapless, documents("s", "VALUES ('b', 2), ('w', NULL)"), "oldest document (2)",
			"DELETE FROM sequence_keys; INSERT INTO sequence_keys VALUES ('s', 'k', 1)",
			documents("s", "VALUES ('b', 2), ('w', NULL)")},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE s "+c.options)
			l.seqd.Hold()

			for _, o := range []Options{{}, resuming(), resuming()} {
				l.wantDoubt(o, c.wrong, c.warning, "in doubt")
				l.want("SELECT seqd.resume('s')", "55000")
				l.want("SELECT nextval('s')", "55000")
			}

			l.sql(l.ids, c.remedy+"; SELECT")
			l.wantEnd(c.right)
		})
	}
}

// After a run that has no doubt any more, the operator needs no skip.
func TestRunWithdrawsItsDoubt(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s")
	l.seqd.Hold()

	l.wantDoubt(Options{}, plain("s", "SELECT 5 LIMIT 1"))
	l.run(Options{}, plain("s", "SELECT 5"), "run the command with --resume")
	l.want("SELECT seqd.resume('s')", "[[t]]")
}

// The first run fails after it has hidden the cause from the second.
func TestDoubtSurvivesAFailure(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever'); SELECT setval('s', 4096)")
	l.sql(l.shop, "CREATE TABLE t (r text, n int); INSERT INTO t VALUES ('b', 2), ('w', NULL)")
	l.seqd.Hold()

	o := resuming()
	o.Progress = when("verifying s", func() { l.sql(l.shop, "INSERT INTO t VALUES ('c', 3)") })
	l.run(o, documents("s", "TABLE t"), "still being stored")
	l.wantDoubt(resuming(), documents("s", "TABLE t"), "oldest document (2)")
}

// A sequence that was created during the hold does not count as restored because a run has loaded its first key.
func TestLoadedKeysAreNotRestored(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever')")
	l.seqd.Hold()

	l.wantDoubt(resuming(), `  s: {keys: gapless, queries-without-key: none, queries: {a: "SELECT 'k', 'a', 1 LIMIT 1"}}`)
	l.run(resuming(), documents("s", "VALUES ('a', 1), ('c', 3), ('w', NULL)"), "--gaps keep", "--gaps fill")
}

func TestDoubtSparesOtherSequences(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s; CREATE SEQUENCE known")
	l.seqd.Hold()

	l.wantDoubt(resuming(), plain("s", noIDs)+plain("known", "SELECT 5"), "advanced, resumed")
	l.want("SELECT nextval('known')", "[[1000006]]")
}

// Only the hold protects counters in rows, even after every sequence has been resumed.
func TestDoubtAboutRowsKeepsTheHold(t *testing.T) {
	entries := func(query string) string {
		return plain("s", "SELECT 5") + `rows: {c.n: {key: k, queries: {a: "` + query + `"}}}`
	}

	for name, c := range map[string]struct{ query, warning string }{
		"no row":      {"SELECT 'x', 1 WHERE false", "only an estimate"},
		"omitted row": {"SELECT 'x', 11", "1 of the table's 2 rows"},
		"all rows":    {"VALUES ('x', 11), ('y', 10), ('z', 1)", ""},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE s; CREATE TABLE c (k text, n bigint); "+
				"INSERT INTO c VALUES ('x', 10), ('y', 10), ('no counter', NULL)")
			l.run(Options{DryRun: true}, entries(c.query), "A run would pass all stored IDs.")

			l.seqd.Hold()
			if c.warning == "" {
				l.wantEnd(entries(c.query))
				return
			}

			l.wantDoubt(resuming(), entries(c.query), c.warning)
			l.paste(l.wantDoubt(resuming(), entries(c.query), c.warning), 0)
			l.want("SHOW seqd.on_hold", "[[off]]")
		})
	}
}

// The margin would cover the ID, but its application may have others. The failed run's advance is no evidence.
func TestLateIDFailsTheRun(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s")
	l.sql(l.shop, "CREATE TABLE t AS SELECT 5")
	l.seqd.Hold()

	o := resuming()
	o.Progress = when("verifying s", func() { l.sql(l.shop, "INSERT INTO t VALUES (15)") })
	l.run(o, plain("s", "TABLE t"), "the ID 15 is new", "has resumed nothing")
	l.want("SELECT seqd.resume('s')", "55000")

	l.wantEnd(plain("s", "TABLE t"))
	l.want("SELECT nextval('s')", "[[1000016]]")
}

// TestDetourKeepsADoubt runs the command in another way between two runs that have the same doubt.
func TestDetourKeepsADoubt(t *testing.T) {
	const (
		gapless  = "WITH (retain = 'forever'); SELECT setval('s', 4096)"
		requests = gapless + "; INSERT INTO sequence_requests VALUES ('s', 'k', 'a', 1), ('s', 'k', 'b', 2)"
		oneKey   = "; INSERT INTO sequence_keys VALUES ('s', 'x', 10)"
	)
	withGap := documents("s", "VALUES ('a', 1), ('c', 3)")
	idle := keyed("idle", "('x', 1)")

	for name, c := range map[string]struct {
		options, entries, warning string
		detour, undo              string
		gaps                      Gaps
	}{
		"empty table": {gapless, documents("s", "VALUES ('b', 2), ('w', NULL)"), "oldest document",
			documents("s", "SELECT 'b', 2 WHERE false"), "", ""},
		"keeping gaps": {requests, withGap, "no document has the number 2", withGap, "", KeepGaps},
		"misspelled keys": {oneKey, keyed("s", "('x', 5)"), "outdated copy",
			keyed("s", "('X', 5)"), "DELETE FROM sequence_keys WHERE key = 'X'", ""},
		"fewer entries": {oneKey + "; CREATE SEQUENCE p; SELECT setval('p', 5000)",
			keyed("s", "('x', 5)") + plain("p", "SELECT 5"), "may repeat: s, p.", plain("p", "SELECT 5"), "", ""},
		"only idle keys": {oneKey + "; CREATE SEQUENCE idle; INSERT INTO sequence_keys VALUES ('idle', 'x', 1)",
			keyed("s", "('x', 5)") + idle, "may repeat: s, idle.", idle, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE s "+c.options)
			l.seqd.Hold()

			l.wantDoubt(resuming(), c.entries, c.warning)
			l.wantDoubt(Options{Resume: true, Gaps: c.gaps}, c.detour, "in doubt")
			l.sql(l.ids, c.undo+"; SELECT")
			l.wantDoubt(resuming(), c.entries, c.warning)
		})
	}
}

// Neither the statement for the sequences nor another file ends a doubt about rows. The end of the hold does.
func TestDoubtAboutRowsIsStored(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s; INSERT INTO sequence_keys VALUES ('s', 'x', 10); "+
		"CREATE TABLE c (n bigint); INSERT INTO c VALUES (10)")
	l.seqd.Hold()

	sequences := keyed("s", "('x', 5)")
	l.paste(l.wantDoubt(Options{Command: command}, sequences+row(5), "may repeat: s, c.n.", "Then continue"), 0)
	l.run(Options{Check: true}, sequences+row(5), "has yet to resolve its doubts")
	l.wantDoubt(resuming(), sequences, "has doubted their counters: c.")
	l.paste(l.wantDoubt(resuming(), sequences+row(5), "may repeat: c.n."), 0)
	l.want("SELECT current_setting('seqd.on_hold'), seqd.doubts('c') = ''", "[[off t]]")
}

// The row is past its table, but the first run has read a newer ID, which its margin hides from the second.
func TestMarginRaisesNoDoubt(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s; CREATE SEQUENCE unused; CREATE TABLE c (n bigint); INSERT INTO c VALUES (10)")
	l.seqd.Hold()

	entries := plain("s", "SELECT 5") + plain("unused", noIDs) + row(7)
	l.paste(l.wantDoubt(resuming(), entries, "may repeat: unused."), 0)
	l.wantEnd(entries)
}

// The first run cannot compare the keys, and resumes p. That must not decide the second run's verdict about the copy.
func TestResumedSequenceIsNoEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		id       string
		outdated bool
	}{"outdated": {"SELECT 5", true}, "current": {"SELECT 9000", false}} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE s; INSERT INTO sequence_keys VALUES ('s', 'x', 10); "+
				"CREATE SEQUENCE p; SELECT setval('p', 5000)")
			l.seqd.Hold()

			p := plain("p", c.id)
			l.wantDoubt(resuming(), p+"  s: {keys: counters, queries-without-key: none, queries: none}\n", "may repeat: s.")

			report := l.run(resuming(), p+keyed("s", "('x', 5)"))
			l.wantOutdated(report, c.outdated)
			if report.HoldEnded == c.outdated {
				t.Errorf("the output is:\n%s", l.output(report))
			}
		})
	}
}
