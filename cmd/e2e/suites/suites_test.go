package main

import (
	"strings"
	"testing"
)

func TestJudge(t *testing.T) {
	l, err := parseList("differs: DO is unsupported.\nerror: DO.*0A000\n\tlisted\n")
	if err != nil {
		t.Fatal(err)
	}

	pass := &result{Status: passed}
	skip := &result{Status: skipped}
	fail := func(failures ...string) *result { return &result{Status: failed, Failures: failures} }
	for _, c := range []struct {
		test     string
		pg, seqd *result
		want     string
	}{
		{"other", pass, pass, ""},
		{"other", skip, skip, ""},
		{"other", pass, skip, "passed on PostgreSQL, but skipped on seqd"},
		{"other", pass, fail("DO (0A000)"), "passed on PostgreSQL, but failed on seqd"},
		{"other", fail("x"), fail("x"), "failed on PostgreSQL"},
		{"listed", pass, fail("DO (0A000)"), ""},
		{"listed", pass, fail("DO (0A000)", "wrong value"), "failed on seqd without the listed error"},
		{"listed", pass, pass, "is listed as a difference, but passed on both servers"},
	} {
		if got, _ := judge(l, c.test, c.pg, c.seqd); got != c.want {
			t.Errorf("%s, %v, %v: got %q, want %q", c.test, c.pg, c.seqd, got, c.want)
		}
	}
}

func TestDifferenceNeedsReasonAndError(t *testing.T) {
	for _, text := range []string{"\ttest", "differs: reason\n\ttest", "error: x\n\ttest", "left out: \n\ttest"} {
		if _, err := parseList(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestGoLogAfterCrash(t *testing.T) {
	const output = `^=== RUN   TestWaiting
^=== PAUSE TestWaiting
^=== RUN   TestFailed
^=== RUN   TestFailed/a
wrong value
^--- FAIL: TestFailed/a (0.00s)
^--- FAIL: TestFailed (0.00s)
^=== RUN   TestCrashed
panic
`

	var log goLog
	for line := range strings.Lines(strings.ReplaceAll(output, "^", "\x16")) {
		log.add(line)
	}

	found := log.results()
	if len(found) != 2 {
		t.Fatalf("got results for %d tests, want 2", len(found))
	}

	for name, want := range map[string]string{
		"TestFailed":  "TestFailed/a\nwrong value\n",
		"TestCrashed": "TestCrashed\npanic\n",
	} {
		if r := found[name]; r.Status != failed || strings.Join(r.Failures, "") != want {
			t.Errorf("%s: got %+v, want the failure %q", name, r, want)
		}
	}
}
