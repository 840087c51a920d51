package simcluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
)

// comparing replaces the workload with sequences from which sessions take blocks, and which they peek at and raise.
func comparing(c *cluster) {
	falling := plain(1)
	falling.Increment = -3
	falling.Start = -1
	falling.Min = -1 << 62
	falling.Max = -1

	c.rows = 0
	c.workload = []*seq{
		{name: "plain", params: plain(1), compares: true},
		{name: "falling", params: falling, compares: true},
		{name: "cached", params: plain(10), compares: true},
		{name: "events", params: plain(1), compares: true, timed: true},
	}
}

// TestComparisons runs swaps, comparisons and turns under all faults.
func TestComparisons(t *testing.T) {
	runSeeds(t, 1, 5, func(seed uint64) *runResult {
		s := simulate(t, seed, options{adjust: comparing})
		s.values = 0 // Only the setvals show that a run has done enough.
		for _, o := range s.history.list {
			if o.outcome == done && (o.swapped || o.kind == compare) {
				s.values++
			}
		}
		return s
	})
}

// A strike is a fault that begins at once, and returns when it has ended. The session runs on the member "client".
type strike func(n *nemesis, leader *process, client *member)

var strikes = map[string]strike{
	"failover": func(n *nemesis, leader *process, _ *member) {
		links := slices.Concat(between([]*member{leader.m}, n.c.members))
		n.c.net.setCut(true, links...)
		n.outlastFailover()
		n.c.net.setCut(false, links...)
	},
	"transfer": func(n *nemesis, leader *process, _ *member) {
		n.note("transfer: %v", leader.server.Load().node.Admin().Transfer(n.over, ""))
	},
	"crash": func(n *nemesis, leader *process, _ *member) {
		leader.crash(n.rng.IntN(2) == 0)
		n.wait(n.failoverTime())
		leader.m.start()
	},
	"lost-reply": func(n *nemesis, leader *process, client *member) {
		back := link{leader.m.addr, client.addr}
		n.c.net.setCut(true, back)
		time.Sleep(n.c.timing.Election / 4)
		n.c.net.reset(back.from, back.to)
		n.c.net.setCut(false, back)
	},
}

// A target is the step of a statement at which a strike begins.
type target struct {
	request request
	during  bool // The request is waiting for a log entry. Otherwise it is about to be sent.
}

var targets = []target{
	{readRequest, false},
	{swapRequest, false},
	{swapRequest, true},
	{commitRequest, false},
	{commitRequest, true},
}

// TestFaultAtEachStepOfSetval aims each strike at each step of a statement, while other sessions use the same sequence.
func TestFaultAtEachStepOfSetval(t *testing.T) {
	adjust := func(c *cluster) {
		brief(c)
		comparing(c)
		c.workload = c.workload[:1]
		c.delays = 0
		c.think = 150 * time.Millisecond
	}

	for name, do := range testskip.NamedCases(t, []string{"crash", "lost-reply"}, strikes) {
		script := func(n *nemesis) {
			for _, at := range targets {
				if !n.c.until(n.over, func() bool { return n.aim(do, at, name == "lost-reply") }) {
					n.c.fail("no statement has reached the step %+v", at)
				}
			}
		}

		t.Run(name, func(t *testing.T) {
			runVariant(t, 1, 3, func(seed uint64) *runResult {
				return simulate(t, seed, options{script: script, adjust: adjust})
			})
		})
	}
}

// aim runs one statement, and reports whether the strike has hit its target. If remote is set, the statement runs on a
// follower. Otherwise it can also run on the leader.
func (n *nemesis) aim(do strike, at target, remote bool) bool {
	m := n.c.leader()
	if m == nil || !n.c.allReady() {
		return false
	}

	leader, client := m.running(), n.other(m)
	if !remote && n.rng.IntN(3) == 0 {
		client = m
	}

	x := statement{read: engine.TurnNext, values: 5 * n.c.prelogMax, limit: engine.MaxSwap}
	x.spare = x.values * n.rng.Uint64N(2)
	if at.request == commitRequest {
		x.limit = 0
		x.peek = n.rng.IntN(2) == 0
	}

	var fault sync.WaitGroup
	var hit, returned atomic.Bool
	x.before = func(r request) func() {
		if r != at.request {
			return func() {}
		}

		leader.proposals.set(at.during)
		fault.Go(func() {
			if at.during {
				time.Sleep(2 * n.c.net.delay) // The request arrives.
				leader.proposals.set(false)
				n.wait(2*n.c.net.delay + leader.disk.latency) // Its entry can be anywhere on its way.
			}
			if !returned.Load() {
				hit.Store(true)
				n.note("strike %s at %+v of a session on %s", m.name, at, client.name)
				do(n, leader, client)
			}
		})

		time.Sleep(time.Nanosecond) // The goroutine goes first.
		return func() { returned.Store(true) }
	}

	if s := n.c.sessionOn(client, client.name+"-aim", n.c.random()); s != nil {
		ctx, cancel := context.WithTimeout(s.process.ctx, recoveryTimeout)
		defer cancel()
		s.run(ctx, n.c.workload[0], x)
	}

	fault.Wait()
	return hit.Load()
}
