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

// event parses a line of framed output, such as "=== RUN   TestA/b". It returns empty strings if the line has no marker,
// and an empty test if the line names none.
func event(line string) (state, test string) {
	_, text, _ := strings.Cut(line, marker)
	fields := strings.Fields(text)

	switch len(fields) {
	case 0:
		return "", ""
	case 1, 2:
		return fields[len(fields)-1], ""
	}

	return fields[1], fields[2]
}

// verdicts returns the verdict of each top-level test that has ended. It also returns the tests that were still running
// when the output ended.
func verdicts(output string) (ended map[string]verdict, unfinished []string) {
	ended = map[string]verdict{}
	running := map[string]bool{}

	for line := range strings.Lines(output) {
		state, test := event(line)
		if test == "" || strings.Contains(test, "/") {
			continue
		}

		switch state {
		case "RUN", "CONT":
			running[test] = true
		case "PAUSE":
			delete(running, test)
		case string(passed), string(failed), string(skipped):
			delete(running, test)
			ended[test] = verdict(state)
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
// what the testing package has printed for the tests and subtests that passed or were skipped. It keeps all other
// text, such as a panic or a server's log, because that does not say to which test it belongs.
func failuresOnly(got result) string {
	if got.err == nil {
		return ""
	}

	harmless := map[string]bool{}
	for line := range strings.Lines(got.output) {
		if state, test := event(line); state == string(passed) || state == string(skipped) {
			harmless[test] = true
		}
	}

	var b strings.Builder
	var logging, named string // The test that owns the next lines of the log, and the last test that b names.
	for line := range strings.Lines(got.output) {
		text, frame, isEvent := strings.Cut(line, marker)
		isLog := logging != "" && strings.HasPrefix(text, "    ")

		switch {
		case text == "" || (isLog && harmless[logging]):
		case isLog && logging != named:
			named = logging
			b.WriteString("=== " + named + "\n" + text)
		default:
			b.WriteString(text)
		}

		if !isEvent {
			continue
		}
		if text != "" {
			b.WriteString("\n")
		}

		state, test := event(line)
		logging = test
		if state == string(failed) {
			b.WriteString(frame)
		}
	}

	return b.String()
}
