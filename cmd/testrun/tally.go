package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"seqd/cmd/e2e/harness/testskip"
)

// tally counts the runs of a test.
type tally struct {
	*subject
	test           string
	runs, failures int
	order          int    // of the first run that failed
	seed           string // likewise
	logs           []string
}

// tallies holds the tally of each test, by package and name.
type tallies map[[2]string]*tally

// add counts a trial, and returns the tests that failed in it.
func (all tallies) add(t trial) (failures []*tally) {
	got := judge(t.result)
	for _, test := range slices.Sorted(maps.Keys(got)) {
		if got[test] == skipped {
			continue
		}

		key := [2]string{t.pkg, test}
		if all[key] == nil {
			all[key] = &tally{subject: t.subject, test: test}
		}

		c := all[key]
		c.runs++

		if got[test] == failed {
			if c.failures == 0 {
				c.order = t.order
				c.seed = t.seed
			}
			c.failures++
			failures = append(failures, c)
		}
	}

	return failures
}

func (c *tally) rate() float64 { return float64(c.failures) / float64(c.runs) }

// report prints the tests that failed, beginning with the highest rate. It returns an error if there are any.
func (r *runner) report(subjects []*subject, all tallies, took time.Duration) error {
	var failures []*tally
	var runs []int
	total := 0
	for _, c := range all {
		if c.test == wholeProgram {
			c.runs = c.finished
		}
		if c.failures > 0 {
			failures = append(failures, c)
		}
		runs = append(runs, c.runs)
		total += c.runs
	}

	if total == 0 {
		return errors.New("no test ran to its end: they were interrupted, or make test skips them, or -run matches none")
	}

	slices.Sort(runs)
	fmt.Fprintf(r.out, "\nTime: %v. Tests: %d. Runs: %d in all; for each test, at least %d, with a median of %d.\n",
		took.Round(time.Second), len(runs), total, runs[0], runs[len(runs)/2])

	if n := len(slices.DeleteFunc(slices.Clone(subjects), func(s *subject) bool { return s.finished > 0 })); n > 0 {
		fmt.Fprintf(r.out, "%d of %d packages did not complete a run in that time.\n", n, len(subjects))
	}
	if len(failures) == 0 {
		fmt.Fprintln(r.out, "No test failed.")
		return nil
	}

	slices.SortFunc(failures, func(a, b *tally) int {
		return cmp.Or(cmp.Compare(b.rate(), a.rate()), cmp.Compare(a.pkg, b.pkg), cmp.Compare(a.test, b.test))
	})

	for _, c := range failures {
		fmt.Fprintf(r.out, "\n%s %s failed in %d of %d runs (%.3g%%).\n",
			c.pkg, c.test, c.failures, c.runs, 100*c.rate())
		fmt.Fprintf(r.out, "  Output: %s\n", strings.Join(c.logs, " "))
		fmt.Fprintf(r.out, "  To repeat it alone:\n    %s\n", r.repeatCommand(c))
		fmt.Fprintf(r.out,
			"  If it passes alone, repeat it after the same tests:\n    %sgo test -short -count=1 -shuffle=%d ./%s\n",
			c.variables(), c.order, c.pkg)
	}

	return fmt.Errorf("%d of %d tests failed at least once", len(failures), len(runs))
}

// repeatCommand returns a command that runs only this test with the same seed, often enough to fail about five times at
// the same rate.
func (r *runner) repeatCommand(c *tally) string {
	flags := fmt.Sprintf("-count %d", 5*c.runs/c.failures)
	if r.busy {
		flags += " -busy"
	}
	if c.test != wholeProgram {
		flags += " -run ^" + c.test + "$"
	}

	return fmt.Sprintf("%smake stress TESTFLAGS='%s ./%s'", c.variables(), flags, c.pkg)
}

// variables returns the assignments of the seed and the scale that repeat the first failure.
func (c *tally) variables() string {
	if scale := os.Getenv(testskip.ScaleEnv); scale != "" {
		return fmt.Sprintf("%s=%s %s=%s ", testskip.SeedEnv, c.seed, testskip.ScaleEnv, scale)
	}
	return fmt.Sprintf("%s=%s ", testskip.SeedEnv, c.seed)
}
