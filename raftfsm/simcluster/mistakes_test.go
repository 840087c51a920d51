package simcluster

import (
	"strings"
	"testing"
	"time"

	"seqd/raftfsm/internal/seams"
)

// disorder returns the first violation of a user-visible guarantee, or "" if there was none.
func (s *runResult) disorder() string {
	for _, f := range s.failures {
		for _, kind := range []string{"twice", "out of order", "not linearizable", "void", "locked", "orphan", "duplicate key"} {
			if strings.Contains(f, kind) {
				return f
			}
		}
	}
	return ""
}

// quick configures fast elections and long leases, so that a leader that does not know it was deposed has plenty of
// time to cause violations.
func quick(c *cluster) {
	c.size, c.prelogMax, c.think = 3, 1000, 10*time.Millisecond
	c.timing.Election, c.timing.Lease, c.timing.Renew = 200*time.Millisecond, 5*time.Second, time.Second
}

// brief is like quick with shorter leases. A new leader starts serving sooner, so that a run has time for many
// leader changes.
func brief(c *cluster) {
	quick(c)
	c.timing.Lease, c.timing.Renew = time.Second, 200*time.Millisecond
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
	c.redefines, c.think = 30, 50*time.Millisecond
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
	c.rows, c.lingers = 90, true
}

// trial is an injected bug together with the faults and the workload that expose it.
type trial struct {
	name    string
	mistake seams.Mistakes
	faults  []fault
	adjust  func(*cluster)
	// careless injects a bug into the sessions: a writer does not lock the row that its foreign key references.
	careless bool
}

var trials = []trial{
	{"no lease", seams.Mistakes{NoLease: true}, zombies, quick, false},
	{"nobody waits for the lease", seams.Mistakes{NoWait: true}, zombies, quick, false},
	{"no fence", seams.Mistakes{NoFence: true}, relapses, brief, false},
	{"no grants", seams.Mistakes{NoCacheLeases: true}, zombies, caching, false},
	{"a transaction brings an old position along", seams.Mistakes{OldMoves: true}, resets, redefining, false},
	{"cached values beside a lock", seams.Mistakes{NoRecheck: true}, calm, redefiningAlone, false},
	{"a row that others refer to is not kept", seams.Mistakes{}, resets, writing, true},
	{"a commit without its locks on rows", seams.Mistakes{NoPin: true}, zombies, lingering, false},
}

// TestMistakesAreFound validates the simulation: with a part of the protocol disabled, the usual sessions, faults
// and checks must find a violation within a few seeds. The measured detection rates were 75, 92, 39, 68, 23 and
// nearly 100 of 100 seeds. At the lowest rate, one test run in 30,000 would fail by chance.
func TestMistakesAreFound(t *testing.T) {
	skipIfShort(t)
	const seeds = 40
	for _, x := range trials {
		t.Run(x.name, func(t *testing.T) {
			for seed := uint64(1); seed <= seeds; seed++ {
				if what := simulate(t, seed, options{mistakes: x.mistake, careless: x.careless, faults: x.faults, adjust: x.adjust}).disorder(); what != "" {
					t.Logf("seed %d: %s", seed, what)
					return
				}
			}
			t.Errorf("%d seeds found no violation, so the simulation cannot detect this bug", seeds)
		})
	}
}

// TestNoMistake checks that the same trials find no violation without the injected bug, even though some entries
// are logged in a different term than they were proposed in.
func TestNoMistake(t *testing.T) {
	late, seeds := 0, uint64(2)
	if testing.Short() {
		seeds = 1
	}
	for i, x := range trials {
		for seed := uint64(1); seed <= seeds; seed++ {
			s := simulate(t, seed+uint64(2*i), options{faults: x.faults, adjust: x.adjust})
			late += s.late
			if len(s.failures) > 0 {
				s.record(t)
			}
		}
	}
	t.Logf("%d entries were late", late)
}

// skipIfShort skips a test that injects bugs. make check runs these tests once, without the race detector.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("this test checks the simulation rather than seqd; it runs without -short")
	}
}
