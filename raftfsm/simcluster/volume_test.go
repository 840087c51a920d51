package simcluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/raftlog"
	"seqd/raftfsm/peer"
)

// This file makes a member lose its volume and rejoin with the same name and address. It follows the rejoin through the
// writes to the disks, so that a second fault can hit an exact step.

// past says whether the founder runs alone at first, and in which form a joining node receives that part of the log.
type past string

const (
	noPast         past = ""
	byLog          past = "log"          // The log is never truncated.
	byOldSnapshot  past = "old-snapshot" // The only snapshot names the founder as the only voter.
	byLateSnapshot past = "snapshot"     // The nodes take snapshots as usual.
)

var pasts = []past{byLog, byOldSnapshot, byLateSnapshot}

func (c *cluster) setPast(p past) {
	const never = 1 << 30
	c.past = p

	switch p {
	case byLog:
		c.upgraded = true
		c.trailingLogs = never
	case byOldSnapshot:
		c.snapshotThreshold = never
	}
}

// anyPast lets the seed choose the founder's past.
func anyPast(c *cluster) { c.setPast(append([]past{noPast}, pasts...)[c.seed%4]) }

// writePast makes the founder write so many entries that a joining node needs several requests to copy them.
func (c *cluster) writePast(ctx context.Context) bool {
	x := c.setupSession()
	q := &seq{name: "past", params: plain(1), sets: true, churn: true}
	err := x.make(ctx, q)
	for i := 0; i < 5*raftlog.ReadBatch && err == nil; i++ {
		x.set(ctx, q)
		if i == 2*raftlog.ReadBatch && c.past == byOldSnapshot {
			err = x.process.server.Load().node.Admin().Snapshot(ctx)
		}
	}

	if err != nil {
		c.fail("the founder could not write its first entries: %v", err)
		return false
	}

	x.drop(ctx, q)
	return true
}

// step is a point in a rejoin.
type step string

const (
	requested step = "requested" // The leader has received the request.
	removed   step = "removed"   // The leader has logged the removal of the old member.
	added     step = "added"     // The leader has logged the new member as a non-voter.
	accepted  step = "accepted"  // The node has stored the cluster's identity.
	copying   step = "copying"   // The node has stored its first entries, or a snapshot.
	halfway   step = "halfway"   // The node has half of the log.
	caughtUp  step = "caught-up" // The node has the entry that added it.
	admitted  step = "admitted"  // The node has removed its joining marker.
	promoted  step = "promoted"  // The leader has logged the node as a voter.
	ready     step = "ready"     // The node passes a readiness probe.
)

var steps = []step{requested, removed, added, accepted, copying, halfway, caughtUp, admitted, promoted, ready}

// replacingMessage is the message in the leader's server log that marks the step "requested".
const replacingMessage = "replacing a member that has lost its data"

// rejoin follows a member's rejoin up to one step.
type rejoin struct {
	m       *member
	aim     step
	reached context.Context // Canceled at the step.
	signal  context.CancelFunc

	mu       sync.Mutex
	addedAt  uint64 // Index of the entry that added the member.
	snapshot bool   // The member has received a snapshot before any entry.
}

func (j *rejoin) reach(s step) {
	if s == j.aim {
		j.signal()
	}
}

// observe is called after each write of any process, with the content of its disk.
func (j *rejoin) observe(l *process, i *image) {
	if j == nil || j.reached.Err() != nil || l.over.Load() {
		return
	}

	j.mu.Lock()
	defer j.mu.Unlock()

	if l.m != j.m {
		servers, index := i.configuration()
		switch k := slices.IndexFunc(servers,
			func(s raft.Server) bool { return peer.NameOf(string(s.ID)) == j.m.name }); {
		case k < 0:
			j.reach(removed)
		case servers[k].Suffrage != raft.Voter:
			j.addedAt = index
			j.reach(added)
		case j.addedAt != 0 && index > j.addedAt:
			j.reach(promoted)
		}

		return
	}

	j.snapshot = j.snapshot || (i.last == 0 && len(i.snapshots) > 0)
	for s, passed := range map[step]bool{
		accepted: i.identity.Joining,
		copying:  i.last > 0 || j.snapshot,
		halfway:  i.last > j.addedAt/2,
		caughtUp: i.last >= j.addedAt,
		admitted: i.last > 0 && !i.identity.Joining,
	} {
		if passed {
			j.reach(s)
		}
	}
}

