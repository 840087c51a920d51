package main

import (
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

const pagePath = "docs/compatibility.md"

// report is the comparison of a suite's results on the two servers.
type report struct {
	suite   *suite
	version string

	onPostgres int // the number of tests that pass on PostgreSQL
	onSeqd     int // the number of those tests that also pass on seqd
	expected   int // the number of those tests that fail on seqd as listed
	skipped    int // the number of tests that skip themselves on PostgreSQL
	leftOut    int

	problems []problem
	retried  []string // the tests that passed on seqd only when they were repeated
}

type problem struct {
	test, text string
	failures   []string
}

// compare compares the results of a suite on the two servers.
func compare(l *list, onPostgres, onSeqd results) *report {
	r := &report{leftOut: len(l.leftOut)}
	listed := slices.Concat(slices.Collect(maps.Keys(l.leftOut)), slices.Collect(maps.Keys(l.errors)))
	for _, name := range slices.Sorted(slices.Values(listed)) {
		if onSeqd[name] == nil {
			r.problems = append(r.problems, problem{name, "is listed, but the suite has no such test", nil})
		}
	}

	both := maps.Clone(onPostgres)
	maps.Copy(both, onSeqd)

	for _, name := range slices.Sorted(maps.Keys(both)) {
		pg := onPostgres[name]
		seqd := onSeqd[name]
		if seqd != nil && seqd.Status == notRun {
			continue
		}
		if pg == nil || seqd == nil {
			r.problems = append(r.problems, problem{name, "exists for only one of the servers", nil})
			continue
		}
		if text, failures := judge(l, name, pg, seqd); text != "" {
			r.problems = append(r.problems, problem{name, text, failures})
		}
		if seqd.Retried {
			r.retried = append(r.retried, name)
		}

		switch {
		case name == setupName:
		case pg.Status == skipped:
			r.skipped++
		case pg.Status == passed:
			r.onPostgres++
			if seqd.Status == passed {
				r.onSeqd++
			} else if l.explains(name, seqd) {
				r.expected++
			}
		}
	}

	return r
}

// judge describes what is wrong with the results of a test. The text is empty if they are as expected.
func judge(l *list, name string, pg, seqd *result) (text string, failures []string) {
	listed := l.errors[name] != nil
	switch {
	case pg.Status == failed:
		return "failed on PostgreSQL", pg.Failures
	case pg.Status == seqd.Status && listed:
		return "is listed as a difference, but " + string(pg.Status) + " on both servers", nil
	case pg.Status == seqd.Status || l.explains(name, seqd):
		return "", nil
	case listed:
		return string(seqd.Status) + " on seqd without the listed error", l.unexplained(name, seqd)
	}

	return fmt.Sprintf("%s on PostgreSQL, but %s on seqd", pg.Status, seqd.Status), seqd.Failures
}

// printDetails prints each problem with the beginning of its first failure, or with -run all of its failures.
func (r *report) printDetails(w io.Writer) {
	const maxLines = 12
	for _, p := range r.problems {
		fmt.Fprintf(w, "FAIL %s: %s %s\n", r.suite.name, p.test, p.text)
		lines := slices.Collect(strings.Lines(strings.Join(p.failures, "")))
		if *only == "" && len(lines) > maxLines {
			lines = append(lines[:maxLines], "…")
		}
		for _, line := range lines {
			fmt.Fprintf(w, "    %.300s\n", strings.TrimRight(line, "\n"))
		}
	}

	if len(r.retried) > 0 {
		fmt.Fprintf(w, "%s: passed on seqd only when repeated: %s\n", r.suite.name, strings.Join(r.retried, ", "))
	}
}

func printTable(w io.Writer, reports []*report) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table,
		"\nSuite\tVersion\tPass on PostgreSQL\tPass on seqd\tExpected differences\tProblems\tSkipped\tLeft out")
	for _, r := range reports {
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%d\t%d\t%d\t%d\n",
			r.suite.name, r.version, r.onPostgres, r.onSeqd, r.expected, len(r.problems), r.skipped, r.leftOut)
	}

	_ = table.Flush()
}

// checkPage compares the counts with the table of test suites in docs/compatibility.md, or updates that table.
func checkPage(reports []*report, rewrite bool) error {
	data, err := os.ReadFile(pagePath)
	if err != nil {
		return err
	}

	page := string(data)
	for _, r := range reports {
		row := fmt.Sprintf("| %s | %s | %d | %d | [%d](../%s/%s.txt) |", r.suite.client, r.version,
			r.onPostgres, r.onSeqd, r.onPostgres-r.onSeqd, testdata, r.suite.name)
		old := regexp.MustCompile(`(?m)^.*/` + r.suite.name + `\.txt\) \|$`).FindString(page)
		if old == "" || (old != row && !rewrite) {
			return fmt.Errorf("%s must contain this row; to update existing rows, run make suites SUITESFLAGS=-rewrite\n%s",
				pagePath, row)
		}
		page = strings.Replace(page, old, row, 1)
	}

	if !rewrite {
		return nil
	}

	return os.WriteFile(pagePath, []byte(withTotal(page)), 0o644)
}

var (
	pageRow   = regexp.MustCompile(`\| (\d+) \| \d+ \| \[(\d+)\]`)
	pageTotal = regexp.MustCompile(`\*\*\d+ of the \d+ tests`)
)

// withTotal updates the sentence of the page that sums up the table of test suites.
func withTotal(page string) string {
	tests := 0
	failing := 0
	for _, row := range pageRow.FindAllStringSubmatch(page, -1) {
		onPostgres, _ := strconv.Atoi(row[1]) // The pattern matches only digits.
		differences, _ := strconv.Atoi(row[2])
		tests += onPostgres
		failing += differences
	}

	return pageTotal.ReplaceAllString(page, fmt.Sprintf("**%d of the %d tests", failing, tests))
}
