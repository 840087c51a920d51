package simcluster

import (
	"strings"
	"testing"
	"time"

	"seqd/raftfsm/internal/seams"
)

// disorder is the first violation of what a sequence promises to its users, "" if
// there was none.
func (s *story) disorder() string {
	for _, f := range s.failures {
		for _, kind := range []string{"twice", "out of order", "not linearizable", "void", "locked", "orphan", "duplicate key"} {
			if strings.Contains(f, kind) {
				return f
			}
		}
	}
	return ""
}

// quick makes elections quick and leases long, so that a leader that was deposed
// without knowing has much time for mischief.
func quick(c *cluster) {
	c.size, c.prelogMax, c.think = 3, 1000, 10*time.Millisecond
	c.timing.Election, c.timing.Lease, c.timing.Renew = 200*time.Millisecond, 5*time.Second, time.Second
}

// brief is quick with shorter leases: a leadership that has to wait for the one before
// begins sooner, so that a run has room for many times three of them.
func brief(c *cluster) {
	quick(c)
	c.timing.Lease, c.timing.Renew = time.Second, 200*time.Millisecond
}

// caching is quick with one sequence, whose values the sessions of all nodes keep for
// long, and which some of them set all the time.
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

// redefining is quick with sequences whose definitions change all the time, in
// transactions that stay open.
func redefining(c *cluster) {
	brief(c)
	c.redefines, c.think = 30, 50*time.Millisecond
	c.workload = []*seq{{name: "plain", params: plain(1)}, {name: "cached", params: plain(10)}}
}

// redefiningAlone is redefining without a fault that takes locks away.
func redefiningAlone(c *cluster) {
	redefining(c)
	c.locksHold = true
}

// writing is quick with many changes of rows.
func writing(c *cluster) {
	quick(c)
	c.rows = 60
}

// lingering is writing to one pair of tables, in transactions that are often open when the leader changes.
func lingering(c *cluster) {
	brief(c)
	c.rows, c.lingers = 90, true
}

// trial is circumstances in which a mistake shows.
type trial struct {
	name    string
	mistake seams.Mistakes
	faults  []fault
	adjust  func(*cluster)
	// careless is a mistake of the sessions: who writes a row does not keep the row that it refers to.
	careless bool
}

var trials = []trial{
	{"no lease", seams.Mistakes{NoLease: true}, zombies, quick, false},
	{"nobody waits for the lease", seams.Mistakes{NoWait: true}, zombies, quick, false},
	{"no fence", seams.Mistakes{NoFence: true}, relapses, brief, false},
	{"no grants", seams.Mistakes{NoGrants: true}, zombies, caching, false},
	{"a transaction brings an old position along", seams.Mistakes{OldMoves: true}, resets, redefining, false},
	{"cached values beside a lock", seams.Mistakes{NoRecheck: true}, calm, redefiningAlone, false},
	{"a row that others refer to is not kept", seams.Mistakes{}, resets, writing, true},
	{"a commit without its locks on rows", seams.Mistakes{NoPin: true}, zombies, lingering, false},
}

// TestMistakesAreFound is the counter-check: with a part of the protocol taken out
// the same sessions, faults and checks must find a violation soon. Of 100 seeds 75, 92,
// 39, 68, 23 and nearly all did; with 23 of 100 one run in 30,000 would fail by chance.
func TestMistakesAreFound(t *testing.T) {
	const seeds = 40
	for _, x := range trials {
		t.Run(x.name, func(t *testing.T) {
			for seed := uint64(1); seed <= seeds; seed++ {
				if what := simulate(t, seed, options{mistakes: x.mistake, careless: x.careless, faults: x.faults, adjust: x.adjust}).disorder(); what != "" {
					t.Logf("seed %d: %s", seed, what)
					return
				}
			}
			t.Errorf("%d seeds found nothing: the simulation would not notice", seeds)
		})
	}
}

// TestNoMistake: the same circumstances without a mistake are no violation, although
// entries were logged in another term than they were proposed in.
func TestNoMistake(t *testing.T) {
	late := 0
	for i, x := range trials {
		for seed := uint64(1); seed <= 2; seed++ {
			s := simulate(t, seed+uint64(2*i), options{faults: x.faults, adjust: x.adjust})
			late += s.late
			if len(s.failures) > 0 {
				s.record(t)
			}
		}
	}
	t.Logf("%d entries were late", late)
}
