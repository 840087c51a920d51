package advance

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"seqd/cmd/e2e/harness/must"
)

const (
	// twoSeries creates two gapless sequences whose backup has the first document.
	twoSeries = "CREATE SEQUENCE s WITH (retain = 'forever'); CREATE SEQUENCE u WITH (retain = 'forever'); " +
		"INSERT INTO sequence_requests VALUES ('s', 'k', 'a', 1), ('u', 'k', 'a', 1)"
	// fillable lacks the number 2, for which a document is waiting. unfillable has no such document.
	fillable   = "VALUES ('a', 1), ('c', 3), ('w', NULL)"
	unfillable = "VALUES ('a', 1), ('c', 3)"

	withheld      = "no number is assigned and no key is loaded while another entry has an error"
	maybeAssigned = "numbers may have been assigned before the failure"
)

// lastLine returns the last line that a report prints before the operator's next steps.
func lastLine(t *testing.T, r *Report) string {
	var out strings.Builder
	must.OK(t, r.Print(&out))

	lines := strings.Split(strings.TrimSpace(strings.TrimSuffix(out.String(), r.nextSteps())), "\n")
	return lines[len(lines)-1]
}

// wantNoWarning checks that a report has no warning about the entry s.
func wantNoWarning(t *testing.T, r *Report) {
	t.Helper()
	if strings.Contains(fmt.Sprint(r.Warnings), "s: ") {
		t.Errorf("false alarm: %q", r.Warnings)
	}
}

// TestFailureWithholdsAssignments lets a later entry fail in each phase before s would assign its number. With
// --gaps keep, that number must then stay unused.
func TestFailureWithholdsAssignments(t *testing.T) {
	for name, c := range map[string]struct{ entry, step, inSeqd, inShop string }{
		"validating": {entry: plain("absent", "SELECT 1")},
		"reading":    {entry: documents("u", unfillable)},
		"advancing":  {entry: plain("bad", "SELECT 5"), step: "advancing bad", inSeqd: "ALTER SEQUENCE bad MAXVALUE 2"},
		"confirming": {entry: documents("u", "TABLE t"), step: "confirming u", inShop: "INSERT INTO t VALUES ('b', 2)"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, twoSeries+"; CREATE SEQUENCE good; CREATE SEQUENCE bad")
			l.sql(l.shop, "CREATE TABLE t (r text, n int); INSERT INTO t "+fillable)
			l.seqd.Hold()

			entries := documents("s", fillable) + plain("good", "SELECT 5") + c.entry
			if c.step == "" {
				l.run(Options{DryRun: true}, entries, "error: s: "+withheld)
			}

			interfere := when(c.step, func() {
				l.sql(l.ids, c.inSeqd+"; SELECT")
				l.sql(l.shop, c.inShop+"; SELECT")
			})

			report := l.run(Options{Resume: true, Progress: interfere}, entries, "error: s: "+withheld)
			if report.Results[0].Assigned != 0 || strings.Contains(lastLine(t, report), maybeAssigned) {
				t.Errorf("the report claims an assignment: %+v", report.Results[0])
			}
			l.want("SELECT max(last_value), (SELECT last_value FROM good) FROM sequence_keys", "[[1 5]]")

			wantNoWarning(t, l.run(Options{Resume: true, Gaps: KeepGaps}, documents("s", fillable)))
			l.want("SELECT nextval('s', 'k', 'w')", "[[4]]")
		})
	}
}

// An entry that fills no gap loads its keys although another entry has failed.
func TestFailureWithholdsOnlyAssignments(t *testing.T) {
	l := newFixture(t, twoSeries)
	l.seqd.Hold()

	l.run(Options{}, documents("s", "VALUES ('a', 1), ('b', 2), ('w', NULL)")+documents("u", unfillable),
		"It has advanced the entries that have no error")
	l.want("SELECT last_value FROM sequence_keys WHERE sequence = 's'::regclass", "[[2]]")
}

