package chaos

import (
	"errors"
	"fmt"
	"time"

	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/seqdserver"
	"seqd/raftfsm/peer"
)

// This file makes a node lose its volume and rejoin with the same ID and address. It follows the rejoin by polling, so
// the second fault can come later than intended. The round's timeline has the step that was seen.

// joinStep is a point in a rejoin.
type joinStep int

const (
	stepStarted   joinStep = iota
	stepRequested          // The node's cluster port is open, and the node sends its request.
	stepRemoved            // The leader has removed the old member.
	stepAdded              // The leader has added the node as a non-voter.
	stepCopying            // The node has applied its first entries, or a snapshot.
	stepHalfway            // The node has applied half of the remaining entries.
	stepCaughtUp           // The node has all entries from before its start.
	stepPromoted           // The leader has made the node a voter.
	stepReady              // The node has printed its ready line.
)

func (s joinStep) String() string {
	return [...]string{
		"started", "requested", "removed", "added", "copying", "halfway", "caught-up", "promoted", "ready",
	}[s]
}

// rejoin is the state of a rejoin. In its roles, the follower is the joining node.
type rejoin struct {
	faults.Roles
	await func() error // Waits until the node is ready.
	first uint64       // The first commit index that the node has reported.
	goal  uint64       // The leader's commit index before the node started.
}

// secondFaults can hit any step. Two nodes always keep their data.
var secondFaults = []fault{
	{name: "pause-leader", does: faults.Pause(leader)},
	{name: "kill-leader", does: faults.Kill(leader)},
	{name: "partition-leader", network: true, does: holdingJoiner(faults.Isolate(leader))},
	{name: "restart-joiner", build: joinAgainAfter(faults.Kill(follower).Inject)},
	{name: "partition-joiner", network: true, does: holdingJoiner(faults.Isolate(follower))},
	{name: "wipe-joiner", build: joinAgainAfter(wipe(follower))},
	{name: "kill-follower", does: faults.Kill(third)},
}

// nextLosses are tolerable only when the joining node is ready.
var nextLosses = []fault{
	{name: "wipe-leader", does: loseVolume(leader, third)},
	{name: "wipe-follower", does: loseVolume(third, leader)},
}

// volumeFaults returns every combination of a victim, a step and a second fault.
func volumeFaults() (list []fault) {
	alone := &seqdserver.ClusterOptions{Nodes: nodes, FounderOnly: true}
	for _, f := range []fault{
		{family: "wipe-founder-by-log", hitsLeader: true, cluster: alone, prepare: (*round).grow},
		{family: "wipe-founder-by-snapshot", hitsLeader: true, cluster: alone, prepare: (*round).compactAndGrow},
		{family: "wipe-leader", hitsLeader: true},
		{family: "wipe-follower"},
	} {
		for at := stepRequested; at <= stepReady; at++ {
			for _, second := range secondFaults {
				list = append(list, f.withSecond(at, second))
			}
		}
		for _, second := range nextLosses {
			list = append(list, f.withSecond(stepReady, second))
		}
	}

	return list
}

// withSecond returns the variant of f that injects a second fault at the given step.
func (f fault) withSecond(at joinStep, second fault) fault {
	f.name = fmt.Sprintf("%s/%v/%s", f.family, at, second.name)
	f.network = second.network
	f.build = func(b *testbed) faults.Fault { return b.disturbedRejoin(f.hitsLeader, at, second.on(b)) }
	return f
}

// disturbedRejoin wipes the leader or the follower, and injects a second fault at the given step of its rejoin.
func (b *testbed) disturbedRejoin(hitsLeader bool, at joinStep, second faults.Fault) faults.Fault {
	injected := false
	inject := func(c *seqdserver.Cluster, n faults.Roles) error {
		victim := n.Follower
		if hitsLeader {
			victim = n.Leader
		}

		err := b.rejoinUntil(victim, at)
		injected = err == nil
		if injected {
			err = second.Inject(c, b.rejoin.Roles)
			time.Sleep(2 * time.Second) // Even the shortest round outlasts an election timeout.
		}

		return err
	}

	heal := func(c *seqdserver.Cluster, _ faults.Roles) error {
		if !injected {
			return nil
		}
		if err := errors.Join(second.Heal(c, b.rejoin.Roles), b.rejoin.await()); err != nil {
			return err
		}

		return retry(func() error { // Values depend on a node's own state only while it leads.
			_, err := b.Command(b.rejoin.Third, "transfer", seqdserver.NodeID(b.rejoin.Follower))
			return err
		})
	}

	return faults.Fault{Inject: inject, Heal: heal}
}

