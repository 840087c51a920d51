// Package disks tracks how fast the disks of a cluster are, and derives the timeouts that depend on them.
//
// Nodes time their syncs, and exchange the results in probes and status requests. Commit latency would not show whose
// disk is slow. A leader with a slow disk gives way if the other voters have a quorum of much faster disks. Otherwise
// an election would not help, and would itself take a dozen syncs. The leader then stays, and the timeouts that wait
// for a disk grow with the measured times. The leases never do. If a write takes one second, a call can then take 15
// seconds, and a failover 30.
package disks

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

const (
	// fasterBy is the factor by which other disks must be faster before a leader gives way. It keeps similar disks from
	// passing the leadership around.
	fasterBy = 3
	// syncsPerRequest is more than the six syncs that a vote, or an append with a checkpoint, takes on one node.
	syncsPerRequest = 7
)

// These durations are multiples of the election timeout.
const (
	// reportLasts is how long another node's report counts.
	reportLasts = 4
	// stuckAfter is how long a write may take before the leader gives way to faster disks.
	stuckAfter = 3
	// waitMax is the time after which a write counts as hung, however slow the disks are.
	waitMax = 14
)

// Disk is the part of storage.Disk that a Tracker uses.
type Disk interface {
	SyncTimes() storage.SyncTimes
	BlockedFor() time.Duration
	Measure(idleFor time.Duration)
}

// Config connects a Tracker to its node.
type Config struct {
	Election    time.Duration // The election timeout.
	Disk        Disk          // The node's own disk.
	OtherVoters func() []raft.Server
	Responds    func(raft.ServerID) bool // Reports whether a follower responds to this leader.
	Logger      *slog.Logger
}

// Tracker holds what a node knows about the disks of its cluster. None of its methods waits for a disk.
type Tracker struct {
	config  Config
	delay   atomic.Int64 // See Tracker.Delay.
	wasSlow time.Time    // When Update last found the disk slow; zero once the server log has reported the end.

	mu      sync.Mutex
	reports map[string]report // By node ID.
}

type report struct {
	peer.SyncTimes
	expires time.Time
}

// New returns a Tracker without reports.
func New(c Config) *Tracker { return &Tracker{config: c, reports: map[string]report{}} }

// Own returns this node's report.
func (t *Tracker) Own() peer.SyncTimes { return peer.SyncTimes(t.config.Disk.SyncTimes()) }

// Note records another node's report, and forgets the expired ones.
func (t *Tracker) Note(id string, times peer.SyncTimes) {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()

	maps.DeleteFunc(t.reports, func(_ string, r report) bool { return now.After(r.expires) })
	t.reports[id] = report{times, now.Add(reportLasts * t.config.Election)}
}

// of returns another node's report, if there is a recent one.
func (t *Tracker) of(id string) (times peer.SyncTimes, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if r := t.reports[id]; time.Now().Before(r.expires) {
		return r.SyncTimes, true
	}

	return times, false
}

// IsSlow reports whether another node has recently reported a slow disk.
func (t *Tracker) IsSlow(id string) bool {
	times, _ := t.of(id)
	return times.Slow > 0
}

// finished and worst are two estimates of a sync's duration. The first cannot mistake a hung disk for a slow one. The
// second notices a slow disk during its first sync.
func finished(t peer.SyncTimes) time.Duration { return t.Longest }
func worst(t peer.SyncTimes) time.Duration    { return max(t.Longest, t.Blocked) }

// othersSync returns the time within which enough other voters complete a sync to form a quorum, and false if too few
// are up. A follower that reports nothing counts as fast.
func (t *Tracker) othersSync(withThisNode bool, estimate func(peer.SyncTimes) time.Duration) (time.Duration, bool) {
	others := t.config.OtherVoters()
	needed := peer.Quorum(len(others) + 1)
	if withThisNode {
		needed--
	}

	times := []time.Duration{0} // The element at index i is the time that i voters need.
	for _, x := range others {
		if reported, known := t.of(string(x.ID)); known || t.config.Responds(x.ID) {
			times = append(times, estimate(reported))
		}
	}

	if needed >= len(times) {
		return 0, false
	}

	slices.Sort(times)
	return times[needed], true
}

