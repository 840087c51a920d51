package advance

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

const noIDs = "SELECT 1 WHERE false"

// lastLine returns the last line that a report prints.
func (l *fixture) lastLine(r *Report) string {
	var out strings.Builder
	must.OK(l, r.Print(&out))

	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	return lines[len(lines)-1]
}

// TestEstimateOfEachKind runs the statement of the warning with N = 100. Without a hold, there is no estimate.
func TestEstimateOfEachKind(t *testing.T) {
	const (
		noQueries = "  s: {keys: none, queries: none}\n"
		keyed     = "  s: {keys: counters, queries-without-key: none, queries: %s}\n"
		next      = "nextval('s')"
	)

	for name, c := range map[string]struct{ options, entry, call, want string }{
		"no queries": {"", noQueries, next + ", nextval('s', 'k')", "102 1"},
		"no rows":    {"; SELECT setval('s', 7)", plain("s", noIDs), next, "108"},
		"only NULL":  {"", plain("s", "SELECT NULL::int"), next, "102"},
		"descending": {"INCREMENT -50000000", noQueries, next, "-5050000001"},
		"cycle":      {"CYCLE", noQueries, next, "102"},
		"shuffled":   {"WITH (values = shuffled)", noQueries, "seqd.position_of('s', nextval('s'))", "101"},
		"time": {"WITH (values = time); SELECT setval('s', 1::int8 << 62)",
			noQueries, next + " - (1::int8 << 62)", "101"},
		"keys": {"; INSERT INTO sequence_keys VALUES ('s', 'k', 10)", fmt.Sprintf(keyed, "none"),
			"nextval('s', 'k'), nextval('s', 'new'), nextval('s')", "111 101 1"},
		"lost keys": {"", fmt.Sprintf(keyed, `{a: "SELECT 'k', 1 WHERE false"}`), "nextval('s', 'k')", "101"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, "CREATE SEQUENCE s "+c.options)
			if last := l.lastLine(l.run(Options{Resume: true}, c.entry)); last != "seqd is past all stored IDs." {
				t.Errorf("without a hold, the last line is: %s", last)
			}

			l.seqd.Hold()
			l.run(Options{DryRun: true}, c.entry, "only an estimate")
			report := l.run(Options{Resume: true}, c.entry, "estimated, resumed", "The hold has ended")

			statement := regexp.MustCompile(`^warning: s.* in database postgres: (.*)`).
				FindStringSubmatch(l.lastLine(report))
			if statement == nil || !report.Complete() || report.Found() {
				t.Fatalf("got %+v, which ends with: %s", report, l.lastLine(report))
			}

			l.sql(l.ids, strings.Replace(statement[1], " N", " 100", 1))
			l.want("SELECT "+c.call, "[["+c.want+"]]")
		})
	}
}

// One ID makes a position known. The counter without a key needs none if the file says that it is unused.
func TestKnownPositionsAreNoEstimates(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s; SELECT setval('s', 4096); CREATE SEQUENCE d WITH (retain = 'forever')")
	l.seqd.Hold()

	report := l.run(Options{Resume: true}, plain("s", noIDs, "SELECT 5")+documents("d", "VALUES ('a', 1)"))
	if last := l.lastLine(report); !strings.HasSuffix(last, "The hold has ended.") {
		t.Errorf("the last line is: %s", last)
	}
}

// TestManyEstimates forgets a sequence in the first run. The second must report the estimates again.
func TestManyEstimates(t *testing.T) {
	const sequences = 20

	var create, entries string
	for i := range sequences {
		create += fmt.Sprintf("CREATE SEQUENCE s%d; ", i)
		entries += plain(fmt.Sprint("s", i), noIDs)
	}

	l := newFixture(t, create+"CREATE SEQUENCE forgotten")
	l.seqd.Hold()
	l.run(Options{Resume: true}, entries, "The hold continues")
	report := l.run(Options{Resume: true}, entries+plain("forgotten", "SELECT 1"), "The hold has ended")

	last := l.lastLine(report)
	if !strings.HasPrefix(last, "warning: s0, s1, s2 and 17 more: ") || strings.Contains(last, "s3") {
		t.Errorf("the last line is: %s", last)
	}

	var text strings.Builder
	var decoded Report
	must.OK(t, report.WriteJSON(&text))
	must.OK(t, json.Unmarshal([]byte(text.String()), &decoded))

	for i := range sequences {
		if !strings.Contains(fmt.Sprint(decoded.Warnings), fmt.Sprintf("FROM public.s%d;", i)) ||
			decoded.Results[i].Status != OK {
			t.Fatalf("s%d has no warning, or another status than ok:\n%s", i, &text)
		}
	}
}
