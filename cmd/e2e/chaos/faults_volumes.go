package chaos

import (
	"errors"
	"fmt"
	"time"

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
	return [...]string{"started", "requested", "removed", "added", "copying", "halfway", "caught-up", "promoted", "ready"}[s]
}

// rejoin is the state of a rejoin. In its roles, the follower is the joining node.
type rejoin struct {
	roles
	await func() error // Waits until the node is ready.
	first uint64       // The first commit index that the node has reported.
	goal  uint64       // The leader's commit index before the node started.
}

// secondFaults can hit any step. Two nodes always keep their data.
var secondFaults = []fault{
	{name: "pause-leader", inject: pause(leader), heal: resume(leader)},
	{name: "kill-leader", inject: kill(leader), heal: restart(leader)},
	{name: "partition-leader", network: true, inject: holdingJoiner(separate(leader, followers)), heal: reconnect},
	{name: "restart-joiner", inject: both(kill(follower), beginJoin), heal: nothing},
	{name: "partition-joiner", network: true, inject: holdingJoiner(separate(follower, leaderAndThird)), heal: reconnect},
	{name: "wipe-joiner", inject: both(wipe(follower), beginJoin), heal: nothing},
	{name: "kill-follower", inject: kill(third), heal: restart(third)},
}

// nextLosses are tolerable only when the joining node is ready.
var nextLosses = []fault{
	{name: "wipe-leader", inject: wipe(leader), heal: func(b *testbed, n roles) error { return b.Rejoin(n.leader, n.third) }},
	{name: "wipe-follower", inject: wipe(third), heal: func(b *testbed, n roles) error { return b.Rejoin(n.third, n.leader) }},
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
	f.name, f.network = fmt.Sprintf("%s/%v/%s", f.family, at, second.name), second.network
	injected := false
	f.inject = func(b *testbed, n roles) error {
		victim := n.follower
		if f.hitsLeader {
			victim = n.leader
		}

		err := b.rejoinUntil(victim, at)
		injected = err == nil
		if injected {
			err = second.inject(b, b.rejoin.roles)
			time.Sleep(2 * time.Second) // Even the shortest round outlasts an election timeout.
		}

		return err
	}

	f.heal = func(b *testbed, _ roles) error {
		if !injected {
			return nil
		}
		if err := errors.Join(second.heal(b, b.rejoin.roles), b.rejoin.await()); err != nil {
			return err
		}

		return retry(func() error { // Values depend on a node's own state only while it leads.
			_, err := b.Command(b.rejoin.third, "transfer", seqdserver.NodeID(b.rejoin.follower))
			return err
		})
	}

	return f
}

func wipe(t target) action { return both(kill(t), on(t, (*testbed).Wipe)) }

// holdingJoiner pauses the joining node during an action that takes longer than a step.
func holdingJoiner(a action) action { return both(pause(follower), both(a, resume(follower))) }

func beginJoin(b *testbed, n roles) (err error) {
	b.rejoin.await, err = b.BeginJoin(n.follower, n.leader, n.third)
	return err
}

// rejoinUntil wipes a node, starts it again, and returns when it has reached or passed the given step.
func (b *testbed) rejoinUntil(victim int, at joinStep) error {
	if err := wipe(follower)(b, roles{follower: victim}); err != nil {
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

	b.rejoin = rejoin{roles: roles{leader: lead, follower: victim, third: nodes - lead - victim}, goal: uint64(goal)}
	b.note("%s rejoins; the leader is %s, at entry %d", seqdserver.NodeID(victim), seqdserver.NodeID(lead), goal)
	if err := beginJoin(b, b.rejoin.roles); err != nil {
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
		if peer.NameOf(x.ID) == seqdserver.NodeID(j.follower) {
			member, voter = true, x.Voter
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
