package simcluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/raftfsm/peer"
)

// TestRejoin makes the founder lose its volume, and injects each second fault at each step of its rejoin. Any three
// consecutive seeds run a combination with all kinds of past. The quick tier has one fault at every
// second step, and the losses that follow a rejoin.
func TestRejoin(t *testing.T) {
	for i, at := range steps {
		faults := secondFaults
		if at == ready {
			faults = slices.Concat(faults, nextLosses)
		}

		for k, f := range faults {
			t.Run(fmt.Sprint(at, "/", f.name), func(t *testing.T) {
				quick := (i%2 == 0 && k == i/2) || k >= len(secondFaults)
				if !quick {
					testskip.Slow(t, testskip.MoreCases)
				}
				runVariant(t, uint64(10*i+k), 1, func(seed uint64) *runResult {
					return simulate(t, seed, options{
						adjust: rejoining,
						script: func(n *nemesis) { n.replaceFounder(at, f) },
					})
				})
			})
		}
	}
}

// rejoining configures a short run with few requests, in which the founder has a past.
func rejoining(c *cluster) {
	c.size = 3
	c.rows = 0
	c.delays = 0
	c.prelogMax = 1000
	c.think = 200 * time.Millisecond
	c.timing.Election = 200 * time.Millisecond
	c.timing.Commit = 25 * time.Millisecond
	c.timing.Lease = 400 * time.Millisecond
	c.timing.Renew = 100 * time.Millisecond
	c.workload = c.workload[:2]
	c.setPast(pasts[c.seed%uint64(len(pasts))])
}

// replaceFounder runs one combination of TestRejoin, and checks that the rejoin took the intended path.
func (n *nemesis) replaceFounder(at step, f secondFault) {
	c := n.c
	founder := n.c.members[0]
	n.allocateOn(founder)
	if n.rng.IntN(2) == 0 {
		n.makeLeader(n.other(founder))
	}

	c.until(n.over, c.complete)
	for _, m := range c.members {
		// A node takes no snapshot until it has applied the latest change of the members.
		_, s := m.open()
		if c.past == byLateSnapshot && !c.until(n.over, func() bool { return s.node.Admin().Snapshot(n.over) == nil }) {
			c.fail("%s takes no snapshot", m.name)
		}
	}

	j := n.disturbRejoin(founder, at, f)
	if j == nil {
		c.fail("the rejoin did not reach the step %q", at)
		return
	}

	j.mu.Lock()
	if slices.Index(steps, at) >= slices.Index(steps, copying) && j.snapshot != (c.past != byLog) {
		c.fail("the founder did not rejoin by %s", c.past)
	}
	j.mu.Unlock()

	c.recover()
	n.makeLeader(founder) // Values depend on a node's own state only while it leads.
	n.allocateOn(founder)
}

// allocateOn allocates some values, which a node with an old state would return again.
func (n *nemesis) allocateOn(m *member) {
	for range 20 {
		n.c.allocateOnce(n.over, m, n.c.workload[0], n.rng)
	}
}

func (n *nemesis) makeLeader(m *member) {
	if !n.c.until(n.over, func() bool {
		s := n.c.serving()
		return s != nil && s.node.Admin().Transfer(n.over, m.name) == nil && n.c.leader() == m
	}) {
		n.c.fail("%s does not become the leader", m.name)
	}
}

