package chaos

import (
	"errors"
	"fmt"
	"time"

	"seqd/cmd/e2e/harness/seqdserver"
)

// roles names the nodes as they are at the start of a round.
type roles struct{ leader, follower, third int }

// fault is a disturbance of the cluster.
type fault struct {
	name string
	// hitsLeader makes the leader the victim of the aimed clients. Otherwise the victim is roles.follower.
	hitsLeader bool
	// long makes the fault last longer than the 8 s after which an unreachable node loses its locks.
	long          bool
	network, disk bool // The fault needs network namespaces, or a tmpfs.
	// clockLag is set if the fault shifts a clock. It is how far time-ordered values may then lag behind the time.
	clockLag time.Duration
	// isolates selects the nodes that keep running but cannot reach a leader during the fault. It may be nil.
	isolates     target
	inject, heal action
	// family groups the variants of a fault, of which a timed run takes only a few in each pass. It may be empty.
	family string
	// cluster, if set, describes a new cluster that only this round uses.
	cluster *seqdserver.ClusterOptions
	// prepare, if set, runs after the round has created its database, and before the clients start.
	prepare func(*round) error
}

// action changes the cluster. An error is a finding.
type action func(b *testbed, n roles) error

// target selects the nodes of an action.
type target func(roles) []int

func leader(n roles) []int         { return []int{n.leader} }
func follower(n roles) []int       { return []int{n.follower} }
func third(n roles) []int          { return []int{n.third} }
func followers(n roles) []int      { return []int{n.follower, n.third} }
func leaderAndThird(n roles) []int { return []int{n.leader, n.third} }
func everyNode(n roles) []int      { return []int{n.leader, n.follower, n.third} }

// on returns an action that calls f for the selected nodes concurrently.
func on(nodes target, f func(*testbed, int) error) action {
	return func(b *testbed, n roles) (err error) {
		selected := nodes(n)
		results := make(chan error)
		for _, node := range selected {
			go func() { results <- f(b, node) }()
		}

		for range selected {
			err = errors.Join(err, <-results)
		}

		return err
	}
}

func both(first, second action) action {
	return func(b *testbed, n roles) error { return errors.Join(first(b, n), second(b, n)) }
}

// ifRunning wraps a way to end a node, so that it does not hide that the node has already exited.
func ifRunning(end func(*testbed, int) error) func(*testbed, int) error {
	return func(b *testbed, node int) error {
		if b.exited(node) {
			return fmt.Errorf("%s exited by itself", seqdserver.NodeID(node))
		}
		return end(b, node)
	}
}

func kill(t target) action    { return on(t, ifRunning((*testbed).Kill9)) }
func stop(t target) action    { return on(t, ifRunning((*testbed).Stop)) }
func restart(t target) action { return on(t, (*testbed).Restart) }
func pause(t target) action   { return on(t, (*testbed).Pause) }
func resume(t target) action  { return on(t, (*testbed).Resume) }

func nothing(*testbed, roles) error { return nil }

// transfer ignores errors, because a leadership transfer may time out on a busy machine.
func transfer(b *testbed, n roles) error {
	_, _ = b.Command(n.leader, "transfer", seqdserver.NodeID(n.third))
	return nil
}

// cut drops the packets from each node of one target to the nodes of another.
func cut(from, to target) action {
	return func(b *testbed, n roles) (err error) {
		for _, i := range from(n) {
			for _, j := range to(n) {
				err = errors.Join(err, b.lab.Cut(i, j))
			}
		}
		return err
	}
}

func separate(a, b target) action { return both(cut(a, b), cut(b, a)) }

func reconnect(b *testbed, _ roles) error { return b.lab.Heal() }

func diskFault(name string, t target, hitsLeader bool) fault {
	return fault{name: name, disk: true, hitsLeader: hitsLeader, inject: on(t, (*testbed).fillDisk), heal: on(t, (*testbed).freeDisk)}
}

// countTwice splits a cluster of five, in which the leader reaches its follower at the address of the last node too.
// These two would have a quorum if the follower counted twice. The other three elect a leader.
func countTwice(b *testbed, n roles) error {
	minority := func(n roles) []int { return []int{n.leader, n.follower} }
	majority := func(n roles) []int { return []int{n.third, 3, 4} }
	if err := b.lab.Redirect(n.leader, 4, n.follower); err != nil {
		return err
	}

	time.Sleep(2 * time.Second) // The leader connects again.
	return separate(minority, majority)(b, n)
}

// redirect makes the leader reach the third node at the follower's address, and the third node reach the leader there.
func redirect(b *testbed, n roles) error {
	return errors.Join(b.lab.Redirect(n.leader, n.follower, n.third), b.lab.Redirect(n.third, n.follower, n.leader))
}

