package simcluster

import (
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine/sequence/timeorder"
)

// simLayout is the layout of the time-ordered sequences. Virtual time begins in the year 2000.
var simLayout = timeorder.Layout{Epoch: time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli(), Shift: 22}

// wall returns the machine's wall clock.
func (m *member) wall() time.Time { return time.Now().Add(time.Duration(m.skew.Load())) }

// setClock sets a wall clock wrong by up to ten hours for a while. Any clock can be behind, but only a fixed
// minority of the clocks can be ahead, because seqd cannot detect that a quorum is wrong.
func (n *nemesis) setClock() {
	m := n.victim()
	skew := -time.Duration(n.rng.Int64N(int64(10 * time.Hour)))
	if m.index < len(n.c.members)/2 && n.rng.IntN(3) > 0 {
		skew = -skew
	}

	n.note("the clock of %s is wrong by %v", m.name, skew)
	m.skew.Store(int64(skew))
	n.wait(3 * n.failoverTime())
	m.skew.CompareAndSwap(int64(skew), 0)
	n.note("the clock of %s is set again", m.name)
}

// crashLoop kills each leader shortly after it has begun to serve, until the fault injection phase ends.
func (n *nemesis) crashLoop() {
	for n.c.until(n.over, func() bool { return n.c.leader() != nil }) && sleep(n.over, 60*time.Millisecond) == nil {
		if m := n.c.leader(); m != nil {
			if l := m.running(); l != nil {
				n.note("crash %s", m.name)
				l.crash(false)
				m.start()
			}
		}
	}
}

// timed replaces the workload with time-ordered sequences.
func timed(c *cluster) {
	wide := plain(1)
	wide.Increment = 50
	c.rows = 0
	c.think = 100 * time.Millisecond
	c.workload = []*seq{{name: "events", params: plain(1), timed: true}, {name: "wide", params: wide, timed: true}}
}

// hasty is like timed, with a failover that takes much less than the reserved second.
func hasty(c *cluster) {
	timed(c)
	c.size = 3
	c.delays = 0
	c.think = 30 * time.Millisecond
	c.timing.Election = 60 * time.Millisecond
	c.timing.Lease = 100 * time.Millisecond
	c.timing.Renew = 30 * time.Millisecond
}

// timeTrial is a run with time-ordered sequences.
type timeTrial struct {
	options
	// maxAhead is the amount by which a value can encode a later time than that of its reply.
	maxAhead time.Duration
	// exact is set if all clocks are correct. A value then never encodes an earlier time than that of its request.
	exact bool
}

var (
	wrongClocks = timeTrial{
		maxAhead: 5 * time.Second,
		adjust:   timed, faults: append(allFaults(), fault{"clock", 30, (*nemesis).setClock}),
	}
	crashLoops = timeTrial{
		maxAhead: 1100 * time.Millisecond,
		exact:    true,
		adjust:   hasty, faults: []fault{{"crash loop", 1, (*nemesis).crashLoop}},
	}
)

// run runs the trial with the usual checks, and also checks the time that each value encodes.
func (x timeTrial) run(t *testing.T, seed uint64) *runResult {
	s := simulate(t, seed, x.options)
	for _, o := range values(s.history.list) {
		if !o.seq.timed || o.private {
			continue
		}

		at := time.UnixMilli(simLayout.Time(o.value)).Sub(s.begun)
		if at > o.ended+x.maxAhead {
			s.fail("a value is %v ahead of the clock: %v", at-o.ended, o)
		}
		if x.exact && at < o.began.Truncate(time.Millisecond) {
			s.fail("a value is %v behind the clock: %v", o.began-at, o)
		}
	}

	return s
}

// TestTimeOrder checks time-ordered sequences under all faults and wrong clocks. Mutants name these subtests, as they
// do those of TestFocused.
func TestTimeOrder(t *testing.T) {
	quick := []string{"wrong-clocks"}
	for name, x := range testskip.NamedCases(t, quick, map[string]timeTrial{
		"wrong-clocks": wrongClocks,
		"crash-loop":   crashLoops,
	}) {
		t.Run(name, func(t *testing.T) {
			runVariant(t, 1, 1, func(seed uint64) *runResult { return x.run(t, seed) })
		})
	}
}
