package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"seqd/cmd/seqd/tools/proc"
)

// Many tests wait for elections and leases, so more of them run at once than there are cores. Still more would only
// add the cost of idle clusters.
var programsAtOnce = min(2*cores, 8)

// job is one run of a program.
type job struct {
	program
	timeout time.Duration // 0 means none.
	args    []string
	env     []string
	fuzzer  string // The fuzzer that args select, if any.
}

// result is the outcome of a job.
type result struct {
	output string
	took   time.Duration
	cpu    time.Duration // It includes the servers and other processes that the tests have started.
	err    error
}

// run runs the program as go test would.
func (j job) run(ctx context.Context) result {
	if j.timeout > 0 {
		// The program enforces the timeout itself, because it then prints the tests that hang. This is a backstop.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, j.timeout+time.Minute)
		defer cancel()
	}

	cmd := exec.CommandContext(ctx, j.path,
		append([]string{"-test.paniconexit0", "-test.timeout=" + j.timeout.String()}, j.args...)...)
	var output bytes.Buffer
	cmd.Dir = j.dir
	cmd.Stdout = &output
	cmd.Stderr = &output
	cmd.Env = slices.Concat(cmd.Environ(), []string{fewerCollections, "GORACE=atexit_sleep_ms=0"}, j.env)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	proc.DiesWithParent(cmd, syscall.SIGKILL)
	began := time.Now()

	err := cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = errors.New("a process that the tests started is still running")
	}

	got := result{output: output.String(), took: time.Since(began), err: err}
	if cmd.ProcessState != nil {
		got.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}

	if err != nil {
		// The terminal sends Ctrl-C to the tests too, and they can end before this process has noticed it.
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}

	return got
}

// noTests is what a program prints if -test.run matches none of its tests.
const noTests = "testing: warning: no tests to run"

// errTestsFailed is the result of a run in which a test has failed. The run has printed the details.
var errTestsFailed = errors.New("tests failed")

// runAll runs the jobs in order, several at once, and returns their results in the same order. When a job ends, it
// prints the outcome, and the part of the output that excerpt selects.
func (r *runner) runAll(ctx context.Context, jobs []job, atOnce int, excerpt func(result) string) ([]result, error) {
	var mu sync.Mutex // Protects the next three variables.
	var running, failures []string
	ended := 0
	matched := false

	r.out.describe(func() string {
		mu.Lock()
		defer mu.Unlock()
		return fmt.Sprintf("%d of %d packages are done; running %s", ended, len(jobs), strings.Join(running, ", "))
	})

	results := make([]result, len(jobs))
	slots := make(chan struct{}, atOnce)
	var all sync.WaitGroup

	for i, j := range jobs {
		slots <- struct{}{}
		if ctx.Err() != nil {
			break
		}

		mu.Lock()
		running = append(running, j.pkg)
		mu.Unlock()

		all.Go(func() {
			defer func() { <-slots }()

			got := j.run(ctx)
			results[i] = got

			mu.Lock()
			defer mu.Unlock()

			running = slices.DeleteFunc(running, func(pkg string) bool { return pkg == j.pkg })
			ended++

			if ctx.Err() != nil && got.err != nil { // This shows where a package hangs.
				fmt.Fprintf(r.out, "%sinterrupted\t%s\t%.1fs\n", excerpt(got), j.pkg, got.took.Seconds())
				return
			}
			if got.err == nil && r.only != "" && strings.Contains(got.output, noTests) {
				return
			}

			matched = true
			r.print(j, got, excerpt(got))
			if got.err != nil {
				failures = append(failures, "./"+j.pkg)
			}
		})
	}

	all.Wait()

	switch {
	case len(failures) > 0:
		fmt.Fprintf(r.out, "Tests failed in %s\n", strings.Join(failures, " "))
		return results, errTestsFailed
	case ctx.Err() != nil:
		return results, context.Cause(ctx)
	case !matched:
		return results, fmt.Errorf("no test matches -run %q", r.only)
	}

	return results, nil
}

// without returns an excerpt for runAll that has all lines except those that match.
func without(hidden *regexp.Regexp) func(result) string {
	return func(got result) string {
		return strings.Join(slices.DeleteFunc(slices.Collect(strings.Lines(got.output)), hidden.MatchString), "")
	}
}

// print writes an excerpt of a job's output, and a line with its outcome.
func (r *runner) print(j job, got result, excerpt string) {
	// A fuzzer's command to repeat a failure assumes the package's directory.
	excerpt = strings.ReplaceAll(excerpt, "go test -run=Fuzz", "go test ./"+j.pkg+" -run=Fuzz")
	name := strings.TrimSpace(j.pkg + " " + j.fuzzer)

	if got.err != nil {
		fmt.Fprintf(r.out, "%sFAIL\t%s\t%.1fs\t%v\n", excerpt, name, got.took.Seconds(), got.err)
	} else {
		fmt.Fprintf(r.out, "%sok  \t%s\t%.1fs\t(CPU %.1fs)\n", excerpt, name, got.took.Seconds(), got.cpu.Seconds())
	}
}