// TestFailureAfterAssignments ends a run after it has started to assign the number 2.
func TestFailureAfterAssignments(t *testing.T) {
	// The load of s needs two batches.
	const many = "SELECT n::text, n FROM generate_series(3, 10500) n UNION ALL VALUES ('a', 1), ('w', NULL)"
	const secondBatch = "advancing s: 10,000 rows"

	for name, c := range map[string]struct{ step, inSeqd, inShop, verb string }{
		"in the load":    {step: secondBatch, inSeqd: "INSERT INTO sequence_requests VALUES ('s', 'k', '10500', 99999)", verb: "may have been"},
		"interrupted":    {step: secondBatch, verb: "may have been"},
		"in a later one": {step: "advancing u", inSeqd: "INSERT INTO sequence_requests VALUES ('u', 'k', 'c', 9)", verb: "is"},
		"verifying":      {step: "verifying o", inShop: "INSERT INTO t VALUES (50)", verb: "is"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, twoSeries+"; CREATE SEQUENCE o")
			l.sql(l.shop, "CREATE TABLE t AS SELECT 5")
			l.seqd.Hold()

			var interrupt context.CancelFunc
			l.ctx, interrupt = context.WithCancel(l.ctx)
			defer interrupt()

			interfere := when(c.step, func() {
				l.sql(l.ids, c.inSeqd+"; SELECT")
				l.sql(l.shop, c.inShop+"; SELECT")
				if name == "interrupted" {
					interrupt()
				}
			})

			report := l.run(Options{Resume: true, Progress: interfere},
				documents("s", many)+documents("u", fillable)+plain("o", "TABLE t"),
				`s: key "k": number 2 `+c.verb+` assigned to document "w"`)
			l.want("SELECT value FROM sequence_requests WHERE sequence = 's'::regclass AND request = 'w'", "[[2]]")

			if last := lastLine(t, report); !strings.Contains(last, maybeAssigned) || strings.Contains(last, "--gaps") {
				t.Errorf("the last line is %q", last)
			}
			if report.Results[0].Assigned != 1 {
				t.Errorf("the result hides the assignment: %+v", report.Results[0])
			}
		})
	}
}

// The number 2 was a deleted document's. The operator notices that after a run has assigned it.
func TestKeepWarnsAboutEarlierAssignments(t *testing.T) {
	l := newFixture(t, twoSeries)
	l.seqd.Hold()

	entry := documents("s", fillable)
	l.run(Options{}, entry, "number 2 is assigned")
	l.run(Options{Gaps: KeepGaps}, entry, "warning: s: ", "--gaps keep does not take them back")

	l.sql(l.ids, "DELETE FROM sequence_requests WHERE request = 'w'")
	wantNoWarning(t, l.run(Options{Resume: true, Gaps: KeepGaps}, entry))
	l.want("SELECT nextval('s', 'k', 'w')", "[[4]]")
}

// The backup has given the number 2 to the waiting document, so no run has assigned it.
func TestKeepIsSilentAboutRestoredRequests(t *testing.T) {
	l := newFixture(t, twoSeries+", ('s', 'k', 'w', 2)")
	l.seqd.Hold()

	wantNoWarning(t, l.run(Options{Gaps: KeepGaps}, documents("s", fillable)))
}

// TestNumberWithoutADocument restores a backup with the numbers 1 to 3. The cases without a warning resemble an
// omitted table.
func TestNumberWithoutADocument(t *testing.T) {
	for name, c := range map[string]struct {
		documents, number string
		assigns           bool
	}{
		"between stored numbers": {"('a', 1), ('c', 3), ('e', 5), ('w', NULL)", "2", true},
		"last of the backup":     {"('a', 1), ('b', 2), ('e', 5), ('w', NULL)", "3", true},
		"last of all":            {"('a', 1), ('b', 2), ('w', NULL)", "3", false},
		"no document waits":      {"('a', 1), ('c', 3)", "2", false},
		"only a waiting one":     {"('a', NULL::int)", "2", false},
		"before the oldest":      {"('c', 3), ('e', 5), ('w', NULL)", "1", true},
		"all of the backup":      {"('e', 5), ('w', NULL)", "1", true},

		"complete":            {"('a', 1), ('b', 2), ('c', 3), ('e', 5), ('w', NULL)", "", true},
		"its document waits":  {"('a', 1), ('b', NULL), ('c', NULL), ('d', 4)", "", false},
		"oldest are archived": {"('c', 3), ('d', 4)", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			l := newFixture(t, twoSeries+", ('s', 'k', 'b', 2), ('s', 'k', 'c', 3); CREATE SEQUENCE idle")
			l.seqd.Hold()

			// The warning about the estimate of idle would otherwise be the last one.
			entries := documents("s", "VALUES "+c.documents) + plain("idle", "SELECT NULL::int")
			want := "s: no document has the number " + c.number
			for _, o := range []Options{{DryRun: true}, {}} {
				report := l.run(o, entries, "idle: no ID was read")
				warnings := fmt.Sprint(report.Warnings)
				if strings.Contains(warnings, want) != (c.number != "") {
					t.Errorf("got the warnings %s", warnings)
				}
				if c.number != "" && !strings.Contains(warnings, "may omit a table or a database") {
					t.Errorf("the warnings name no cause: %s", warnings)
				}

				last := lastLine(t, report)
				isLast := strings.Contains(last, want) && strings.Contains(last, ". Before the ")
				if isLast != (c.number != "" && c.assigns) {
					t.Errorf("the last line is %q", last)
				}
			}
		})
	}
}