// complete reports whether all disks have the same list of members, in which every member votes. The cluster can then
// recover from the loss of any one disk, whichever other faults are active.
func (c *cluster) complete() bool {
	ok := true
	indexes := map[uint64]bool{}
	check := func(i *image) {
		servers, index := i.configuration()
		indexes[index] = true
		ok = ok && !i.identity.Joining && len(servers) == len(c.members) &&
			!slices.ContainsFunc(servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	}

	for _, m := range c.members {
		m.mu.Lock()
		if m.process == nil {
			check(m.image)
		} else {
			m.process.disk.set(func(d *disk) { check(d.image) })
		}
		m.mu.Unlock()
	}

	return ok && len(indexes) == 1
}

func (c *cluster) allReady() bool {
	return !slices.ContainsFunc(c.members, func(m *member) bool { return !m.ready() })
}

func (c *cluster) addrs() (addrs []string) {
	for _, m := range c.members {
		addrs = append(addrs, m.addr)
	}
	return addrs
}

// kill crashes the member's process or its machine.
func (n *nemesis) kill(m *member) {
	if l := m.running(); l != nil {
		l.crash(n.rng.IntN(2) == 0)
	}
}

// wipe kills a member, and starts it again with an empty disk.
func (n *nemesis) wipe(m *member) {
	n.note("%s loses its volume", m.name)
	n.swapVolume(m, newImage())
}

// secondFault is a fault during a rejoin.
type secondFault struct {
	name   string
	target func(n *nemesis, joiner *member) *member
	do     func(*nemesis, *member)
}

var secondFaults = []secondFault{
	{"pause-leader", theLeader, (*nemesis).pauseMember},
	{"kill-leader", theLeader, (*nemesis).killMember},
	{"isolate-leader", theLeader, (*nemesis).isolateMember},
	{"restart-joiner", theJoiner, func(n *nemesis, m *member) {
		n.kill(m)
		m.start()
	}},
	{"isolate-joiner", theJoiner, (*nemesis).isolateMember},
	{"wipe-joiner", theJoiner, (*nemesis).wipe},
	{"kill-follower", aFollower, (*nemesis).killMember},
}

// nextLosses are tolerable only when the joining node is ready and no other fault is active.
var nextLosses = []secondFault{
	{"wipe-leader", theLeader, (*nemesis).wipe},
	{"wipe-follower", aFollower, (*nemesis).wipe},
}

func theJoiner(_ *nemesis, joiner *member) *member { return joiner }

// theLeader returns the leader, or any other member if none is serving.
func theLeader(n *nemesis, joiner *member) *member {
	if m := n.c.leader(joiner); m != nil {
		return m
	}
	return n.other(joiner)
}

func aFollower(n *nemesis, joiner *member) *member {
	followers := n.c.except(joiner, n.c.leader(joiner))
	return followers[n.rng.IntN(len(followers))]
}

// outlastFailover waits until any node that can elect itself has had the time to serve.
func (n *nemesis) outlastFailover() {
	_ = sleep(n.over, n.failoverTime())
	n.wait(n.c.timing.Election)
}

func (n *nemesis) pauseMember(m *member) {
	if l := m.running(); l != nil {
		l.freeze(true)
		n.outlastFailover()
		l.thaw()
	}
}

func (n *nemesis) killMember(m *member) {
	n.kill(m)
	n.outlastFailover()
	m.start()
}

func (n *nemesis) isolateMember(m *member) { n.separate([]*member{m}, n.c.members) }

// separate cuts all links between two groups for longer than a failover.
func (n *nemesis) separate(a, b []*member) {
	links := slices.Concat(between(a, b))
	n.c.net.setCut(true, links...)
	n.outlastFailover()
	n.c.net.setCut(false, links...)
}

// disturbRejoin wipes m, and injects f at the given step. It returns nil if the fault injection phase ends before.
func (n *nemesis) disturbRejoin(m *member, at step, f secondFault) *rejoin {
	j := &rejoin{m: m, aim: at}
	j.reached, j.signal = context.WithCancel(n.over)
	defer j.signal()

	n.wipe(m)
	n.c.rejoin.Store(j)

	for sleep(j.reached, time.Millisecond) == nil {
		if m.ready() {
			j.reach(ready)
		}
	}

	if n.over.Err() != nil {
		return nil
	}
	if at != ready && n.rng.IntN(2) == 0 {
		n.wait(2 * n.c.net.delay) // Some of the step's messages arrive.
	}

	target := f.target(n, m)
	n.note("%s (%s) at step %q of %s", f.name, target.name, at, m.name)
	f.do(n, target)
	n.note("%s is over", f.name)

	return j
}

// loseVolume wipes a member, which is the founder more often than not, and disturbs a random step of its rejoin.
func (n *nemesis) loseVolume() {
	if !n.c.exclusiveFault.CompareAndSwap(false, true) {
		return
	}
	defer n.c.exclusiveFault.Store(false)

	m := n.c.members[0]
	if n.rng.IntN(2) == 0 {
		m = n.victim()
	}
	if n.c.until(n.over, n.c.complete) {
		n.disturbRejoin(m, steps[n.rng.IntN(len(steps))], secondFaults[n.rng.IntN(len(secondFaults))])
	}
}

// swapVolume kills a member, and starts it again with the given disk. It returns the previous disk.
func (n *nemesis) swapVolume(m *member, volume *image) (previous *image) {
	m.mu.Lock()
	m.removed = true
	m.mu.Unlock()

	n.kill(m)

	m.mu.Lock()
	previous = m.image
	m.removed, m.image, m.join = false, volume, n.c.addrs()
	m.mu.Unlock()

	m.start()
	return previous
}