// TestRejoinAfterRedirect lets a node start with an empty disk while one address leads to the wrong member. The node
// knows no members yet, so it cannot notice that. It must reach the right member once the address is corrected.
func TestRejoinAfterRedirect(t *testing.T) {
	for name, index := range map[string]int{"leader": 1, "next-leader": 0} {
		script := func(n *nemesis) {
			c := n.c
			hidden := c.members[index]
			reached := c.members[1-index]
			joiner := c.members[2]
			n.makeLeader(c.members[1])
			n.allocateOn(joiner)
			c.net.redirect(reached.addr, link{joiner.addr, hidden.addr})
			n.wipe(joiner)
			n.outlastFailover()
			c.net.redirect("", link{joiner.addr, hidden.addr})
			n.makeLeader(hidden)
			n.outlastFailover()

			if !c.until(n.over, func() bool {
				s, err := joiner.running().port.Admin(hidden.addr).StatusBrief(n.over)
				return err == nil && peer.NameOf(s.Node) == hidden.name
			}) {
				c.fail("%s still reaches %s at the address of %s", joiner.name, reached.name, hidden.name)
			}
		}

		t.Run(name, func(t *testing.T) {
			runVariant(t, 1, 1, func(seed uint64) *runResult {
				return simulate(t, seed, options{adjust: rejoining, script: script})
			})
		})
	}
}

// TestJoinAfterRedirect makes the leader reach a follower at the address of a node that is not a member yet. The leader
// must accept that node once the address is corrected.
func TestJoinAfterRedirect(t *testing.T) {
	script := func(n *nemesis) {
		c := n.c
		joiner := n.c.members[2]
		wrong := link{c.members[0].addr, joiner.addr}
		n.allocateOn(joiner)
		joiner.running().crash(false)
		c.until(n.over, func() bool { return c.remove(n.over, joiner) })
		c.net.redirect(c.members[1].addr, wrong)
		n.wipe(joiner)
		n.outlastFailover()
		c.net.redirect("", wrong)
	}

	runSeeds(t, 1, 1, func(seed uint64) *runResult {
		return simulate(t, seed, options{adjust: rejoining, script: script})
	})
}

// TestMembersAreRedirectedToEmptyNode makes the two remaining members reach an empty node at each other's address. They
// do not know that node, so they cannot see that it is the wrong one. The cluster must recover once the addresses are
// corrected, although the node can join only afterward.
func TestMembersAreRedirectedToEmptyNode(t *testing.T) {
	script := func(n *nemesis) {
		c := n.c
		a, b, joiner := c.members[0].addr, c.members[1].addr, c.members[2]
		c.net.redirect(joiner.addr, link{a, b}, link{b, a}, link{joiner.addr, a}, link{joiner.addr, b})
		n.wipe(joiner)
		c.net.reset(a, b)
		c.net.reset(b, a)
		n.outlastFailover()
		c.net.redirect("", link{a, b}, link{b, a}, link{joiner.addr, a}, link{joiner.addr, b})
	}

	runSeeds(t, 2, 2, func(seed uint64) *runResult {
		return simulate(t, seed, options{adjust: rejoining, script: script})
	})
}

// TestReplacedVolumeReturns gives a member its old volume back, after its successor has acknowledged values that the
// third member lacks. Those two must not form a quorum, and the old volume must learn that it was removed.
func TestReplacedVolumeReturns(t *testing.T) {
	script := func(n *nemesis) {
		c := n.c
		m := c.members[c.seed%3]
		leader := c.members[(c.seed+1)%3]
		third := c.members[(c.seed+2)%3]
		settled := func() bool { return c.complete() && c.allReady() }
		n.makeLeader(leader)
		c.until(n.over, settled)
		old := n.swapVolume(m, newImage())
		c.until(n.over, settled)
		n.makeLeader(leader)
		n.kill(third)
		n.allocateOn(leader)
		n.kill(leader)
		m.retiring.Store(true)
		current := n.swapVolume(m, old)
		third.start()

		for range 3 {
			n.outlastFailover()
			if c.serving() != nil || m.ready() {
				c.fail("the cluster serves with the old volume of %s", m.name)
			}
		}

		leader.start()
		if !c.until(n.over, func() bool { return m.running() == nil }) {
			c.fail("%s keeps running with its old volume", m.name)
		}

		n.swapVolume(m, current)
		m.retiring.Store(false)
		c.recover()
		n.makeLeader(m)
		n.allocateOn(m)
	}

	runSeeds(t, 1, 3, func(seed uint64) *runResult {
		return simulate(t, seed, options{adjust: rejoining, script: script})
	})
}
