package main

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// TestEveryMutantApplies fails as soon as a change to the source outdates a mutant, because CI runs make mutants
// only weekly.
func TestEveryMutantApplies(t *testing.T) {
	root := os.DirFS("../..")
	mutants, err := findMutants(root)
	if err != nil || len(mutants) == 0 {
		t.Fatalf("found %d mutants: %v", len(mutants), err)
	}

	for _, m := range mutants {
		if _, err := m.apply(root); err != nil {
			t.Errorf("%s: %v", m.path, err)
		}
	}
}

func TestPatches(t *testing.T) {
	const (
		source = "package p\n\nvar a = 1\n\nvar b = 2\nvar c = 2\nvar c = 2\n"
		header = "A fault.\n\n--- a/p/f.go\n+++ b/p/f.go\n@@ -90,3 +90,3 @@\n"
	)
	for _, c := range []struct{ name, patch, want string }{
		{"line numbers are ignored", header + " var a = 1\n\n-var b = 2\n+var b = 3\n",
			"var a = 1\n\nvar b = 3\nvar c"},
		{"hunks accumulate", header + "-var a = 1\n+var a = 0\n@@\n-var b = 2\n", "var a = 0\n\nvar c"},
		{"the source has changed", header + "-var a = 7\n", "exactly once"},
		{"only whole lines match", header + "-a = 1\n", "exactly once"},
		{"the place is ambiguous", header + "-var c = 2\n", "exactly once"},
		{"no description", strings.TrimPrefix(header, "A fault.\n\n") + "-var a = 1\n",
			"must begin with a description"},
		{"no diff", "A fault.\n", "changes nothing"},
		{"another package", strings.ReplaceAll(header, "p/f.go", "q/f.go"), "not a source file"},
		{"a test file", strings.ReplaceAll(header, "f.go", "f_test.go"), "not a source file"},
		{"an incomplete Also line", "Also: q\n" + header, "Also: PACKAGE TEST"},
		{"a damaged diff", header + "var a = 1\n", "not a line of a unified diff"},
	} {
		root := fstest.MapFS{"p/f.go": {Data: []byte(source)}, "p/testdata/mutants/x.patch": {Data: []byte(c.patch)}}
		var files map[string]string

		mutants, err := findMutants(root)
		if err == nil {
			files, err = mutants[0].apply(root)
		}

		got := files["p/f.go"]
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want it to contain %q", c.name, got, c.want)
		}
	}
}

func TestNamedTest(t *testing.T) {
	m, err := parseMutant("p/testdata/mutants/x.patch", "A fault.\nTest: TestA/b\n--- a/p/f.go\n+++ b/p/f.go\n@@\n-x\n")
	if err != nil || m.own() != (suite{pkg: "p", test: "TestA/b"}) {
		t.Errorf("got %+v, %v", m, err)
	}
}

func TestVerdicts(t *testing.T) {
	const failure = "--- FAIL: TestA (0.00s)\n    --- FAIL: TestA/b (0.00s)\n        a_test.go:7: got 1, want 2\n"
	exit := errors.New("exit status 1")
	for _, c := range []struct {
		name, out string
		exit      error
		want      result
	}{
		{"pass", "PASS\n", nil, result{verdict: missed}},
		{"failure", failure, exit, result{verdict: caught, detail: "TestA/b: a_test.go:7: got 1, want 2"}},
		{"panic", "panic: index out of range\n", exit, result{verdict: caught, detail: "panic: index out of range"}},
		{"failure, then a hang",
			failure + "panic: test timed out after 1m0s\n\trunning tests:\n\t\tTestC (59s)\n\n", exit,
			result{verdict: hung, detail: "running tests: TestC (59s)"}},
		{"misspelled test", "testing: warning: no tests to run\nPASS\n", nil,
			result{verdict: broken, detail: "no test has this name"}},
		{"killed", "", exit, result{verdict: broken, detail: "the tests ended without a message: exit status 1\n"}},
	} {
		if got := judge(c.out, c.exit); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}
