package simcluster

import (
	"context"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// The faults in this file hit single requests and single writes, while everything around them works.

var mishaps = []fault{
	{"requests", 6, (*nemesis).disturbRequests},
	{"backoff", 3, (*nemesis).deposeInBackoff},
	{"long tail", 2, (*nemesis).strandEntries},
	{"slow writes", 3, (*nemesis).slowWrites},
	{"failed write", 2, (*nemesis).failWrite},
}

// withMishaps lets choose decide the fate of each Raft request to a member, until the result is called.
func (m *member) withMishaps(choose func(l *process, request any) mishap) (end func()) {
	var mu sync.Mutex
	locked := func(l *process, request any) mishap {
		mu.Lock()
		defer mu.Unlock()
		return choose(l, request)
	}

	m.mishaps.Store(&locked)
	return func() { m.mishaps.CompareAndSwap(&locked, nil) }
}

// disturbRequests delays, fails, repeats or reorders some of the requests to one member.
func (n *nemesis) disturbRequests() {
	m := n.other(n.victim())
	rng := n.c.random()
	oneIn := 1 << n.rng.IntN(5)
	n.note("one in %d requests to %s has a mishap", oneIn, m.name)
	defer m.withMishaps(func(l *process, request any) mishap {
		a, isEntries := request.(*raft.AppendEntriesRequest)
		if rng.IntN(oneIn) > 0 || (isEntries && isHeartbeat(a) && rng.IntN(4) > 0) {
			return mishap{unlimited: true}
		}

		d := time.Duration(rng.Int64N(int64(2*n.failoverTime()))) >> rng.IntN(8)
		late := func(ctx context.Context) { _ = sleep(ctx, d) }
		if rng.IntN(4) == 0 {
			late = l.disk.awaitSnapshot
		}

		return []mishap{
			{lost: true}, {unanswered: true}, {before: d}, {after: d}, {late: late}, {lost: true, late: late},
		}[rng.IntN(6)]
	})()

	n.wait(3 * n.failoverTime())
	n.note("the requests to %s work again", m.name)
}

// deposeInBackoff fails the leader's entries to one follower until it pauses for a while between its attempts, and then
// makes another node the leader.
func (n *nemesis) deposeInBackoff() {
	old := n.c.leader()
	if old == nil {
		return
	}

	m := n.other(old)
	left := 4 + n.rng.IntN(5)
	reached, signal := context.WithTimeout(n.over, n.failoverTime())
	defer signal()

	n.note("%d requests from %s to %s fail", left, old.name, m.name)

	end := m.withMishaps(func(_ *process, request any) mishap {
		a, ok := request.(*raft.AppendEntriesRequest)
		if !ok || isHeartbeat(a) || left == 0 {
			return mishap{}
		}

		left--
		if left == 0 {
			signal()
		}

		return mishap{lost: true}
	})

	<-reached.Done()
	end()
	if _, s := old.open(); s != nil {
		others := n.c.except(old, m)
		n.note("transfer from %s: %v", old.name, s.node.Admin().Transfer(n.over, others[n.rng.IntN(len(others))].name))
	}
}

// strandEntries cuts off the leader while it appends many entries. The others then take snapshots that end before its
// log does, and it receives one or two of them instead of entries.
func (n *nemesis) strandEntries() {
	m := n.c.leader()
	if m == nil {
		return
	}

	l := m.running()
	links := slices.Concat(between([]*member{m}, n.c.members))
	if l == nil || l.raft.Load() == nil {
		return
	}

	n.note("strand entries on %s", m.name)
	n.c.net.setCut(true, links...)
	var appends sync.WaitGroup
	for range 100 + n.rng.IntN(400) {
		appends.Go(func() { l.raft.Load().Barrier(n.c.timing.Election) })
	}

	appends.Wait()
	n.outlastFailover()
	rounds := 1 + n.rng.IntN(2)
	defer m.withMishaps(func(_ *process, request any) mishap {
		a, ok := request.(*raft.AppendEntriesRequest)
		return mishap{lost: ok && len(a.Entries) > 0}
	})()

	for range rounds {
		if s := n.c.serving(); s != nil {
			n.note("snapshot: %v", s.node.Admin().Snapshot(n.over))
		}
		n.c.net.setCut(false, links...)
		n.wait(n.failoverTime())
	}

	n.note("the entries reach %s again", m.name)
}

// slowWrites delays some of one member's writes, so that a snapshot and the log can also overtake each other.
func (n *nemesis) slowWrites() {
	m := n.victim()
	if l := m.running(); l != nil {
		n.note("some writes of %s are slow", m.name)
		oneIn := 2 << n.rng.IntN(5)
		l.disk.set(func(d *disk) {
			d.slowOneIn = oneIn
			d.slowest = 2 * n.c.timing.Election
		})
		n.wait(3 * n.failoverTime())
		l.disk.set(func(d *disk) { d.slowOneIn = 0 })
		n.note("the writes of %s are fast again", m.name)
	}
}

// failWrite fails one write, which may have taken effect. If the process exits, it is restarted.
func (n *nemesis) failWrite() {
	m := n.victim()
	if l := m.running(); l != nil {
		f := []failure{{err: syscall.ENOSPC}, {err: syscall.EIO}, {err: syscall.EIO, lands: true}}[n.rng.IntN(3)]
		n.note("a write of %s fails: %+v", m.name, f)
		l.disk.set(func(d *disk) { d.next = f })
		n.wait(n.failoverTime())
		l.disk.set(func(d *disk) { d.next = failure{} })
		m.start()
	}
}

// TestMishaps runs with frequent snapshots, and with few other faults than those of this file.
func TestMishaps(t *testing.T) {
	faults := append([]fault{
		{"crash", 2, (*nemesis).crash},
		{"isolate", 2, (*nemesis).isolate},
		{"transfer", 2, (*nemesis).transfer},
		{"snapshot", 4, (*nemesis).snapshot},
		{"lose volume", 2, (*nemesis).loseVolume},
	}, mishaps...)

	adjust := func(c *cluster) {
		size := c.size
		brief(c)
		c.size = size
		c.prelogMax = 0
		c.rows = 0
		c.think = 100 * time.Millisecond
		c.trailingLogs = 1 + c.seed%8
	}

	runSeeds(t, 1, 6, func(seed uint64) *runResult {
		return simulate(t, seed, options{faults: faults, adjust: adjust})
	})
}

// TestBackoff aims at the requests that a leader builds after a pause, when its commit index and its term have changed.
func TestBackoff(t *testing.T) {
	script := func(n *nemesis) {
		for range 3 {
			n.c.until(n.over, n.c.allReady)
			n.deposeInBackoff()
			n.outlastFailover()
		}
	}

	runSeeds(t, 1, 2, func(seed uint64) *runResult { return simulate(t, seed, options{script: script, adjust: five}) })
}

// TestStrandedEntries replaces a long uncommitted log with snapshots.
func TestStrandedEntries(t *testing.T) {
	adjust := func(c *cluster) {
		rejoining(c)
		c.setPast(noPast)
		c.prelogMax = 0
		c.trailingLogs = 1
	}

	script := func(n *nemesis) {
		n.allocateOn(n.c.members[0])
		n.strandEntries()
	}

	runSeeds(t, 1, 4, func(seed uint64) *runResult {
		return simulate(t, seed, options{script: script, adjust: adjust})
	})
}

// TestLateEntries delays the start of the log on its way to a new member, until that member installs a
// snapshot instead.
func TestLateEntries(t *testing.T) {
	script := func(n *nemesis) {
		m := n.c.members[2]
		n.allocateOn(m)
		held, signal := context.WithCancel(n.over)
		defer signal()

		n.c.until(n.over, n.c.complete)
		defer m.withMishaps(func(l *process, request any) mishap {
			if a, ok := request.(*raft.AppendEntriesRequest); ok && len(a.Entries) > 0 && a.PrevLogEntry == 0 {
				signal()
				return mishap{lost: true, late: l.disk.awaitSnapshot}
			}
			return mishap{}
		})()

		n.wipe(m)
		<-held.Done()
		n.note("snapshot: %v", n.c.serving().node.Admin().Snapshot(n.over))

		if !n.c.until(n.over, m.ready) {
			n.c.fail("%s has not joined by a snapshot", m.name)
		}

		n.makeLeader(m) // Values depend on a node's own state only while it leads.
		n.allocateOn(m)
	}

	adjust := func(c *cluster) {
		rejoining(c)
		c.setPast(noPast)
		c.upgraded = true
		c.snapshotThreshold = 1 << 30
		c.trailingLogs = 2
	}

	runSeeds(t, 1, 2, func(seed uint64) *runResult {
		return simulate(t, seed, options{script: script, adjust: adjust})
	})
}
