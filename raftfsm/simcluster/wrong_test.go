package simcluster

import (
	"context"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/testskip"
	seqhistory "seqd/engine/sequence/history"
	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/internal/sabotage"
	"seqd/raftfsm/peer"
)

// TestWrongReplica makes one replica skip or change a reservation for good, as an unknown fault would. Under all other
// faults, it must never serve afterward, no value may repeat, and the other nodes must recover.
func TestWrongReplica(t *testing.T) {
	kinds := []sabotage.Kind{sabotage.Skip, sabotage.Change}
	for i, kind := range testskip.Cases(t, kinds[:1], kinds) {
		t.Run(string(kind), func(t *testing.T) {
			runVariant(t, uint64(1+1000*i), 3, func(seed uint64) *runResult {
				return simulateWrongReplica(t, seed, kind)
			})
		})
	}
}

// withWrongReplica leaves out what a wrong replica is known to defeat. A node that has lost its volume cannot rejoin
// without a leader, and a wrong snapshot can spread while the healthy voter is silent. The tests of package node
// cover snapshots.
func withWrongReplica(c *cluster) {
	c.nextvalOnly = true
	c.rows = 0
	c.trailingLogs = 1 << 20
	c.workload = []*seq{{name: "plain", params: plain(1)}, {name: "cached", params: plain(10)}}
	c.prelogMax = min(c.prelogMax, 50)
}

func simulateWrongReplica(t *testing.T, seed uint64, kind sabotage.Kind) *runResult {
	faults := slices.DeleteFunc(allFaults(), func(f fault) bool { return f.name == "lose volume" })
	var c *cluster
	bubble.Test(t, func(*testing.T) {
		c = newCluster(seed, options{adjust: withWrongReplica})
		c.wrong = c.members[1+c.random().IntN(c.size-1)]
		c.run(options{script: func(n *nemesis) {
			n.corrupt(kind)
			c.injectFaults(c.faultDuration(faultLimit(t)), faults)
		}}, 0)
	})

	for _, q := range c.seqs {
		list := slices.DeleteFunc(slices.Clone(c.history.list), func(o *operation) bool { return o.seq != q })
		(&audit{fail: c.fail}).report("", seqhistory.CheckUnique(q.guarantees(), callsOf(list, false)))
	}

	return &runResult{cluster: c, values: len(values(c.history.list))}
}

// corrupt makes c.wrong mistreat a reservation of another leader. In half of the runs, it then hands the leadership to
// that node, which has had no time to find out.
func (n *nemesis) corrupt(kind sabotage.Kind) {
	m := n.c.wrong
	m.saboteur.Arm(kind, func(l *raft.Log) bool {
		r := m.running().raft.Load()
		return r.State() != raft.Leader || r.CurrentTerm() != l.Term
	})

	if !n.c.until(n.over, m.saboteur.Struck) {
		n.c.fail("%s has received no reservation", m.name)
	}

	n.note("%s an entry on %s", kind, m.name)
	if s := n.c.serving(); s != nil && n.rng.IntN(2) == 0 {
		n.note("transfer to %s: %v", m.name, s.node.Admin().Transfer(n.over, m.name))
	}
}

// healthy returns the members that must serve.
func (c *cluster) healthy() []*member { return c.except(c.wrong) }

// finishWrong checks that the wrong replica, and no other, knows that it differs.
func (c *cluster) finishWrong(ctx context.Context) {
	contained := func() bool {
		_, s := c.wrong.open()
		return s != nil && s.node.Health().Reason == peer.ReasonDiffers &&
			!slices.ContainsFunc(c.healthy(), func(m *member) bool { return !m.ready() })
	}
	if !c.until(ctx, contained) {
		c.fail("%s is not the only node that differs after %v", c.wrong.name, recoveryTimeout)
	}
}
