package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"seqd/cmd/e2e/harness/testskip"
)

// quickArgs returns the arguments with which make test runs a program.
func (r *runner) quickArgs(more ...string) []string {
	return append([]string{"-test.short", "-test.parallel=4", "-test.run=" + r.only}, more...)
}

// quickTimeout only ends a run that hangs, and allows for one slow and busy core.
const quickTimeout = 20 * time.Minute

// quick runs the quick tests. Unless it is interrupted or cannot start them, it ends with a summary.
func (r *runner) quick(ctx context.Context) error {
	stopProgress := r.out.breakSilences()
	defer stopProgress()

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
	env := []string{testskip.DeferredEnv + "=" + file}
	for _, p := range programs {
		jobs = append(jobs, job{program: p, timeout: quickTimeout, args: r.quickArgs(framed), env: env})
	}

	results, outcome := r.runAll(ctx, jobs, programsAtOnce, failuresOnly)
	stopProgress()

	completed := ctx.Err() == nil && (outcome == nil || errors.Is(outcome, errTestsFailed))
	if !completed {
		return outcome
	}

	left, err := readDeferred()
	if err != nil {
		return err
	}

	r.printReasons(left)
	r.printCounts(results)
	return outcome
}

// printReasons says why tests were skipped or shortened.
func (r *runner) printReasons(left []deferral) {
	if len(left) > 0 {
		fmt.Fprintf(r.out, "These tests are shortened or left to make check (%s lists them):\n", deferredList)
	}

	counts := map[testskip.Reason]int{}
	for _, d := range left {
		counts[d.why]++
	}

	for _, why := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(r.out, "  tests that %s: %d\n", why, counts[why])
	}
}

// printCounts prints the last line of a run. It counts top-level tests. One that ran in a short form has
// passed or failed.
func (r *runner) printCounts(results []result) {
	counts := map[verdict]int{}
	caveat := ""
	for _, got := range results {
		if endedEarly(got) {
			caveat = " A package ended early, and its remaining tests are not counted."
		}
		for _, v := range judge(got) {
			counts[v]++
		}
	}

	fmt.Fprintf(r.out, "Tests: %d passed, %d failed, %d left out.%s Time: %v.\n",
		counts[passed], counts[failed], counts[skipped], caveat, r.out.elapsed())
}
