package advance

import (
	"fmt"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

// restoredCounters has the keys x and y at 10, and a row at 10. The sequence p is at an estimate.
const restoredCounters = "CREATE SEQUENCE a; CREATE SEQUENCE b; CREATE SEQUENCE down INCREMENT -1; " +
	"CREATE SEQUENCE blocks INCREMENT 9; CREATE SEQUENCE p; SELECT setval('p', 5000); " +
	"CREATE SEQUENCE d WITH (retain = 'forever'); " +
	"INSERT INTO sequence_requests VALUES ('d', 'k', 'r1', 1), ('d', 'k', 'r2', 2); " +
	"INSERT INTO sequence_keys VALUES ('a', 'x', 10), ('a', 'y', 10), ('b', 'x', 10), ('down', 'x', -10), ('blocks', 'x', 10); " +
	"CREATE TABLE c (n bigint); INSERT INTO c VALUES (10)"

func keyed(name, rows string) string {
	return fmt.Sprintf("  %s: {keys: counters, queries-without-key: none, queries: {a: \"VALUES %s\"}}\n", name, rows)
}

func row(number int) string {
	return fmt.Sprintf("rows: {c.n: {key: [], queries: {a: SELECT %d}}}\n", number)
}

func (l *fixture) wantOutdated(r *Report, want bool) {
	l.Helper()

	var text, json strings.Builder
	must.OK(l, r.Print(&text))
	must.OK(l, r.WriteJSON(&json))

	for _, out := range []string{text.String(), json.String()} {
		if strings.Contains(out, "outdated copy") != want {
			l.Errorf("want warning=%t:\n%s", want, out)
		}
	}
}

// TestOutdatedCopy expects the same from a dry run, from a run, and from a second run that resumes.
func TestOutdatedCopy(t *testing.T) {
	older := keyed("a", "('x', 5), ('y', 10)")
	muchOlder := keyed("a", "('x', 5), ('y', 8)")

	for name, c := range map[string]struct {
		entries string
		warns   bool
	}{
		"most keys, and an estimate":    {muchOlder + plain("p", "SELECT 5"), true},
		"last numbers, and an estimate": {keyed("a", "('x', 9), ('y', 9)") + plain("p", "SELECT 5"), false},
		"older key":                     {older, true},
		"descending":                    {keyed("down", "('x', -9)"), true},
		"older block":                   {keyed("blocks", "('x', 1)"), true},
		"older document":                {documents("d", "VALUES ('r1', 1)"), true},
		"older row":                     {keyed("b", "('x', 10)") + row(5), true},
		"other entry equal":             {older + keyed("b", "('x', 10)"), true},
		"other entry empty":             {older + plain("p", noIDs), true},

		"all keys equal":           {keyed("a", "('x', 10), ('y', 10), ('x', 3)") + keyed("down", "('x', -10)"), false},
		"partly used block":        {keyed("blocks", "('x', 2)"), false},
		"waiting document":         {documents("d", "VALUES ('r1', 1), ('r2', NULL)"), false},
		"newer key":                {keyed("a", "('x', 5), ('y', 11)"), false},
		"new key":                  {keyed("a", "('x', 5), ('z', 1)"), false},
		"newer in another entry":   {older + keyed("b", "('x', 11)"), false},
		"newer document":           {older + documents("d", "VALUES ('r1', 1), ('r2', 2), ('r3', 3)"), false},
		"newer row":                {older + row(11), false},
		"newer ordinary ID":        {muchOlder + plain("p", "SELECT 5001"), false},
		"ID before an estimate":    {older + plain("p", "SELECT 4000"), false},
		"only an estimate is past": {plain("p", "SELECT 5"), false},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, restoredCounters)
			l.seqd.Hold()

			for _, o := range []Options{{DryRun: true}, {}, {Resume: true}} {
				report := l.run(o, c.entries)
				l.wantOutdated(report, c.warns)
				if !report.Complete() {
					t.Errorf("%+v: the run has failed: %+v", o, report)
				}
			}
		})
	}
}

func TestOutdatedCopyNeedsARestoreAndAllIDs(t *testing.T) {
	l := newFixture(t, restoredCounters)
	older := keyed("a", "('x', 5), ('y', 10)")
	l.wantOutdated(l.run(Options{}, older+row(5)), false)

	l.seqd.Hold()
	l.wantOutdated(l.run(Options{}, older+plain("absent", "SELECT 1")), false)

	// The first run resumes b, whose ID is newer.
	newer := keyed("b", "('x', 11)")
	l.run(Options{Resume: true}, newer, "The hold continues")
	l.wantOutdated(l.run(Options{}, older+newer), false)
}

// The copy is as outdated for p, although only the keys of a show it. Resuming a is no evidence about p.
func TestOutdatedCopyAffectsAllOfItsSequences(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE a; CREATE SEQUENCE p; SELECT setval('p', 5000); "+
		"INSERT INTO sequence_keys VALUES ('a', 'x', 10)")
	l.seqd.Hold()

	outdated := keyed("a", "('x', 5)") + plain("p", "SELECT 5")
	l.wantDoubt(resuming(), outdated, "may repeat: a, p.")
	l.want("SELECT seqd.resume('a', skip => 0)", "[[t]]")
	l.wantDoubt(resuming(), outdated, "may repeat: p.")

	l.wantEnd(keyed("a", "('x', 12)") + plain("p", "SELECT 9000"))
	l.want("SELECT nextval('p')", "[[1009001]]")
}
