package chaos

import (
	"errors"
	"time"

	"seqd/cmd/e2e/harness/faults"
	"seqd/cmd/e2e/harness/seqdserver"
)

// fault is a disturbance of the cluster, with the settings of its round.
type fault struct {
	name string
	// hitsLeader makes the leader the victim of the aimed clients. Otherwise the victim is the follower.
	hitsLeader bool
	// long makes the fault last longer than the 8 s after which an unreachable node loses its locks.
	long          bool
	network, disk bool // The fault needs network namespaces, or a tmpfs.
	// clockLag is set if the fault shifts a clock. It is how far time-ordered values may then lag behind the time.
	clockLag time.Duration
	// isolates selects the nodes that keep running but cannot reach a leader during the fault. It may be nil.
	isolates faults.Target
	// does injects and heals the fault. An error is a finding.
	does faults.Fault
	// build replaces does for a fault that keeps state in the testbed.
	build func(*testbed) faults.Fault
	// family groups the variants of a fault, of which a timed run takes only a few in each pass. It may be empty.
	family string
	// cluster, if set, describes a new cluster that only this round uses.
	cluster *seqdserver.ClusterOptions
	// prepare, if set, runs after the round has created its database, and before the clients start.
	prepare func(*round) error
}

// on returns the actions of the fault for a testbed.
func (f fault) on(b *testbed) faults.Fault {
	if f.build != nil {
		return f.build(b)
	}
	return f.does
}

// Short names for the tables of faults.
var (
	leader         = faults.Leader
	follower       = faults.Follower
	third          = faults.Third
	followers      = faults.Followers
	leaderAndThird = faults.AllBut(follower)
)

// transfer ignores errors, because a leadership transfer may time out on a busy machine.
var transfer = faults.Once(func(c *seqdserver.Cluster, n faults.Roles) error {
	_ = faults.Transfer.Inject(c, n)
	return nil
})

// killAndRestart kills nodes, and restarts them at once.
func killAndRestart(t faults.Target) faults.Fault {
	kill := faults.Kill(t)
	return faults.Once(kill.Inject, kill.Heal)
}

func fullDisk(t faults.Target) faults.Fault {
	return faults.Fault{Inject: faults.On(t, fillDisk), Heal: faults.On(t, freeDisk)}
}

// countTwice splits a cluster of five, in which the leader reaches its follower at the address of the last node too.
// These two would have a quorum if the follower counted twice. The other three elect a leader.
func countTwice(c *seqdserver.Cluster, n faults.Roles) error {
	minority := func(n faults.Roles) []int { return []int{n.Leader, n.Follower} }
	majority := func(n faults.Roles) []int { return []int{n.Third, 3, 4} }
	if err := c.Lab().Redirect(n.Leader, 4, n.Follower); err != nil {
		return err
	}

	time.Sleep(2 * time.Second) // The leader connects again.
	return faults.Partition(minority, majority).Inject(c, n)
}

// redirect makes the leader reach the third node at the follower's address, and the third node reach the leader there.
func redirect(c *seqdserver.Cluster, n faults.Roles) error {
	return errors.Join(c.Lab().Redirect(n.Leader, n.Follower, n.Third), c.Lab().Redirect(n.Third, n.Follower, n.Leader))
}

var allFaults = append(volumeFaults(), []fault{
	{name: "pause-followers", hitsLeader: true, isolates: leader, does: faults.Pause(followers)},
	{name: "pause-follower", does: faults.Pause(follower)},
	{name: "pause-follower-long", long: true, does: faults.Pause(follower)},
	{name: "pause-follower-and-transfer", does: faults.Both(faults.Pause(follower), transfer)},
	{name: "pause-follower-long-and-transfer", long: true, does: faults.Both(faults.Pause(follower), transfer)},
	{name: "pause-leader", hitsLeader: true, does: faults.Pause(leader)},
	{name: "pause-leader-long", hitsLeader: true, long: true, does: faults.Pause(leader)},
	{name: "transfer", hitsLeader: true, does: transfer},
	{name: "kill-leader", does: faults.Kill(leader)},
	{name: "kill-follower", does: faults.Kill(follower)},
	{name: "kill-followers", hitsLeader: true, isolates: leader, does: faults.Kill(followers)},
	{name: "kill-leader-and-follower", isolates: follower, does: faults.Kill(leaderAndThird)},
	{name: "kill-all", does: faults.Kill(faults.All)},
	{name: "stop-leader", hitsLeader: true, does: faults.Stop(leader)},
	{name: "stop-follower", does: faults.Stop(follower)},
	{name: "stop-all", does: faults.Stop(faults.All)},
	{name: "partition-leader", network: true, hitsLeader: true, isolates: leader, does: faults.Isolate(leader)},
	{name: "partition-leader-long", network: true, hitsLeader: true, long: true, isolates: leader,
		does: faults.Isolate(leader)},
	{name: "partition-follower-long", network: true, long: true, isolates: follower, does: faults.Isolate(follower)},
	{name: "partition-follower-long-and-transfer", network: true, long: true, isolates: follower,
		does: faults.Both(faults.Isolate(follower), transfer)},
	{name: "partition-follower-long-and-restart-others", network: true, long: true, isolates: follower,
		does: faults.Both(faults.Isolate(follower), killAndRestart(leaderAndThird))},
	{name: "partition-follower-from-leader", network: true, long: true, isolates: follower,
		does: faults.Partition(follower, leader)},
	{name: "partition-leader-inbound", network: true, hitsLeader: true, isolates: leader,
		does: faults.Cut(followers, leader)},
	{name: "redirect-follower", network: true, isolates: follower, does: faults.Network(redirect)},
	{name: "redirect-and-partition-five", network: true, hitsLeader: true, long: true,
		cluster: &seqdserver.ClusterOptions{Nodes: 5},
		does:    faults.Network(countTwice)},
	{name: "lose-answers-to-follower", network: true, isolates: follower, does: faults.Cut(leader, follower)},
	{name: "lose-answers-to-clients", build: (*testbed).loseAnswers},
	{name: "lose-answers-and-kill-leader",
		build: func(b *testbed) faults.Fault { return faults.Both(b.loseAnswers(), faults.Kill(leader)) }},
	clockFault("clock-ahead-leader", leader, clockJump),
	clockFault("clock-behind-leader", leader, -clockJump),
	clockFault("clock-ahead-new-leader", third, clockJump, transfer),
	clockFault("clock-behind-new-leader", third, -clockJump, transfer),
	clockFault("clock-ahead-follower-and-kill-leader", follower, clockJump, faults.Kill(leader)),
	clockFault("clock-behind-follower-and-kill-leader", follower, -clockJump, faults.Kill(leader)),
	{name: "full-disk-leader", disk: true, hitsLeader: true, does: fullDisk(leader)},
	{name: "full-disk-followers", disk: true, does: fullDisk(followers)},
	{name: "full-disk-all", disk: true, hitsLeader: true, does: fullDisk(faults.All)},
	{name: "full-disk-all-long", disk: true, hitsLeader: true, long: true, does: fullDisk(faults.All)},
}...)

// duration chooses how long the fault lasts, given a random fraction in [0, 1).
func (f fault) duration(fraction float64) time.Duration {
	shortest := 500 * time.Millisecond
	if f.long {
		shortest = 9500 * time.Millisecond
	}
	return (shortest + time.Duration(fraction*float64(3*time.Second))).Round(time.Millisecond)
}