var faults = append(volumeFaults(), []fault{
	{name: "pause-followers", hitsLeader: true, isolates: leader, inject: pause(followers), heal: resume(followers)},
	{name: "pause-follower", inject: pause(follower), heal: resume(follower)},
	{name: "pause-follower-long", long: true, inject: pause(follower), heal: resume(follower)},
	{name: "pause-follower-and-transfer", inject: both(pause(follower), transfer), heal: resume(follower)},
	{name: "pause-follower-long-and-transfer", long: true, inject: both(pause(follower), transfer), heal: resume(follower)},
	{name: "pause-leader", hitsLeader: true, inject: pause(leader), heal: resume(leader)},
	{name: "pause-leader-long", hitsLeader: true, long: true, inject: pause(leader), heal: resume(leader)},
	{name: "transfer", hitsLeader: true, inject: transfer, heal: nothing},
	{name: "kill-leader", inject: kill(leader), heal: restart(leader)},
	{name: "kill-follower", inject: kill(follower), heal: restart(follower)},
	{name: "kill-followers", hitsLeader: true, isolates: leader, inject: kill(followers), heal: restart(followers)},
	{name: "kill-leader-and-follower", isolates: follower, inject: kill(leaderAndThird), heal: restart(leaderAndThird)},
	{name: "kill-all", inject: kill(everyNode), heal: restart(everyNode)},
	{name: "stop-leader", hitsLeader: true, inject: stop(leader), heal: restart(leader)},
	{name: "stop-follower", inject: stop(follower), heal: restart(follower)},
	{name: "stop-all", inject: stop(everyNode), heal: restart(everyNode)},
	{name: "partition-leader", network: true, hitsLeader: true, isolates: leader, inject: separate(leader, followers), heal: reconnect},
	{name: "partition-leader-long", network: true, hitsLeader: true, long: true, isolates: leader,
		inject: separate(leader, followers), heal: reconnect},
	{name: "partition-follower-long", network: true, long: true, isolates: follower, inject: separate(follower, everyNode), heal: reconnect},
	{name: "partition-follower-long-and-transfer", network: true, long: true, isolates: follower,
		inject: both(separate(follower, everyNode), transfer), heal: reconnect},
	{name: "partition-follower-long-and-restart-others", network: true, long: true, isolates: follower,
		inject: both(separate(follower, everyNode), both(kill(leaderAndThird), restart(leaderAndThird))), heal: reconnect},
	{name: "partition-follower-from-leader", network: true, long: true, isolates: follower, inject: separate(follower, leader), heal: reconnect},
	{name: "partition-leader-inbound", network: true, hitsLeader: true, isolates: leader, inject: cut(followers, leader), heal: reconnect},
	{name: "redirect-follower", network: true, isolates: follower, inject: redirect, heal: reconnect},
	{name: "redirect-and-partition-five", network: true, hitsLeader: true, long: true, cluster: &seqdserver.ClusterOptions{Nodes: 5},
		inject: countTwice, heal: reconnect},
	{name: "lose-answers-to-follower", network: true, isolates: follower, inject: cut(leader, follower), heal: reconnect},
	{name: "lose-answers-to-clients", inject: loseAnswers, heal: deliverAnswers},
	{name: "lose-answers-and-kill-leader", inject: both(loseAnswers, kill(leader)), heal: both(restart(leader), deliverAnswers)},
	clockFault("clock-ahead-leader", leader, clockJump, nothing, nothing),
	clockFault("clock-behind-leader", leader, -clockJump, nothing, nothing),
	clockFault("clock-ahead-new-leader", third, clockJump, transfer, nothing),
	clockFault("clock-behind-new-leader", third, -clockJump, transfer, nothing),
	clockFault("clock-ahead-follower-and-kill-leader", follower, clockJump, kill(leader), restart(leader)),
	clockFault("clock-behind-follower-and-kill-leader", follower, -clockJump, kill(leader), restart(leader)),
	diskFault("full-disk-leader", leader, true),
	diskFault("full-disk-followers", followers, false),
	diskFault("full-disk-all", everyNode, true),
	{name: "full-disk-all-long", disk: true, hitsLeader: true, long: true,
		inject: on(everyNode, (*testbed).fillDisk), heal: on(everyNode, (*testbed).freeDisk)},
}...)

// duration chooses how long the fault lasts, given a random fraction in [0, 1).
func (f fault) duration(fraction float64) time.Duration {
	shortest := 500 * time.Millisecond
	if f.long {
		shortest = 9500 * time.Millisecond
	}
	return (shortest + time.Duration(fraction*float64(3*time.Second))).Round(time.Millisecond)
}
