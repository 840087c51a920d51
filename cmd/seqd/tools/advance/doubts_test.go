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
		"no ID": {"", plain("s", noIDs), "only an estimate", "", plain("s", noIDs, "SELECT 5")},
		"LIMIT": {"", plain("s", "SELECT 5 LIMIT 1"), "no ORDER BY", "", plain("s", "SELECT 5 ORDER BY 1 LIMIT 1")},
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

// The margin would cover the ID, but its application may have others, of any sequence.
func TestLateIDIsADoubt(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s; CREATE SEQUENCE other")
	entries := plain("s", "TABLE t") + plain("other", "SELECT 5")
	l.sql(l.shop, "CREATE TABLE t AS SELECT 5")
	l.seqd.Hold()

	o := resuming()
	o.Progress = when("verifying s", func() { l.sql(l.shop, "INSERT INTO t VALUES (15)") })
	l.wantDoubt(o, entries, "the ID 15 was stored during this run", "may repeat: s, other.")

	l.wantEnd(entries)
	l.want("SELECT nextval('s')", "[[1000016]]")
}
