package simcluster

import (
	"context"
	"flag"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/internal/bubble"
)

// options customizes a simulation run.
type options struct {
	// Injects a bug into the sessions: a writer does not lock the row that its foreign key references.
	careless bool
	faults   []fault        // The faults to inject; nil means all.
	adjust   func(*cluster) // Overrides the randomly chosen parameters.
	script   func(*nemesis) // If set, it runs once in place of the random faults.
}

const sessionsPerNode = 3

// runResult holds the outcome and statistics of a run.
type runResult struct {
	*cluster
	executed  *executed
	ops       int
	changes   int // Number of committed transactions that changed rows.
	values    int
	entries   int
	late      int
	reused    int // Number of reused OIDs.
	states    int
	undecided int // Number of histories on which porcupine timed out.
}

// simulate runs one seed and checks it.
func simulate(t *testing.T, seed uint64, o options) *runResult {
	var c *cluster
	bubble.Test(t, func(*testing.T) {
		c = newCluster(seed, o)
		c.run(o, faultLimit(t))
	})
	return c.check()
}

// faultLimit returns the longest time for which a run injects faults.
func faultLimit(t *testing.T) time.Duration { return testskip.Size(t, 5*time.Second, 15*time.Second) }

// faultDuration returns how long this run injects faults.
func (c *cluster) faultDuration(limit time.Duration) time.Duration {
	return min(time.Duration(5+c.random().IntN(10))*time.Second, limit)
}

// run starts the cluster and its clients, injects faults, and waits for recovery.
func (c *cluster) run(o options, limit time.Duration) {
	defer c.close()

	if !c.assemble() {
		return
	}

	var clients sync.WaitGroup
	for _, m := range c.members {
		for i := range sessionsPerNode {
			clients.Go(func() { c.client(m, i) })
		}
	}

	faults := o.faults
	if faults == nil {
		faults = allFaults()
	}

	if o.script != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		o.script(&nemesis{c: c, rng: c.random(), over: ctx})
	} else {
		c.injectFaults(c.faultDuration(limit), faults)
	}

	c.heal()
	c.recover()
	c.quiet.Store(true)
	clients.Wait()
	c.finish()
}

// check verifies the history of a finished run.
func (c *cluster) check() *runResult {
	s := &runResult{cluster: c, ops: len(c.history.list)}
	x := c.log.replay()
	s.executed = x
	s.entries = x.entries
	s.late = x.late
	s.reused = x.reused
	s.states = x.states
	a := &audit{list: c.history.list, log: x, fail: c.fail}
	a.run(c)
	x.rows.audit(c.history.changes, c.fail)
	s.changes = len(x.rows.done)
	s.values = len(values(c.history.list))

	for _, q := range c.seqs {
		if !q.strict() || q.churn {
			continue
		}

		switch checkLinear(c.history.list, q, x.initial) {
		case porcupine.Illegal:
			c.fail("the history of %s is not linearizable", q.name)
		case porcupine.Unknown:
			s.undecided++
		}
	}

	return s
}

// record fails the test, and writes the history of a run to a file. seed is the SEQD_SEED that repeats the run.
func (s *runResult) record(t *testing.T, seed uint64) {
	dir := os.Getenv("SIM_OUT")
	if dir == "" {
		dir = os.TempDir()
	}

	path := filepath.Join(dir, fmt.Sprintf("simcluster-%s-%d.txt", strings.ReplaceAll(t.Name(), "/", "-"), s.seed))
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d, %d nodes, timing %+v, prelog %d\n", s.seed, len(s.members), s.timing, s.prelogMax)

	for _, f := range s.failures {
		fmt.Fprintln(&b, "FAILURE", f)
	}

	fmt.Fprintln(&b, "\nrequests:")
	for _, o := range s.history.list {
		fmt.Fprintln(&b, o)
	}

	for _, x := range s.history.changes {
		fmt.Fprintln(&b, x)
	}

	fmt.Fprintln(&b, "\nevents:")
	for _, n := range s.history.notes {
		fmt.Fprintln(&b, n)
	}

	if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
		t.Error(err)
	}

	t.Errorf("seed %d failed; the history is in %s; again:\n\tSEQD_SEED=%d SEQD_SCALE=0 go test%s -count=1 -run '^%s$' ./raftfsm/simcluster\n%s",
		s.seed, path, seed, testskip.Size(t, " -short", ""), strings.ReplaceAll(t.Name(), "/", "$/^"),
		strings.Join(s.failures[:min(5, len(s.failures))], "\n"))
}

