package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"seqd/cmd/e2e/harness/testskip"
)

const (
	defaultStress = 10 * time.Minute
	stressLogs    = "bin/stress" // The output of failed runs.
	logsPerTest   = 3
)

// subject is a package under stress.
type subject struct {
	program
	started, finished int
	spent             time.Duration // in the finished runs
	unmatched         bool          // -run matches none of its tests.
}

// due orders the subjects; the lowest runs next. Each package runs once. After that, a package that takes a hundred
// times as long as another runs a tenth as often. Quick packages thus reveal rare failures, and slow ones, which have
// more ways to fail, still get most of the time.
func (s *subject) due() float64 {
	mean := time.Minute.Seconds() // A first run that has not ended yet is a slow one.
	if s.finished > 0 {
		mean = s.spent.Seconds() / float64(s.finished)
	}
	return float64(s.started) * math.Sqrt(mean)
}

// next returns the subject to run next, or nil if none needs another run. count limits the runs of each,
// unless it is 0.
func next(subjects []*subject, count int) *subject {
	var best *subject
	for _, s := range subjects {
		if !s.unmatched && (count == 0 || s.started < count) && (best == nil || s.due() < best.due()) {
			best = s
		}
	}

	return best
}

// trial is a run of a subject.
type trial struct {
	*subject
	order int    // the value of -test.shuffle
	seed  string // the value of SEQD_SEED
	result
}

// stress starts a new process for each run, so that a crash costs only one run, and each run has an order of its own.
// Unless SEQD_SEED is set, it also has its own seed.
// An interrupt ends it early, with the report and an error.
func (r *runner) stress(ctx context.Context) error {
	if r.duration == 0 && r.count == 0 {
		r.duration = defaultStress
	}

	programs, err := r.prepare(ctx, "plain")
	if err != nil {
		return err
	}

	var subjects []*subject
	for _, p := range programs {
		subjects = append(subjects, &subject{program: p})
	}

	fmt.Fprintf(r.out,
		"Repeating the quick tests. A run that hangs fails after %v. To stop early and see the report, press Ctrl-C.\n",
		quickTimeout)
	all := tallies{}
	began := time.Now()
	done := make(chan trial)
	for running := 0; ; running-- {
		for ; running < programsAtOnce && ctx.Err() == nil &&
			(r.duration == 0 || time.Since(began) < r.duration); running++ {
			s := next(subjects, r.count)
			if s == nil {
				break
			}
			s.started++
			go func() { done <- r.try(ctx, s) }()
		}

		if running == 0 {
			return errors.Join(r.report(subjects, all, time.Since(began)), context.Cause(ctx))
		}

		t := <-done
		if ctx.Err() != nil && t.err != nil {
			r.interrupted(t)
			continue
		}

		t.finished++
		t.spent += t.took
		t.unmatched = t.err == nil && strings.Contains(t.output, noTests)
		r.announce(t, all.add(t))
	}
}

func (r *runner) try(ctx context.Context, s *subject) trial {
	order := rand.IntN(1e9)
	seed := cmp.Or(os.Getenv(testskip.SeedEnv), fmt.Sprint(rand.IntN(1e6)))
	args := r.quickArgs(framed, fmt.Sprint("-test.shuffle=", order))
	got := job{
		program: s.program,
		timeout: quickTimeout,
		args:    args,
		env:     []string{testskip.SeedEnv + "=" + seed},
	}.run(ctx)
	return trial{s, order, seed, got}
}

// announce reports the first failures of each test at once.
func (r *runner) announce(t trial, failures []*tally) {
	for _, f := range failures {
		if f.failures <= logsPerTest {
			f.logs = append(f.logs, t.save())
			fmt.Fprintf(r.out, "FAIL\t%s %s\t%s\n", f.pkg, f.test, f.logs[len(f.logs)-1])
		}
	}
}

// interrupted names the tests that were running, because one of them may hang. The run is not counted, because the
// interrupt also stops the tests' servers.
func (r *runner) interrupted(t trial) {
	ended, unfinished := verdicts(t.output)
	fmt.Fprintf(r.out, "interrupted\t%s\t%.1fs\t%s\n", t.pkg, t.took.Seconds(), strings.Join(unfinished, " "))

	for _, test := range slices.Sorted(maps.Keys(ended)) {
		if ended[test] == failed {
			fmt.Fprintf(r.out, "FAIL\t%s %s\t%s\t(perhaps because of the interrupt)\n", t.pkg, test, t.save())
		}
	}
}

// save writes the output to a file, and returns its name or the error.
func (t trial) save() string {
	log := filepath.Join(stressLogs, fmt.Sprintf("%s-%d.log", strings.ReplaceAll(t.pkg, "/", "-"), t.order))
	text := fmt.Appendln([]byte(strings.ReplaceAll(t.output, marker, "")), t.err)
	if err := cmp.Or(os.MkdirAll(stressLogs, 0o755), os.WriteFile(log, text, 0o644)); err != nil {
		return fmt.Sprintf("not saved: %v", err)
	}
	return log
}
