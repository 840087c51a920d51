package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"seqd/cmd/e2e/harness/testskip"
)

// deferredList is the file to which the quick tests add what they leave out.
const deferredList = "bin/deferred-tests.tsv"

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
			args := []string{
				"-test.v", "-test.parallel=3", "-test.run=^(" + strings.Join(slices.Compact(tests), "|") + ")$",
			}
			jobs = append(jobs, job{program: p, timeout: time.Hour, args: args})
		}
	}

	if len(jobs) == 0 {
		return errors.New("the last make test in this directory deferred none of these tests")
	}

	_, err = r.runAll(ctx, jobs, programsAtOnce, without(routine))
	return err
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

	_, err = r.runAll(ctx, jobs, cores, without(routine))
	return err
}
