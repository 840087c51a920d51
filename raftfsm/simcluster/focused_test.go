package simcluster

import (
	"strings"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
)

// quick configures fast elections and long leases, so that a leader that does not know it was deposed has plenty of
// time to cause violations.
func quick(c *cluster) {
	c.size = 3
	c.prelogMax = 1000
	c.think = 10 * time.Millisecond
	c.timing.Election = 200 * time.Millisecond
	c.timing.Lease = 5 * time.Second
	c.timing.Renew = time.Second
}

// brief is like quick with shorter leases. A new leader starts serving sooner, so that a run has time for many
// leader changes.
func brief(c *cluster) {
	quick(c)
	c.timing.Lease = time.Second
	c.timing.Renew = 200 * time.Millisecond
}

// caching is like quick with a single sequence that has a large CACHE and frequent setval calls.
func caching(c *cluster) {
	quick(c)
	c.workload = []*seq{{name: "cached", params: plain(100), sets: true}}
}

var (
	zombies  = []fault{{"zombie", 3, (*nemesis).zombie}, {"relay", 1, (*nemesis).relay}}
	relapses = []fault{{"relapse", 1, (*nemesis).relapse}}
	resets   = []fault{{"reset", 3, (*nemesis).reset}, {"pause", 1, (*nemesis).pause}}
	calm     = []fault{{"snapshot", 1, (*nemesis).snapshot}}
)

// redefining is like brief with sequences that are frequently altered in long-running transactions.
func redefining(c *cluster) {
	brief(c)
	c.redefines = 30
	c.think = 50 * time.Millisecond
	c.workload = []*seq{{name: "plain", params: plain(1)}, {name: "cached", params: plain(10)}}
}

// redefiningAlone is like redefining, for runs in which no fault can cause a lock to be lost.
func redefiningAlone(c *cluster) {
	redefining(c)
	c.locksHold = true
}

// writing is like quick with many row changes.
func writing(c *cluster) {
	quick(c)
	c.rows = 60
}

// lingering concentrates row changes on one pair of tables, in transactions that are often open during a leader
// change.
func lingering(c *cluster) {
	brief(c)
	c.rows = 90
	c.lingers = true
}

// five is like brief with five nodes and fewer requests.
func five(c *cluster) {
	brief(c)
	c.size = 5
	c.rows = 0
	c.delays = 0
	c.think = 200 * time.Millisecond
}

// redirects redirects several addresses, one after another.
func redirects(n *nemesis) {
	for range 3 {
		n.c.until(n.over, n.c.allReady)
		n.redirect()
	}
}

// TestFocused runs the combinations of faults and workload that depend most on one safety mechanism. The mutants that
// disable these mechanisms name their subtest in an "Also" line (see testdata/mutants in the other packages
// of raftfsm).
func TestFocused(t *testing.T) {
	runs := []struct {
		name string
		options
	}{
		{"leader-lease", options{faults: zombies, adjust: quick}},
		{"term-check", options{faults: relapses, adjust: brief}},
		{"cache-leases", options{faults: zombies, adjust: caching}},
		{"lost-sequence-locks", options{faults: resets, adjust: redefining}},
		{"locked-caches", options{faults: calm, adjust: redefiningAlone}},
		{"foreign-keys", options{faults: resets, adjust: writing}},
		{"lost-row-locks", options{faults: zombies, adjust: lingering}},
		{"redirected-address", options{script: redirects, adjust: five}},
	}

	for i, x := range testskip.Cases(t, runs[:3], runs) {
		t.Run(x.name, func(t *testing.T) {
			runVariant(t, uint64(2*i+1), 2, func(seed uint64) *runResult { return simulate(t, seed, x.options) })
		})
	}
}

// TestCarelessWriterIsFound validates the checks of rows: if the sessions do not lock the rows that their foreign keys
// reference, the workload of TestFocused/foreign-keys must leave an orphan.
func TestCarelessWriterIsFound(t *testing.T) {
	findViolation(t, "orphan", func(seed uint64) []string {
		return simulate(t, seed, options{careless: true, faults: resets, adjust: writing}).failures
	})
}

// findViolation runs seeds with a bug in the test code until one of them reports a failure that contains want.
func findViolation(t *testing.T, want string, run func(seed uint64) (failures []string)) {
	testskip.Slow(t, testskip.MoreCases)

	const limit = 100
	for seed := uint64(1); seed <= limit; seed++ {
		for _, f := range run(seed) {
			if strings.Contains(f, want) {
				t.Logf("seed %d: %s", seed, f)
				return
			}
		}
	}

	t.Errorf("%d seeds found no violation, so the simulation cannot detect this bug", limit)
}
