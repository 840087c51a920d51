package advance

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

const (
	noIDs   = "SELECT 1 WHERE false"
	command = "seqd advance ids.yaml --resume"
)

// resuming returns the options of a run after a restore.
func resuming() Options { return Options{Resume: true, Command: command} }

func (l *fixture) output(r *Report) string {
	var out strings.Builder
	must.OK(l, r.Print(&out))
	return out.String()
}

var (
	printedStatement = regexp.MustCompile(`(?sm)^    SELECT .*?;$`)
	placeholder      = regexp.MustCompile(`(SELECT|=>) [NK]\b`)
)

// paste runs the statements that a report prints, with a number for their placeholders. It returns how many there are.
func (l *fixture) paste(r *Report, n int) int {
	l.Helper()

	all := printedStatement.FindAllString(l.output(r), -1)
	for _, sql := range all {
		sql = placeholder.ReplaceAllString(sql, fmt.Sprint("$1 ", n))
		if result := l.sql(l.ids, sql); !strings.HasPrefix(result, "[[") {
			l.Fatalf("%s\nreturns %s", sql, result)
		}
	}

	return len(all)
}

// TestStatementOfEachKind runs the statement twice, with a skip of 100. Without a hold, there is no doubt.
func TestStatementOfEachKind(t *testing.T) {
	const (
		noQueries = "  s: {keys: none, queries: none}\n"
		keyed     = "  s: {keys: %s, queries-without-key: %s, queries: %s}\n"
		oneKey    = "WITH (retain = 'forever'); INSERT INTO sequence_keys VALUES ('s', 'k', 10)"
		next      = "nextval('s')"
		nextOfAll = "nextval('s', 'k'), nextval('s', 'new'), nextval('s')"
	)

	for name, c := range map[string]struct{ options, entry, call, want string }{
		"no queries": {"", noQueries, next + ", nextval('s', 'k')", "1000101 1"},
		"no rows":    {"; SELECT setval('s', 7)", plain("s", "SELECT 1::int8 WHERE false"), next, "1000108"},
		"only NULL":  {"", plain("s", "SELECT NULL::int"), next, "1000101"},
		"descending": {"INCREMENT -50", noQueries, next, "-50005001"},
		"cycle":      {"CYCLE", noQueries, next, "101"},
		"smallint":   {"AS smallint", noQueries, next, "201"},
		"exhausted":  {"MAXVALUE 5; SELECT setval('s', 5)", noQueries, "last_value FROM s", "5"},
		"shuffled":   {"WITH (values = shuffled)", noQueries, "seqd.position_of('s', nextval('s'))", "1000101"},
		"time": {"WITH (values = time); SELECT setval('s', 1::int8 << 62)",
			noQueries, next + " - (1::int8 << 62) > 1000100", "t"},

		"counters":      {oneKey, fmt.Sprintf(keyed, "counters", "none", "none"), nextOfAll, "111 101 1"},
		"lost counters": {"", fmt.Sprintf(keyed, "counters", "none", "none"), nextOfAll, "101 101 1"},
		"empty table":   {"", fmt.Sprintf(keyed, "counters", "none", `{a: "SELECT 'k', 1 WHERE false"}`), nextOfAll, "1 1 1"},
		"gapless":       {oneKey, fmt.Sprintf(keyed, "gapless", "none", "none"), nextOfAll, "11 1 1"},
		"both kinds of calls": {oneKey, fmt.Sprintf(keyed, "gapless", `{a: "SELECT 5"}`, "none"),
			nextOfAll, "11 1 1000106"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE s "+c.options)
			l.run(resuming(), c.entry, "seqd is past all stored IDs.")

			l.seqd.Hold()
			if dry := l.run(Options{DryRun: true}, c.entry, "only an estimate"); l.paste(dry, 0) > 0 {
				t.Fatal("a dry run has printed a statement")
			}

			report := l.wantDoubt(resuming(), c.entry, "only an estimate")
			if l.paste(report, 100)+l.paste(report, 100) != 2 {
				t.Fatalf("want one statement:\n%s", l.output(report))
			}

			l.wantEnd(c.entry)
			l.want("SELECT "+c.call, "[["+c.want+"]]")
		})
	}
}