// extraSeeds is the number of seeds that a test may add, because its runs have done too little so far.
const extraSeeds = 30

// seedsUntil yields count seeds, and then more until enough returns true for the number of runs so far. A single run
// can do very little, if its faults keep the cluster from serving. If the extra seeds do not help, the test fails.
func seedsUntil(t *testing.T, count int, enough func(runs int) bool) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		runs := 0
		for seed := range testskip.Seeds(t, count+extraSeeds) {
			if !yield(seed) {
				return
			}
			runs++
			if runs >= count && enough(runs) {
				return
			}
		}

		t.Errorf("%d runs did too little to prove anything", runs)
	}
}

// runSeeds calls run for each seed, and stops the test at the first one that fails. It returns the number of seeds,
// which is full at scale 1, and one in the quick tier. The seeds are shifted so that SEQD_SEED=1 begins with start.
func runSeeds(t *testing.T, start uint64, full int, run func(seed uint64) *runResult) int {
	t.Helper()

	count := testskip.Rounds(t, 1, full)
	total := 0
	for seed := range seedsUntil(t, count, func(runs int) bool { return total >= runs*20 }) {
		s := run(start + seed - 1)
		if len(s.failures) > 0 {
			s.record(t, seed)
			t.FailNow()
		}
		total += s.values
	}

	t.Logf("%d seeds: %d values", count, total)
	return count
}

// runVariant is like runSeeds, for a test that adds no concurrency to TestSim. In a sample, it runs no seed under the
// race detector.
func runVariant(t *testing.T, start uint64, full int, run func(seed uint64) *runResult) int {
	t.Helper()
	if testskip.Race && testskip.Sampled(t, "is left out under the race detector") {
		return 0
	}
	return runSeeds(t, start, full, run)
}

// TestSim runs the default workload under all faults.
func TestSim(t *testing.T) {
	first := testskip.Seed(t)
	count := testskip.Rounds(t, 1, 10)
	var ops, vals, changes, states, undecided, reused, failed int
	var slowest time.Duration

	begun := time.Now()
	enough := func(runs int) bool { return vals >= runs*50 && changes >= runs*5 && states >= runs }
	for seed := range seedsUntil(t, count, enough) {
		s := simulate(t, seed, options{adjust: anyPast})
		ops += s.ops
		vals += s.values
		states += s.states
		undecided += s.undecided
		reused += s.reused
		changes += s.changes

		if len(s.served) > 0 {
			slowest = max(slowest, slices.Max(s.served))
		}
		if len(s.failures) > 0 {
			failed++
			s.record(t, seed)
		}
		if n := seed - first + 1; n%100 == 0 {
			fmt.Fprintf(os.Stderr,
				"%d seeds in %v: %d requests, %d values, %d changes of rows, %d states compared, %d failed, slowest recovery %v\n",
				n, time.Since(begun).Round(time.Second), ops, vals, changes, states, failed, slowest)
		}
		if failed >= 20 || (failed > 0 && flag.Lookup("test.failfast").Value.String() == "true") {
			t.Fatal("enough")
		}
	}

	if reused > 0 {
		t.Errorf("%d OIDs were given to two sequences", reused)
	}

	t.Logf("%d seeds: %d requests, %d values, %d changes of rows, %d states compared, %d histories undecided, %d OIDs used again, slowest recovery %v",
		count, ops, vals, changes, states, undecided, reused, slowest)
}
