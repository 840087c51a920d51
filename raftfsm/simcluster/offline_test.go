package simcluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/lease"
	"seqd/raftfsm/node"
)

// offline replaces the workload with offline sequences. The cache lease is much shorter than their periods.
func offline(c *cluster) {
	c.rows = 0
	c.think = 60 * time.Millisecond
	c.timing.Election = min(c.timing.Election, 400*time.Millisecond)
	c.timing.Lease = c.timing.Lease/5 + 400*time.Millisecond
	c.timing.Renew = 150 * time.Millisecond

	c.workload = []*seq{
		{name: "moved", params: plain(1), offline: longOffline, sets: true},
		{name: "cached", params: plain(10), offline: shortOffline, sets: true},
		{name: "steady", params: plain(1), offline: longOffline},
	}
}

// offlineBrief is like offline, with one sequence, fast failovers and no delayed proposals.
func offlineBrief(c *cluster) {
	offline(c)
	c.size = 3
	c.delays = 0
	c.prelogMax = node.DefaultPrelogMax
	c.workload = c.workload[:1]
	c.timing.Election = 200 * time.Millisecond
	c.timing.Lease = 500 * time.Millisecond
}

// reducing is like offlineBrief, but every setval follows a reduction of the period.
func reducing(c *cluster) {
	offlineBrief(c)
	c.reduces = true
}

// hesitant is like reducing, with many delayed proposals. The option is then often removed during a refill.
func hesitant(c *cluster) {
	reducing(c)
	c.delays = 2
	c.delay = 400 * time.Millisecond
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

// TestOffline runs offline sequences under all faults, and under the faults that depend most on one rule of offline
// leases. Mutants name these subtests, as they do those of TestFocused.
func TestOffline(t *testing.T) {
	runs := []struct {
		name string
		options
	}{
		{"all-faults", options{adjust: offline, faults: slices.Concat(allFaults(), strandings, replacements)}},
		{"stranded", options{adjust: offline, faults: loneStrandings}},
		{"fast-failover", options{adjust: offlineBrief, faults: loneStrandings}},
		{"reduced-period", options{adjust: reducing, faults: loneStrandings}},
		{"replaced-member", options{adjust: offlineBrief, faults: replacements}},
		{"restarts", options{adjust: offlineBrief, faults: slices.Concat(replacements, restarts)}},
		{"delayed-proposals", options{adjust: hesitant, faults: calm}},
	}

	var finished, count, unaided, waited, abandoned int
	for _, x := range runs {
		t.Run(x.name, func(t *testing.T) {
			count = runVariant(t, 1, 1, func(seed uint64) *runResult {
				s := simulate(t, seed, x.options)
				waited += int(s.notices.Load())

				for _, o := range s.history.list {
					if o.unaided && o.outcome == done {
						unaided++
					}
					if o.kind == relabel && o.outcome == unknown {
						abandoned++
					}
				}

				return s
			})

			finished++
		})
	}

	t.Logf("%d values were returned offline, %d long waits, %d label changes abandoned", unaided, waited, abandoned)

	// The minimums apply to all subtests together, and -run may have selected only some.
	if finished == len(runs) && count > 0 && (unaided < count*10 || waited == 0) {
		t.Error("the runs did too little to prove anything")
	}
}

// TestOfflineWithoutLeader separates all nodes from each other. Each of them, including the leader, must return values
// without any wait until its period is nearly over, although it has never used the sequence. It must stop afterward.
func TestOfflineWithoutLeader(t *testing.T) {
	seed := testskip.Seed(t)
	var c *cluster
	bubble.Test(t, func(*testing.T) {
		c = newCluster(seed, options{adjust: offlineBrief})
		defer c.close()
		if c.assemble() {
			c.runWithoutLeader()
			c.heal()
			c.recover()
			c.finish()
		}
	})

	if s := c.check(); len(s.failures) > 0 {
		s.record(t, seed)
	}
}

func (c *cluster) runWithoutLeader() {
	const period = longOffline * time.Second
	time.Sleep(2 * time.Second) // The nodes fill their caches.
	leader := c.leader()
	links, _ := between(c.members, c.members)
	c.net.setCut(true, links...)
	cut := time.Now()
	rng := c.random()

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

	wantStopped := func(m *member, limit time.Duration) {
		time.Sleep(limit*10/9 - time.Since(cut)) // A clock may be 10% slow.
		if allocate(m) {
			c.fail("%s still returns values after %v without a leader", m.name, time.Since(cut))
		}
	}

	for _, m := range c.members {
		if m != leader {
			wantStopped(m, period)
		}
	}

	// The leader renews its own offline lease for as long as its leader lease lasts, and its successor allows for that.
	wantStopped(leader, period+lease.UsableFor(c.timing.Lease))
}
