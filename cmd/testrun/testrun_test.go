package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// In the package flaky, TestEveryFourth fails in each fourth run, which it finds by creating a new file each time.
// The package twin/flaky has the same name, and defers TestLong as package testskip would.
var module = map[string]string{
	"go.mod": "module example\n\ngo 1.27\n",
	"flaky/a_test.go": `package flaky
import ("fmt"; "os"; "testing")
func TestSteady(t *testing.T) { t.Log("all is well") }
func TestSkipped(t *testing.T) { t.Sk` + `ip() }
func TestEveryFourth(t *testing.T) {
	for n := 1; ; n++ {
		if os.Mkdir(fmt.Sprint("run", n), 0o755) == nil {
			t.Run("part", func(t *testing.T) { if n%4 == 0 { t.Error("the fourth run") } })
			return
		}
	}
}
func TestEveryFourthAgain(t *testing.T) {}
func TestLong(t *testing.T) { fmt.Println("the namesake runs") }
func FuzzNothing(f *testing.F) { f.Fuzz(func(*testing.T, int) {}) }`,
	"twin/flaky/a_test.go": `package flaky
import ("flag"; "fmt"; "os"; "testing")
func TestLong(t *testing.T) {
	if flag.Lookup("test.short").Value.String() == "false" {
		t.Fatal("the long form runs")
	}
	if list := os.Getenv("SEQD_DEFERRED"); list != "" {
		dir, _ := os.Getwd()
		line := fmt.Sprint(dir, "\tTestLong\ttake long\n")
		os.WriteFile(list, []byte(line+line), 0o644)
	}
}`,
}

func TestModes(t *testing.T) {
	root := filepath.Join(t.TempDir(), "with space")
	for name, text := range module {
		file := filepath.Join(root, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}

	t.Chdir(root)
	for _, name := range []string{"TEST_PROGRAMS", "SEQD_DEFERRED", "SEQD_SCALE"} {
		t.Setenv(name, "")
	}

	t.Setenv("SEQD_SEED", "7")

	// The steps depend on each other, because they count the runs of TestEveryFourth.
	for _, step := range []struct{ args, want, not string }{
		{"deferred", "error: .*run make test first", ""},
		{"quick", `(?s)ok  \t(twin/)?flaky\t.*ok  \t(twin/)?flaky\t.*  tests that take long: 1\nTests: 6 passed, 0 failed, 1 left out\. Time: \w+\.\n$`,
			"error|namesake"},
		{"deferred", `(?s)the long form runs.*FAIL\ttwin/flaky.*Tests failed in ./twin/flaky\nerror: `, "namesake"},
		{"stress -count 8", `(?s)flaky TestEveryFourth failed in 2 of 8 runs \(25%\).*` +
			`SEQD_SEED=7 make stress TESTFLAGS='-count 20 -run \^TestEveryFourth\$ ./flaky'.*-shuffle=\d+ ./flaky.*error: 1 of 6 tests failed`, "TestSteady"},
		{"stress ./flaky -count 2 -run ^TestEveryFourth$", "(?s)Tests: 1. Runs: 2 .*No test failed", "error"},
		{"quick ./flaky",
			`(?s)the fourth run.*FAIL\tflaky.*Tests failed in ./flaky\nTests: 4 passed, 1 failed, 1 left out.*error: `,
			"twin|all is well"},
		{"stress -run Misspelled", "error: no test ran", ""},
		{"quick -run Misspelled", "error: no test matches", ""},
		{"fuzz -guided=false -time 10x", "ok  \tflaky FuzzNothing", "error"},
	} {
		var out strings.Builder
		if err := run(t.Context(), &out, strings.Fields(step.args)); err != nil {
			out.WriteString("error: " + err.Error())
		}

		got := out.String()
		if !regexp.MustCompile(step.want).MatchString(got) ||
			(step.not != "" && regexp.MustCompile(step.not).MatchString(got)) {
			t.Fatalf("testrun %s printed\n%s\nwant %s, and not %s", step.args, got, step.want, step.not)
		}
	}

	logs, err := os.ReadDir(stressLogs)
	if err != nil || len(logs) != 2 {
		t.Fatalf("%d logs of failed runs, want 2: %v", len(logs), err)
	}

	text, err := os.ReadFile(filepath.Join(stressLogs, logs[0].Name()))
	if !strings.Contains(string(text), "the fourth run") {
		t.Errorf("the log lacks the failure: %v\n%s", err, text)
	}
}

func TestBadArguments(t *testing.T) {
	for args, want := range map[string]string{
		"":                 "the first argument",
		"slow":             "the first argument",
		"stress -count -1": "negative",
		"quick -run (":     "-run: ",
		"fuzz -time 300":   "such as 500x",
	} {
		err := run(context.Background(), nil, strings.Fields(args))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("testrun %s: got %v, want an error about %s", args, err, want)
		}
	}
}

func TestBadSeedIsRejectedAtOnce(t *testing.T) {
	t.Setenv("SEQD_SEED", "abc")
	if err := run(t.Context(), nil, []string{"stress"}); err == nil || !strings.Contains(err.Error(), "SEQD_SEED") {
		t.Errorf("got %v, want an error about the seed", err)
	}
}

func TestInterruptNamesRunningTests(t *testing.T) {
	t.Chdir(t.TempDir())
	var out strings.Builder
	output := marker + "=== RUN   TestA\n" + marker + "--- FAIL: TestA (0s)\n" + marker + "=== RUN   TestHang\n"
	(&runner{out: newProgress(&out)}).interrupted(trial{
		subject: &subject{pkg: "p"},
		output:  output, took: time.Minute,
	})

	got := out.String()
	want := "interrupted\tp\t60.0s\tTestHang\nFAIL\tp TestA\tbin/stress/p-0.log"
	if !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSlowPackagesRunLessOften(t *testing.T) {
	quick := &subject{}
	slow := &subject{}
	cost := map[*subject]time.Duration{quick: time.Second, slow: 100 * time.Second}
	for range 110 {
		s := next([]*subject{slow, quick}, 0)
		s.started++
		s.finished++
		s.spent += cost[s]
	}

	if quick.started != 100 || slow.started != 10 {
		t.Errorf("the quick package ran %d times and the slow one %d, want 100 and 10", quick.started, slow.started)
	}
}
