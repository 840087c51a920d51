package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// With the argument framed, a program prints a line whenever a test changes its state or begins to log. Each such line
// begins with marker.
const (
	framed = "-test.v=test2json"
	marker = "\x16"
)

// verdict is how a top-level test has ended.
type verdict string

const (
	passed  verdict = "PASS:"
	failed  verdict = "FAIL:"
	skipped verdict = "SKIP:"
)

// wholeProgram stands for the test when a program fails outside of any test, as in TestMain.
const wholeProgram = "(outside the tests)"

// eventLine matches the end of a line that reports an event. A test's own output can precede it.
var eventLine = regexp.MustCompile(marker + `(?:(?:===|---) (\S+) *(\S*).*|PASS|FAIL)\n`)

// event is a line of framed output, such as "=== RUN   TestA/b".
type event struct {
	text        string // The line without the marker.
	state, test string // Both are empty in the program's last line.
}

// cutEvent splits a line into a test's own output and an event. The event is nil if the line has none.
func cutEvent(line string) (output string, e *event) {
	m := eventLine.FindStringSubmatch(line)
	if m == nil {
		return line, nil
	}

	return strings.TrimSuffix(line, m[0]), &event{text: strings.TrimPrefix(m[0], marker), state: m[1], test: m[2]}
}

// endedEarly reports whether a program has crashed, hung or exited before its last test ended.
func endedEarly(got result) bool {
	return !strings.Contains(got.output, marker+"PASS\n") && !strings.Contains(got.output, marker+"FAIL\n")
}

// verdicts returns the verdict of each top-level test that has ended. It also returns the tests that were still running
// when the output ended.
func verdicts(output string) (ended map[string]verdict, unfinished []string) {
	ended = map[string]verdict{}
	running := map[string]bool{}

	for line := range strings.Lines(output) {
		_, e := cutEvent(line)
		if e == nil || strings.Contains(e.test, "/") {
			continue
		}

		switch e.state {
		case "RUN", "CONT":
			running[e.test] = true
		case "PAUSE":
			delete(running, e.test)
		case string(passed), string(failed), string(skipped):
			delete(running, e.test)
			ended[e.test] = verdict(e.state)
		}
	}

	return ended, slices.Sorted(maps.Keys(running))
}

// ownPanic matches the report of a panic in a test's own goroutine, for which that test has already failed.
var ownPanic = regexp.MustCompile(`(?m)^panic: (?s:.*?) \[recovered`)

// judge is like verdicts for a whole run. If the program hung, or crashed in another goroutine, the tests that were
// running count as failed.
func judge(got result) map[string]verdict {
	ended, unfinished := verdicts(got.output)
	explained := slices.Contains(slices.Collect(maps.Values(ended)), failed)
	if got.err == nil || (explained && ownPanic.MatchString(got.output)) {
		return ended
	}

	if !explained && len(unfinished) == 0 {
		unfinished = []string{wholeProgram}
	}
	for _, test := range unfinished {
		ended[test] = failed
	}

	return ended
}

// failuresOnly returns the part of a framed output that explains why the program failed, or "" if it passed. It drops
// the logs of the tests and subtests that passed or were skipped, which it recognizes by their indentation. It keeps
// all other text, such as a panic or a server's log, because that does not say to which test it belongs.
func failuresOnly(got result) string {
	if got.err == nil {
		return ""
	}

	harmless := map[string]bool{}
	for line := range strings.Lines(got.output) {
		if _, e := cutEvent(line); e != nil && (e.state == string(passed) || e.state == string(skipped)) {
			harmless[e.test] = true
		}
	}

	var b strings.Builder
	var logging, named string // The test that owns the next lines of the log, and the last test that b names.
	for line := range strings.Lines(got.output) {
		text, e := cutEvent(line)
		isLog := logging != "" && strings.HasPrefix(text, "    ")

		if isLog && !harmless[logging] && logging != named {
			named = logging
			b.WriteString("=== " + named + "\n")
		}
		if text != "" && !(isLog && harmless[logging]) {
			b.WriteString(strings.TrimSuffix(text, "\n") + "\n")
		}

		if e != nil {
			logging = e.test
		}
		if e != nil && e.state == string(failed) {
			b.WriteString(e.text)
		}
	}

	if _, unfinished := verdicts(got.output); len(unfinished) > 0 {
		b.WriteString("--- Still running at the end: " + strings.Join(unfinished, " ") + "\n")
	}

	return b.String()
}