// TestSafeRestoreNeedsOneStatement has 200 sequences, half of them unused, daily keys, and no invoice yet.
func TestSafeRestoreNeedsOneStatement(t *testing.T) {
	create := "CREATE SEQUENCE invoices WITH (retain = 'forever'); CREATE SEQUENCE daily; " +
		"INSERT INTO sequence_keys VALUES ('daily', '2027-01-01', 50), ('daily', '2027-01-02', 60); "
	entries := keyed("daily", "('2027-01-03', 7)") + documents("invoices", "SELECT 'r', 1 WHERE false")
	for i := range 200 {
		create += fmt.Sprintf(`CREATE SEQUENCE "it's %d"; `, i)
		entries += plain(fmt.Sprintf(`'"it''s %d"'`, i), []string{"SELECT 5", noIDs}[i%2])
	}

	l := newFixture(t, create)
	l.seqd.Hold()

	report := l.wantDoubt(resuming(), entries, `(such as "2027-01-01", "2027-01-02")`, " and 98 more: no ID was read")
	if out := l.output(report); !strings.HasSuffix(out, "\n    "+command+"\n") || strings.Count(out, "warning:") > 3 {
		t.Errorf("the output is:\n%s", out)
	}

	var text strings.Builder
	var decoded Report
	must.OK(t, report.WriteJSON(&text))
	must.OK(t, json.Unmarshal([]byte(text.String()), &decoded))
	if len(decoded.Suspended) != 102 || len(decoded.Statements) != 1 || !decoded.HoldRemains ||
		strings.Count(text.String(), "only an estimate") != 101 {
		t.Errorf("the JSON is:\n%s", &text)
	}

	if n := l.paste(report, 200000); n != 1 {
		t.Errorf("there are %d statements", n)
	}
	if last := l.wantEnd(entries); len(last.Warnings) > 0 {
		t.Errorf("the last run warns: %q", last.Warnings)
	}

	l.want(`SELECT nextval('"it''s 0"'), nextval('"it''s 199"'), nextval('invoices', 'k', 'r'), `+
		"nextval('daily', '2027-01-03'), nextval('daily', '2027-01-04')", "[[1000006 1200001 1 8 1]]")
}

func TestKeysThatNeedASkipHaveTheirOwnStatement(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE a; CREATE SEQUENCE b; CREATE SEQUENCE p; "+
		"INSERT INTO sequence_keys VALUES ('a', 'old', 10), ('b', 'k', 10)")
	l.seqd.Hold()

	entries := keyed("a", "('k', 1)") + "  b: {keys: counters, queries-without-key: none, queries: none}\n" + plain("p", noIDs)
	if n := l.paste(l.wantDoubt(resuming(), entries, "Replace K", "The keys of a skip nothing"), 100); n != 2 {
		t.Errorf("there are %d statements", n)
	}

	l.wantEnd(entries)
	l.want("SELECT nextval('a', 'k'), nextval('b', 'k'), nextval('p', 'k')", "[[2 111 1]]")
}

// The statement would resume a sequence that the run has not advanced.
func TestFailedRunPrintsNoStatement(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s; CREATE SEQUENCE bad MAXVALUE 9")
	l.seqd.Hold()

	report := l.run(resuming(), plain("s", noIDs)+plain("bad", "SELECT 10"), "has resumed nothing")
	if l.paste(report, 0) > 0 || report.Found() {
		t.Errorf("the output is:\n%s", l.output(report))
	}
}

// A statement resumes nothing that its own run has not advanced.
func TestStatementInTheWrongPlace(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s")
	l.sql(l.ids, "CREATE DATABASE other")
	other := strings.Replace(l.ids, "/postgres?", "/other?", 1)
	l.sql(other, "CREATE SEQUENCE s")
	l.seqd.Hold()

	report := l.wantDoubt(resuming(), plain("s", noIDs)+plain("other.public.s", noIDs))
	sql := placeholder.ReplaceAllString(report.Statements[1].SQL, "$1 0")
	if got := l.sql(other, sql); got != "[[0]]" {
		t.Errorf("in another database, the statement returns %s", got)
	}

	l.run(resuming(), plain("s", "SELECT 5")+plain("absent", noIDs), "has resumed nothing")
	l.want(sql, "[[0]]")
}

func TestNarrowSequencesHaveTheirOwnLines(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE wide CYCLE; CREATE SEQUENCE narrow MAXVALUE 50")
	l.seqd.Hold()

	l.wantDoubt(resuming(), "  wide: {keys: none, queries: none}\n"+plain("narrow", noIDs),
		"SELECT N, unnest(ARRAY['public.wide']::regclass[])\n",
		"SELECT N, unnest(ARRAY['public.narrow']::regclass[]) -- There is room for only 50 values.")
}