// The omitted table has the numbers 1 and 3. The run that resumes must repeat the warning of the one that has assigned 3.
func TestOldestNumbersAreCheckedAgain(t *testing.T) {
	l := newFixture(t, twoSeries)
	l.seqd.Hold()

	entry := documents("s", "VALUES ('b', 2), ('d', 4), ('w', NULL)")
	l.run(Options{}, entry, "number 3 is assigned", "no document has the number 1")
	l.run(Options{Resume: true}, entry, "no document has the number 1")
}

// A key from before a move to seqd has no requests for its oldest numbers, so they show no omitted table.
func TestMovedNumbersNeedNoDocument(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever'); INSERT INTO sequence_requests VALUES ('s', 'k', 'c', 3)")
	l.seqd.Hold()

	wantNoWarning(t, l.run(Options{}, documents("s", "VALUES ('b', 2), ('c', 3), ('e', 5), ('w', NULL)"), "number 4 is assigned"))
}

// Last year's key lacks seven deleted documents. This year's lacks the number 2, which is in an omitted table.
func TestOldGapsHideNoOmittedTable(t *testing.T) {
	l := newFixture(t, "CREATE SEQUENCE s WITH (retain = 'forever'); INSERT INTO sequence_requests "+
		"SELECT 's'::regclass, '2025', n, n FROM generate_series(1, 15) n; "+
		"INSERT INTO sequence_requests VALUES ('s', '2026', 'a', 1), ('s', '2026', 'note', 2)")
	l.seqd.Hold()

	l.run(Options{}, `  s: {keys: gapless, queries-without-key: none, queries: {a: [
    "SELECT '2025', n::text, n FROM generate_series(1, 15, 2) n",
    "VALUES ('2026', 'a', 1), ('2026', 'd', 4), ('2026', 'w', NULL)"]}}`,
		`no document has the number 2 of key "2026"`, `holds for the number 14 of key "2025"`, "and 3 more gaps.")
}

// While seqd serves, its last numbers can belong to documents that were created after the snapshot of the queries.
func TestNewNumbersNeedNoDocument(t *testing.T) {
	l := newFixture(t, twoSeries+", ('s', 'k', 'new', 2)")

	wantNoWarning(t, l.run(Options{DryRun: true, Gaps: FillGaps}, documents("s", "VALUES ('a', 1), ('w', NULL)")))
}

// TestOmittedTable follows the warning. The credit notes have the numbers 2 and 4 of s, and the run also assigns a
// number of u, which shows no sign of them.
func TestOmittedTable(t *testing.T) {
	l := newFixture(t, twoSeries+", ('s', 'k', 'note', 2), ('s', 'k', 'c', 3)")
	l.seqd.Hold()

	const invoices = "VALUES ('a', 1), ('c', 3), ('e', 5), ('w', NULL)"
	report := l.run(Options{Resume: true}, documents("s", invoices)+documents("u", fillable), "may repeat: s, u.")
	if last := lastLine(t, report); !strings.Contains(last, "Before the applications start") {
		t.Errorf("the last line is %q", last)
	}

	corrected := documents("s", invoices+", ('note', 2), ('lost note', 4)") + documents("u", fillable)
	report = l.run(Options{Resume: true}, corrected, "If an earlier run omitted a table")
	failure := report.Results[0].Error
	l.sql(l.ids, failure[strings.Index(failure, "DELETE FROM"):])

	l.run(Options{Resume: true}, corrected, "seqd is past all stored IDs.")
	l.want("SELECT nextval('s', 'k', 'lost note'), nextval('s', 'k', 'w')", "[[4 6]]")
}
