package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"seqd/cmd/e2e/harness/testskip"
)

// Many tests wait for elections and leases, so more of them run at once than there are cores. Still more would only
// add the cost of idle clusters.
var programsAtOnce = min(2*cores, 8)

// quickArgs returns the arguments with which make test runs a program.
func (r *runner) quickArgs(more ...string) []string {
	return append([]string{"-test.short", "-test.parallel=4", "-test.run=" + r.only}, more...)
}

// quickTimeout only ends a run that hangs, and allows for one slow and busy core.
const quickTimeout = 20 * time.Minute

// deferredList is the file to which the quick tests add what they leave out.
const deferredList = "bin/deferred-tests.tsv"

func (r *runner) quick(ctx context.Context) error {
	file, err := filepath.Abs(deferredList)
	if err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, nil, 0o644)); err != nil {
		return err
	}

	programs, err := r.prepare(ctx, "plain")
	if err != nil {
		return err
	}

	var jobs []job
	for _, p := range programs {
		jobs = append(jobs, job{program: p, timeout: quickTimeout, args: r.quickArgs(), env: []string{testskip.DeferredEnv + "=" + file}})
	}

	if err := r.runAll(ctx, jobs, programsAtOnce, nil); err != nil {
		return err
	}

	left, err := readDeferred()
	if len(left) > 0 {
		fmt.Fprintf(r.out, "Skipped or shortened, and left to make check (%s lists them):\n", deferredList)
	}

	counts := map[testskip.Reason]int{}
	for _, d := range left {
		counts[d.why]++
	}

	for _, why := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(r.out, "  %d tests that %s\n", counts[why], why)
	}

	return err
}

// deferral is a line of deferredList.
type deferral struct {
	dir, test string
	why       testskip.Reason
}

// readDeferred returns the distinct lines of deferredList.
func readDeferred() ([]deferral, error) {
	text, err := os.ReadFile(deferredList)
	if err != nil {
		return nil, fmt.Errorf("%w; run make test first", err)
	}

	var all []deferral
	for _, line := range slices.Compact(slices.Sorted(strings.Lines(string(text)))) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(fields) != 3 {
			return nil, fmt.Errorf("%s is damaged; run make test again", deferredList)
		}
		all = append(all, deferral{fields[0], fields[1], testskip.Reason(fields[2])})
	}

	return all, nil
}

// routine matches the lines of go test -v that only say that a test has run.
var routine = regexp.MustCompile(`^ *(=== |--- PASS|--- SKIP)|^PASS\n`)

func (r *runner) deferred(ctx context.Context) error {
	left, err := readDeferred()
	if err != nil {
		return err
	}

	programs, err := r.prepare(ctx, "plain")
	if err != nil {
		return err
	}

	only := regexp.MustCompile(r.only)
	var jobs []job
	for _, p := range programs {
		var tests []string
		for _, d := range left {
			if d.dir == p.dir && !(d.why == testskip.NotSampled && testskip.Sampling()) && only.MatchString(d.test) {
				tests = append(tests, d.test)
			}
		}

		if len(tests) > 0 {
			// With -v, the tests' summaries and skips are shown.
			args := []string{"-test.v", "-test.parallel=3", "-test.run=^(" + strings.Join(slices.Compact(tests), "|") + ")$"}
			jobs = append(jobs, job{program: p, timeout: time.Hour, args: args})
		}
	}

	if len(jobs) == 0 {
		return errors.New("the last make test in this directory deferred none of these tests")
	}

	return r.runAll(ctx, jobs, programsAtOnce, routine)
}

// concurrent reports whether goroutines share memory in a package. The engine and the rest of SQL start none, which
// cmd/repocheck enforces.
func concurrent(pkg string) bool {
	if strings.HasPrefix(pkg, "server/sql") {
		return pkg == "server/sql/budget"
	}
	layer, _, _ := strings.Cut(pkg, "/")
	return layer == "protocol" || layer == "raftfsm" || layer == "server"
}

// race runs the quick tests under the race detector. Without patterns, it selects the concurrent packages.
func (r *runner) race(ctx context.Context) error {
	programs, err := list(ctx, r.patterns...)
	if err != nil {
		return err
	}
	if len(r.patterns) == 0 {
		programs = slices.DeleteFunc(programs, func(p program) bool { return !concurrent(p.pkg) })
	}

	err = r.build(ctx, programs, "race", "-race")
	if err != nil {
		return err
	}

	var jobs []job
	for _, p := range programs {
		args := r.quickArgs()
		if strings.HasPrefix(p.pkg, "raftfsm") {
			// The detector can crash when two threads run the timers of one synctest bubble (golang/go issue 78156).
			args = append(args, "-test.cpu=1", "-test.parallel=1")
		}
		jobs = append(jobs, job{program: p, timeout: 2 * quickTimeout, args: args})
	}

	return r.runAll(ctx, jobs, cores, routine)
}

// runAll runs the jobs in order, several at once, and prints each result. It prints the output of a job without the
// lines that match hide. If hide is nil, it prints only the output of a job that fails.
func (r *runner) runAll(ctx context.Context, jobs []job, atOnce int, hide *regexp.Regexp) error {
	var mu sync.Mutex // Protects the output and these variables.
	var failed []string
	matched := false

	var running sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for _, j := range jobs {
		slots <- struct{}{}
		if ctx.Err() != nil {
			break
		}

		running.Go(func() {
			defer func() { <-slots }()

			got := j.run(ctx)

			mu.Lock()
			defer mu.Unlock()

			if ctx.Err() != nil && got.err != nil { // This names a package that hangs.
				fmt.Fprintf(r.out, "interrupted\t%s\t%.1fs\n", j.pkg, got.took.Seconds())
				return
			}
			if got.err == nil && r.only != "" && strings.Contains(got.output, noTests) {
				return
			}

			matched = true
			r.print(j, got, hide)
			if got.err != nil {
				failed = append(failed, "./"+j.pkg)
			}
		})
	}

	running.Wait()
	switch {
	case len(failed) > 0:
		return fmt.Errorf("tests failed in %s", strings.Join(failed, " "))
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case !matched:
		return r.errNoMatch()
	}

	return nil
}

func (r *runner) print(j job, got result, hide *regexp.Regexp) {
	var b strings.Builder
	for line := range strings.Lines(got.output) {
		if (hide == nil && got.err != nil) || (hide != nil && !hide.MatchString(line)) {
			// A fuzzer's command to repeat a failure assumes the package's directory.
			b.WriteString(strings.Replace(line, "go test -run=Fuzz", "go test ./"+j.pkg+" -run=Fuzz", 1))
		}
	}

	name := strings.TrimSpace(j.pkg + " " + j.fuzzer)
	if got.err != nil {
		fmt.Fprintf(r.out, "%sFAIL\t%s\t%.1fs\t%v\n", b.String(), name, got.took.Seconds(), got.err)
	} else {
		fmt.Fprintf(r.out, "%sok  \t%s\t%.1fs\n", b.String(), name, got.took.Seconds())
	}
}