// quorumSync returns the time for one sync on this node, followed by one on the rest of a quorum.
func (t *Tracker) quorumSync(estimate func(peer.SyncTimes) time.Duration) time.Duration {
	others, _ := t.othersSync(true, estimate)
	return t.limit(estimate(t.Own()) + others)
}

func (t *Tracker) limit(d time.Duration) time.Duration { return min(d, waitMax*t.config.Election) }

// MuchFaster reports whether a disk's syncs are so much faster than the given time that a leader should give way to it.
func MuchFaster(disk peer.SyncTimes, than time.Duration) bool { return fasterBy*worst(disk) <= than }

// OthersAreFaster reports whether the other voters have a quorum of disks for which MuchFaster is true.
func (t *Tracker) OthersAreFaster(than time.Duration) bool {
	others, up := t.othersSync(false, worst)
	return up && fasterBy*others <= than
}

// Awaited reports whether this node is waiting for a disk that may still respond.
func (t *Tracker) Awaited() bool {
	blocked := t.config.Disk.BlockedFor()
	return blocked > 0 && blocked < waitMax*t.config.Election
}

// Stuck reports whether a write is hanging, or is taking much longer than it would under another leader.
func (t *Tracker) Stuck() bool {
	blocked := t.config.Disk.BlockedFor()
	if blocked >= waitMax*t.config.Election {
		return true
	}
	return blocked > stuckAfter*t.config.Election && t.OthersAreFaster(blocked)
}

// UsualWrite returns how long a write may take on this node's disk, judging by the syncs that it has completed.
func (t *Tracker) UsualWrite() time.Duration { return t.limit(fasterBy * finished(t.Own())) }

// QuorumWait returns how long the disks may delay an election or a commit.
func (t *Tracker) QuorumWait() time.Duration { return syncsPerRequest * t.quorumSync(worst) }

// RequestWait returns how long the disks may delay a Raft request to another node. That node's report may precede its
// first sync, so this node's disk counts too.
func (t *Tracker) RequestWait(id string) time.Duration {
	other, known := t.of(id)
	if !known {
		return 0
	}
	return syncsPerRequest * t.limit(max(worst(other), finished(t.Own())))
}

// ElectionTimeout returns how long a candidate must wait for votes.
func (t *Tracker) ElectionTimeout() time.Duration {
	timeout := t.config.Election
	for needed := t.QuorumWait(); timeout < needed; {
		timeout *= 2 // Each change restarts Raft's timer, so the steps are coarse.
	}
	return timeout
}

// Delay returns the time that slow disks add to each commit, or 0 if they are not slow.
func (t *Tracker) Delay() time.Duration { return time.Duration(t.delay.Load()) }

// Compare makes a follower time its disk if the leader's is slow. Entries arrive only at the pace of the leader's
// syncs, and the leader must know sooner whether to give way.
func (t *Tracker) Compare(leader peer.SyncTimes) {
	switch {
	case worst(leader) < storage.SlowSync:
	case worst(t.Own()) < worst(leader)/2: // This disk may have slowed down since its last sync.
		t.config.Disk.Measure(t.config.Election / 2)
	default: // No entries arrive during the leader's checkpoint, and the last result must not expire meanwhile.
		t.config.Disk.Measure(reportLasts * t.config.Election)
	}
}

// slowLogPause is how long a disk must not have been slow before the server log says so. An idle disk has no syncs to
// time, so a lightly used node would otherwise log both changes again and again.
const slowLogPause = time.Minute

// Update computes Delay, and logs a change of this node's disk. A node that does not lead adopts the leader's delay.
// Only one goroutine may call Update.
func (t *Tracker) Update(leads bool, leadersDelay time.Duration) {
	delay := leadersDelay
	if leads {
		delay = t.quorumSync(finished)
	}
	if delay < storage.SlowSync {
		delay = 0
	}

	t.delay.Store(int64(delay))

	switch slow := t.Own().Slow; {
	case slow > 0:
		if t.wasSlow.IsZero() {
			t.config.Logger.Warn("disk is slow",
				"sync_time", slow.Round(time.Millisecond), "remedy", "check the volume's load and its I/O limits")
		}
		t.wasSlow = time.Now()
	case !t.wasSlow.IsZero() && time.Since(t.wasSlow) > slowLogPause:
		t.config.Logger.Info("disk has had no slow period for a minute")
		t.wasSlow = time.Time{}
	}
}
