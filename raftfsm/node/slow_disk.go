package node

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seqd/raftfsm/node/health"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// Nodes time their syncs, and exchange the results in probes and status requests. Commit latency would not show whose
// disk is slow. A leader with a slow disk gives way if the other voters have a quorum of much faster disks (see
// transfer_unfit.go). Otherwise an election would not help, and would itself take a dozen syncs. The leader then stays,
// and the timeouts that wait for a disk grow with the measured times. The leases never do.

const (
	// fasterBy is the factor by which other disks must be faster before a leader gives way. It keeps similar disks from
	// passing the leadership around.
	fasterBy = 3
	// diskWaitMax is the number of election timeouts after which a write counts as hung, however slow the disks are.
	diskWaitMax = 14
	// syncsPerRequest is more than the six syncs that a vote, or an append with a checkpoint, takes on one node.
	syncsPerRequest = 7
)

// disks holds what this node knows about the disks of the cluster.
type disks struct {
	delay   atomic.Int64 // See Node.DiskDelay.
	wasSlow time.Time    // Last time at which the disk was slow; zero once the server log has reported the end.

	mu      sync.Mutex
	reports map[string]diskReport // By node ID.
}

type diskReport struct {
	peer.SyncTimes
	expires time.Time
}

func (n *Node) syncTimes() peer.SyncTimes { return peer.SyncTimes(n.store.Disk.SyncTimes()) }

// noteDisk records another node's report, and forgets the expired ones.
func (n *Node) noteDisk(id string, t peer.SyncTimes) {
	d, now := &n.disks, time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.reports, func(_ string, r diskReport) bool { return now.After(r.expires) })
	d.reports[id] = diskReport{t, now.Add(health.UnavailableAfter * n.timing.Election)}
}

// diskOf returns another node's report, if there is a recent one.
func (n *Node) diskOf(id string) (t peer.SyncTimes, known bool) {
	n.disks.mu.Lock()
	defer n.disks.mu.Unlock()
	if r := n.disks.reports[id]; time.Now().Before(r.expires) {
		return r.SyncTimes, true
	}
	return t, false
}

// finishedSync and worstSync are two estimates of a sync's duration. The first cannot mistake a hung disk for a slow
// one. The second notices a slow disk during its first sync.
func finishedSync(t peer.SyncTimes) time.Duration { return t.Longest }
func worstSync(t peer.SyncTimes) time.Duration    { return max(t.Longest, t.Blocked) }

// othersSync returns the time within which the given number of other voters complete a sync, and false if fewer are up.
// A follower that reports nothing, as older releases do, counts as fast.
func (n *Node) othersSync(count int, estimate func(peer.SyncTimes) time.Duration) (time.Duration, bool) {
	times := []time.Duration{0}
	for _, x := range n.otherVoters() {
		if t, known := n.diskOf(string(x.ID)); known || !n.trans.Progress(n.Term(), x.ID).Since.IsZero() {
			times = append(times, estimate(t))
		}
	}
	slices.Sort(times)
	if count >= len(times) {
		return 0, false
	}
	return times[count], true
}

// quorumSync returns the time for one sync on this node, followed by one on the rest of a quorum.
func (n *Node) quorumSync(estimate func(peer.SyncTimes) time.Duration) time.Duration {
	others, _ := n.othersSync(n.quorum()-1, estimate)
	return n.limitDiskWait(estimate(n.syncTimes()) + others)
}

func (n *Node) limitDiskWait(d time.Duration) time.Duration {
	return min(d, diskWaitMax*n.timing.Election)
}

// othersAreFaster reports whether the other voters have a quorum whose syncs are much faster than the given time.
func (n *Node) othersAreFaster(than time.Duration) bool {
	others, up := n.othersSync(n.quorum(), worstSync)
	return up && fasterBy*others <= than
}

// awaitsDisk reports whether this node is waiting for a disk that may still respond.
func (n *Node) awaitsDisk() bool {
	blocked := n.store.Disk.BlockedFor()
	return blocked > 0 && blocked < diskWaitMax*n.timing.Election
}

// DiskDelay returns the time that slow disks add to each commit, or 0 if they are not slow.
func (n *Node) DiskDelay() time.Duration { return time.Duration(n.disks.delay.Load()) }

// DiskWait implements peer.Members. The other node's report may precede its first sync, so this node's disk counts too.
func (m members) DiskWait(id string) time.Duration {
	t, known := m.n.diskOf(id)
	if !known {
		return 0
	}
	return syncsPerRequest * m.n.limitDiskWait(max(worstSync(t), finishedSync(m.n.syncTimes())))
}

// compareDisk makes a follower time its disk if the leader's is slow. Entries arrive only at the pace of the leader's
// syncs, and the leader must know sooner whether to give way.
func (n *Node) compareDisk(leader peer.SyncTimes) {
	switch {
	case worstSync(leader) < storage.SlowSync:
	case worstSync(n.syncTimes()) < worstSync(leader)/2: // This disk may have slowed down since its last sync.
		n.store.Disk.Measure(n.timing.Election / 2)
	default: // No entries arrive during the leader's checkpoint, and the last result must not expire meanwhile.
		n.store.Disk.Measure(health.UnavailableAfter * n.timing.Election)
	}
}

// slowLogPause is how long a disk must not have been slow before the server log says so. An idle disk has no syncs to
// time, so a lightly used node would otherwise log both changes again and again.
const slowLogPause = time.Minute

// adaptToDisks updates the timeouts that depend on the disks, and logs a change of this node's disk.
func (n *Node) adaptToDisks(leads bool) {
	delay := n.health.probes.latest().diskDelay
	if leads {
		delay = n.quorumSync(finishedSync)
	}
	if delay < storage.SlowSync {
		delay = 0
	}
	n.disks.delay.Store(int64(delay))

	if n.onlyVoter() && n.guard.Differs(n.identity.Node) {
		n.timeouts.set(never, never) // Its list of members is wrong. It would elect itself, without a request that could be withheld.
	} else if n.startup.isAdmitted() {
		election := n.timing.Election
		for needed := syncsPerRequest * n.quorumSync(worstSync); election < needed; {
			election *= 2 // Each change restarts the timer, so the steps are coarse.
		}
		n.timeouts.set(n.timing.Election, election)
	}

	switch slow := n.syncTimes().Slow; {
	case slow > 0:
		if n.disks.wasSlow.IsZero() {
			n.config.Logger.Warn("disk is slow", "sync_time", slow.Round(time.Millisecond), "remedy", "check the volume's load and its I/O limits")
		}
		n.disks.wasSlow = time.Now()
	case !n.disks.wasSlow.IsZero() && time.Since(n.disks.wasSlow) > slowLogPause:
		n.config.Logger.Info("disk has had no slow period for a minute")
		n.disks.wasSlow = time.Time{}
	}
}