// wipe kills nodes and empties their data directories.
func wipe(t faults.Target) faults.Action {
	return faults.Steps(faults.Kill(t).Inject, faults.On(t, (*seqdserver.Cluster).Wipe))
}

// loseVolume wipes one node. Healing makes it rejoin through another.
func loseVolume(victim, via faults.Target) faults.Fault {
	heal := func(c *seqdserver.Cluster, n faults.Roles) error { return c.Rejoin(victim(n)[0], via(n)[0]) }
	return faults.Fault{Inject: wipe(victim), Heal: heal}
}

// holdingJoiner pauses the joining node while f is injected, which takes longer than a step.
func holdingJoiner(f faults.Fault) faults.Fault {
	pause := faults.Pause(follower)
	f.Inject = faults.Steps(pause.Inject, f.Inject, pause.Heal)
	return f
}

// joinAgainAfter builds a fault that terminates the joining node, and starts it again at once.
func joinAgainAfter(terminate faults.Action) func(*testbed) faults.Fault {
	return func(b *testbed) faults.Fault { return faults.Once(terminate, b.beginJoin) }
}

func (b *testbed) beginJoin(c *seqdserver.Cluster, n faults.Roles) (err error) {
	b.rejoin.await, err = c.BeginJoin(n.Follower, n.Leader, n.Third)
	return err
}

// rejoinUntil wipes a node, starts it again, and returns when it has reached or passed the given step.
func (b *testbed) rejoinUntil(victim int, at joinStep) error {
	if err := wipe(follower)(b.Cluster, faults.Roles{Follower: victim}); err != nil {
		return err
	}

	lead, err := b.Leader()
	if err != nil {
		return err
	}

	goal, err := b.Committed(lead)
	if err != nil {
		return err
	}

	b.rejoin = rejoin{
		Leader:   lead,
		Follower: victim,
		Third:    nodes - lead - victim,
		goal:     uint64(goal),
	}
	b.note("%s rejoins; the leader is %s, at entry %d", seqdserver.NodeID(victim), seqdserver.NodeID(lead), goal)
	if err := b.beginJoin(b.Cluster, b.rejoin.Roles); err != nil {
		return err
	}
	if at == stepReady {
		return b.rejoin.await()
	}

	var seen joinStep
	err = b.Watch([]int{victim, lead}, func(views []seqdserver.OwnView) bool {
		seen = b.rejoin.step(views[0], views[1])
		return seen >= at
	})

	b.note("the rejoin is at step %q", seen)
	return err
}

// step derives the progress from the status of the joining node, and a later status of the leader.
func (j *rejoin) step(joiner, lead seqdserver.OwnView) joinStep {
	if j.first == 0 {
		j.first = joiner.Commit
	}

	var member, voter bool
	for _, x := range lead.Nodes {
		if peer.NameOf(x.ID) == seqdserver.NodeID(j.Follower) {
			member = true
			voter = x.Voter
		}
	}

	switch {
	case len(lead.Nodes) == 0:
		return stepStarted
	case !member:
		return stepRemoved
	case voter && joiner.ClusterID != "":
		return stepPromoted
	case joiner.Commit >= j.goal:
		return stepCaughtUp
	case joiner.Commit >= (j.first+j.goal)/2:
		return stepHalfway
	case joiner.Commit > 0:
		return stepCopying
	case !voter:
		return stepAdded
	case joiner.Node != "":
		return stepRequested
	}

	return stepStarted
}

// writePast makes the founder write the given number of log entries.
func (r *round) writePast(entries int) error {
	_, err := r.query(0, r.database, "CREATE SEQUENCE past",
		fmt.Sprintf("SELECT count(setval('past', i)) FROM generate_series(1, %d) i", entries), "DROP SEQUENCE past")
	return err
}

// grow gives the founder a long history as the only voter, and then adds the other nodes.
func (r *round) grow() error {
	err := r.writePast(6000)
	for node := 1; node < nodes && err == nil; node++ {
		err = r.bed.Rejoin(node, 0)
	}

	if err != nil {
		return err
	}

	return r.bed.AwaitVoters()
}

// compactAndGrow is like grow, but the history begins with a snapshot.
func (r *round) compactAndGrow() error {
	if err := r.writePast(21000); err != nil { // A node keeps 20,480 entries after a snapshot.
		return err
	}
	if _, err := r.bed.Command(0, "snapshot"); err != nil {
		return err
	}

	return r.grow()
}
