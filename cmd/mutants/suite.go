package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// suite selects tests of a package. Without a test, it selects those that make test runs.
type suite struct{ pkg, test string }

// A named test of another package is usually a simulation. It gets more time than a package's own tests. A simulation
// runs at simulationScale, so that it tries at least that many seeds.
const (
	namedTimeFactor   = 3
	simulationPackage = "raftfsm/simcluster"
	simulationScale   = "200"
)

// verdict is the outcome of running a suite.
type verdict string

const (
	caught verdict = "caught"
	missed verdict = "MISSED" // The tests passed.
	hung   verdict = "HUNG"
	broken verdict = "BROKEN" // The patch does not apply or does not compile, or the suite has no tests.
)

// result describes a run of a suite.
type result struct {
	verdict verdict
	took    time.Duration // Running time, without the build.
	detail  string
}

// run builds and runs the suite, with the given files in place of the ones on disk. only is a regular expression that
// selects among the package's own tests.
func (s suite) run(files map[string]string, only string, timeout time.Duration) result {
	dir, err := os.MkdirTemp("", "seqd-mutant-")
	if err != nil {
		return result{verdict: broken, detail: err.Error()}
	}
	defer os.RemoveAll(dir)

	// If the tests run as root, PostgreSQL runs as another user, which must reach its directory below this one.
	if err := os.Chmod(dir, 0o711); err != nil {
		return result{verdict: broken, detail: err.Error()}
	}

	binary, err := s.build(dir, files)
	if err != nil {
		return result{verdict: broken, detail: err.Error()}
	}

	env := []string{}
	args := []string{"-test.short", "-test.run", only}
	if s.test != "" {
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(s.test), "/", "$/^") + "$"
		timeout = namedTimeFactor * timeout
		args = []string{"-test.run", pattern}
		if s.pkg == simulationPackage {
			env = []string{"SEQD_SCALE=" + simulationScale}
		}
	}

	// The test binary enforces the timeout, because it then prints the tests that hang. The context is a backstop.
	ctx, cancel := context.WithTimeout(context.Background(), 2*timeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, binary,
		append(args, "-test.failfast", "-test.parallel=8", "-test.timeout", timeout.String())...)
	cmd.Dir, cmd.Env = s.pkg, append(os.Environ(), append(env, "TMPDIR="+dir)...)
	began := time.Now()
	out, err := cmd.CombinedOutput()
	r := judge(string(out), errors.Join(err, ctx.Err()))
	r.took = time.Since(began)

	return r
}

// build compiles the suite into dir. It leaves the source tree unchanged, by passing the files as an overlay.
func (s suite) build(dir string, files map[string]string) (binary string, err error) {
	replace := map[string]string{}
	for name, text := range files {
		replace[name] = filepath.Join(dir, filepath.Base(name))
		if err := os.WriteFile(replace[name], []byte(text), 0o644); err != nil {
			return "", err
		}
	}

	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}

	overlay := filepath.Join(dir, "overlay.json")
	binary = filepath.Join(dir, "test")
	if err := os.WriteFile(overlay, text, 0o644); err != nil {
		return "", err
	}

	out, err := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay,
		"-o", binary, "./"+s.pkg).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("the build failed: %w\n%s", err, out)
	}

	return binary, nil
}

var (
	failedTest   = regexp.MustCompile(`(?m)^ *--- FAIL: (\S+) .*\n +(\S+\.go:\d+: .*)`)
	crash        = regexp.MustCompile(`(?m)^(panic: |fatal error: |seqd: broken invariant: |--- FAIL: ).*`)
	runningTests = regexp.MustCompile(`running tests:\n(\t\t.*\n)+`)
)

// judge interprets the output and the exit status of a test binary.
func judge(out string, exit error) result {
	switch {
	case strings.Contains(out, "testing: warning: no tests to run"):
		return result{verdict: broken, detail: "no test has this name"}
	case exit == nil:
		return result{verdict: missed}
	case strings.Contains(out, "panic: test timed out") || errors.Is(exit, context.DeadlineExceeded):
		return result{verdict: hung, detail: strings.Join(strings.Fields(runningTests.FindString(out)), " ")}
	}

	if m := failedTest.FindStringSubmatch(out); m != nil {
		return result{verdict: caught, detail: m[1] + ": " + m[2]}
	}
	if line := crash.FindString(out); line != "" {
		return result{verdict: caught, detail: line}
	}

	return result{verdict: broken, detail: fmt.Sprintf("the tests ended without a message: %v\n%s", exit, out)}
}
