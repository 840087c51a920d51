package main

import (
	"errors"
	"maps"
	"strings"
	"testing"
)

func TestVerdicts(t *testing.T) {
	exit := errors.New("exit status 2")
	for _, c := range []struct {
		name, output string // A # stands for the marker.
		err          error
		want         map[string]verdict
	}{
		{"a skip is no pass",
			"#=== RUN   TestA\n#--- SKIP: TestA (0s)\n#=== RUN   TestB\n#--- PASS: TestB (0s)\n#PASS\n", nil,
			map[string]verdict{"TestA": skipped, "TestB": passed}},
		{"a test's own output is ignored",
			"#=== RUN   TestA\n--- FAIL: TestX (0s)\nno newline#--- PASS: TestA (0s)\n", nil,
			map[string]verdict{"TestA": passed}},
		{"a panic is blamed only on its test",
			"#=== RUN   TestA\n#=== RUN   TestB\n#--- FAIL: TestB (0s)\npanic: x [recovered, repanicked]\n", exit,
			map[string]verdict{"TestB": failed}},
		{"a hang is blamed on the running tests",
			"#=== RUN   TestA\n#=== PAUSE TestA\n#=== RUN   TestB\n#=== PAUSE TestB\n" +
				"#=== CONT  TestB\n#=== RUN   TestB/x\n#--- PASS: TestB/x (0s)\npanic: test timed out\n", exit,
			map[string]verdict{"TestB": failed}},
		{"a crash after a failure counts too",
			"#=== RUN   TestA\n#--- FAIL: TestA (0s)\n#=== RUN   TestB\npanic: x\n", exit,
			map[string]verdict{"TestA": failed, "TestB": failed}},
		{"TestMain fails", "#=== RUN   TestA\n#--- PASS: TestA (0s)\n#PASS\nleaked goroutines\n", exit,
			map[string]verdict{"TestA": passed, wholeProgram: failed}},
	} {
		got := judge(result{output: strings.ReplaceAll(c.output, "#", marker), err: c.err})
		if !maps.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestFailuresOnly(t *testing.T) {
	for _, c := range []struct{ name, output, want string }{ // A # stands for the marker.
		{"parallel tests log in turns",
			"#=== RUN   TestA\n    a.go:1: fine\n#=== RUN   TestB\n    b.go:1: wrong\n        more\n#=== NAME  TestA\n    a.go:2: fine\n" +
				"#--- PASS: TestA (0s)\n#=== NAME  TestB\n    b.go:2: again\n#--- FAIL: TestB (0s)\n#=== NAME  \n#FAIL\n",
			"=== TestB\n    b.go:1: wrong\n        more\n    b.go:2: again\n--- FAIL: TestB (0s)\n"},
		{"only one subtest fails",
			"#=== RUN   TestA\n#=== RUN   TestA/x\n    a.go:1: no root\n#--- SKIP: TestA/x (0s)\n" +
				"#=== RUN   TestA/y\n    a.go:2: wrong\n#--- FAIL: TestA/y (0s)\n#--- FAIL: TestA (0s)\n",
			"=== TestA/y\n    a.go:2: wrong\n--- FAIL: TestA/y (0s)\n--- FAIL: TestA (0s)\n"},
		{"a test that hangs keeps its log",
			"#=== RUN   TestA\n    a.go:1: waiting\npanic: test timed out\n\ta.go:2\n",
			"=== TestA\n    a.go:1: waiting\npanic: test timed out\n\ta.go:2\n--- Still running at the end: TestA\n"},
		{"a message contains the marker",
			"#=== RUN   TestA\n    a.go:1: got \x16 and more\n#--- FAIL: TestA (0s)\n",
			"=== TestA\n    a.go:1: got \x16 and more\n--- FAIL: TestA (0s)\n"},
		{"other text stays",
			"#=== RUN   TestA\nserver log\nno newline#--- PASS: TestA (0s)\n#PASS\n    leaked\n",
			"server log\nno newline\n    leaked\n"},
	} {
		output := strings.ReplaceAll(c.output, "#", marker)
		if got := failuresOnly(result{output: output, err: errors.New("exit status 1")}); got != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", c.name, got, c.want)
		}
		if got := failuresOnly(result{output: output}); got != "" {
			t.Errorf("%s: a program that passes shows %q", c.name, got)
		}
	}
}

func TestCountsAdmitAnEarlyEnd(t *testing.T) {
	const begun = "#=== RUN   TestA\n#--- PASS: TestA (0s)\n#=== RUN   TestB\n"
	for output, want := range map[string]string{
		begun + "#--- FAIL: TestB (0s)\n#FAIL\n": "Tests: 1 passed, 1 failed, 0 left out. Time: ",
		begun:                                    "Tests: 1 passed, 1 failed, 0 left out. A package ended early",
	} {
		var out strings.Builder
		r := &runner{out: newProgress(&out)}
		r.printCounts([]result{{output: strings.ReplaceAll(output, "#", marker), err: errors.New("exit status 1")}})

		if !strings.HasPrefix(out.String(), want) {
			t.Errorf("got %q, want %q", &out, want)
		}
	}
}
