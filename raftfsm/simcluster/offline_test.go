package simcluster

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node"
)

// offline replaces the workload with offline sequences. The cache lease is much shorter than their periods.
func offline(c *cluster) {
	c.rows, c.think = 0, 60*time.Millisecond
	c.timing.Election = min(c.timing.Election, 400*time.Millisecond)
	c.timing.Lease, c.timing.Renew = c.timing.Lease/5+400*time.Millisecond, 150*time.Millisecond
	c.workload = []*seq{
		{name: "moved", params: plain(1), offline: longOffline, sets: true},
		{name: "cached", params: plain(10), offline: shortOffline, sets: true},
		{name: "steady", params: plain(1), offline: longOffline},
	}
}

// offlineBrief is like offline, with one sequence, fast failovers and no delayed proposals.
func offlineBrief(c *cluster) {
	offline(c)
	c.size, c.delays, c.prelogMax, c.workload = 3, 0, node.DefaultPrelogMax, c.workload[:1]
	c.timing.Election, c.timing.Lease = 200*time.Millisecond, 500*time.Millisecond
}

// reducing is like offlineBrief, but every setval follows a reduction of the period.
func reducing(c *cluster) {
	offlineBrief(c)
	c.reduces = true
}

// hesitant is like reducing, with many delayed proposals. The option is then often removed during a refill.
func hesitant(c *cluster) {
	reducing(c)
	c.delays, c.delay = 2, 400*time.Millisecond
}

var (
	strandings   = []fault{{"strand", 8, (*nemesis).strand}}
	replacements = []fault{{"replace", 4, (*nemesis).replace}}
	restarts     = []fault{{"stop", 2, (*nemesis).stop}, {"crash", 1, (*nemesis).crash}}
	// loneStrandings isolates one node at a time, so that the others keep their quorum.
	loneStrandings = []fault{{"strand", 1, func(n *nemesis) {
		if n.c.exclusiveFault.CompareAndSwap(false, true) {
			n.strand()
			n.c.exclusiveFault.Store(false)
		}
	}}}
)

// TestOffline runs offline sequences under all faults, and under the faults that expose the injected bugs. The
// variables SIM and SEED select other seeds.
func TestOffline(t *testing.T) {
	count, first := number(t, "SIM", 1), number(t, "SEED", 1)
	var total, unaided, waited, abandoned int
	for seed := first; seed < first+count; seed++ {
		for i, o := range []options{
			{adjust: offline, faults: slices.Concat(allFaults(), strandings, replacements)},
			{adjust: offline, faults: loneStrandings},
			{adjust: reducing, faults: loneStrandings},
			{adjust: offlineBrief, faults: slices.Concat(replacements, restarts)},
			{adjust: hesitant, faults: calm},
		} {
			s := simulate(t, seed, o)
			if len(s.failures) > 0 {
				s.record(t)
				t.Logf("To repeat seed %d, select TestOffline instead of TestSim. Its run %d failed.", seed, i)
			}
			total, waited = total+s.values, waited+int(s.notices.Load())
			for _, o := range s.history.list {
				if o.unaided && o.outcome == done {
					unaided++
				}
				if o.kind == relabel && o.outcome == unknown {
					abandoned++
				}
			}
		}
	}
	t.Logf("%d seeds: %d values, %d of them offline, %d long waits, %d label changes abandoned", count, total, unaided, waited, abandoned)
	if unaided < int(count)*10 || waited == 0 {
		t.Error("the runs did too little to prove anything")
	}
}

// TestOfflineWithoutLeader separates all nodes from each other. Each of them, including the leader, must return values
// without any wait until its period is nearly over, although it has never used the sequence. It must stop afterward.
func TestOfflineWithoutLeader(t *testing.T) {
	var c *cluster
	func() {
		defer leftovers()
		synctest.Test(t, func(*testing.T) {
			c = newCluster(1, options{adjust: offlineBrief})
			defer c.close()
			if c.assemble() {
				c.runWithoutLeader()
				c.heal()
				c.recover()
				c.finish()
			}
		})
	}()
	if s := c.check(); len(s.failures) > 0 {
		s.record(t)
	}
}

func (c *cluster) runWithoutLeader() {
	const period = longOffline * time.Second
	time.Sleep(2 * time.Second) // The nodes fill their caches.
	links, _ := between(c.members, c.members)
	c.net.setCut(true, links...)
	cut, rng := time.Now(), c.random()
	allocate := func(m *member) bool {
		ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
		defer cancel()
		return c.allocateOnce(ctx, m, c.workload[0], rng)
	}
	// A clock may be 10% fast, and the last renewal may be 200 ms old.
	for ; time.Since(cut) < period*8/10; time.Sleep(100 * time.Millisecond) {
		for _, m := range c.members {
			if !allocate(m) {
				c.fail("%s returns no value after %v without a leader", m.name, time.Since(cut))
			}
		}
	}
	time.Sleep(period*10/9 - time.Since(cut)) // A clock may be 10% slow.
	for _, m := range c.members {
		if allocate(m) {
			c.fail("%s still returns values after %v without a leader", m.name, time.Since(cut))
		}
	}
}

// TestOfflineMistakesAreFound is like TestMistakesAreFound, for the bugs of offline leases.
func TestOfflineMistakesAreFound(t *testing.T) {
	skipIfShort(t)
	const seeds = 40
	for _, x := range []struct {
		name    string
		mistake seams.Mistakes
		faults  []fault
		adjust  func(*cluster)
	}{
		{"no wait for offline leases", seams.Mistakes{NoOfflineWait: true}, loneStrandings, offlineBrief},
		{"a new leader ignores earlier leases", seams.Mistakes{NoInheritedOffline: true}, loneStrandings, offlineBrief},
		{"a removed member is ignored", seams.Mistakes{NoRemovedHolders: true}, replacements, offlineBrief},
		{"a change is confirmed early", seams.Mistakes{EarlyOfflineConfirm: true}, loneStrandings, offlineBrief},
		{"the lease never expires", seams.Mistakes{NoOfflineExpiry: true}, loneStrandings, offlineBrief},
		{"a reduced period is forgotten", seams.Mistakes{NoOldPeriod: true}, loneStrandings, reducing},
	} {
		t.Run(x.name, func(t *testing.T) {
			for seed := number(t, "SEED", 1); seed < number(t, "SEED", 1)+seeds; seed++ {
				s := simulate(t, seed, options{mistakes: x.mistake, faults: x.faults, adjust: x.adjust})
				if i := slices.IndexFunc(s.failures, func(f string) bool { return strings.Contains(f, "a void value") }); i >= 0 {
					t.Logf("seed %d: %s", seed, s.failures[i])
					return
				}
			}
			t.Errorf("%d seeds found no violation, so the simulation cannot detect this bug", seeds)
		})
	}
}
