package node

import (
	"sync/atomic"
	"time"

	"seqd/engine"
)

// This file decides when a node takes a snapshot, in addition to those that the raft library takes by itself.

// While snapshots keep failing, the delay between attempts doubles from compactDelayMin to compactDelayMax.
const (
	compactDelayMin = 10 * time.Millisecond
	compactDelayMax = 10 * time.Second
)

// requestCompaction prompts compactWhenDue to check whether a snapshot is due.
func (n *Node) requestCompaction() {
	select {
	case n.compactDue <- struct{}{}:
	default:
	}
}

// compactWhenDue takes a snapshot whenever the log exceeds its budget. It also adapts the limits to the snapshots that
// the raft library takes or receives. The argument is the library's shortest interval between two of its snapshots.
func (n *Node) compactWhenDue(interval time.Duration) {
	var delay time.Duration
	tick := time.NewTicker(interval / 2)
	defer tick.Stop()
	for {
		select {
		case <-n.compactDue:
		case <-tick.C:
		case <-n.life.down():
			return
		}
		if n.compactLog() {
			delay = compactDelayMin
		} else {
			delay = min(max(2*delay, compactDelayMin), compactDelayMax)
		}
		select {
		case <-time.After(delay):
		case <-n.life.down():
			return
		}
	}
}

// compactLog takes a snapshot if the Raft log is too large or would take too long to replay. It returns false if that
// did not help.
func (n *Node) compactLog() bool {
	n.raftLog.AdaptToSnapshot()
	large, stored := n.raftLog.NeedsSnapshot(), n.fsm.KeyUsage()
	if !large && !n.keyChanges.due(stored.Keys+stored.Requests) {
		return true
	}
	before, _ := n.raftLog.FirstIndex()
	changes := n.keyChanges.count.Load()
	err := n.snapshot() // The raft library logs any error.
	if err == nil {
		n.keyChanges.count.Add(-changes)
	}
	n.raftLog.AdaptToSnapshot()
	after, _ := n.raftLog.FirstIndex()
	return after != before || !large && err == nil
}

// The size of the Raft log does not show how long a restart takes to replay keyed allocations. A compressed entry can
// hold thousands of keys in a few kilobytes, and replaying a key costs about twenty times as much as reading it from a
// snapshot. A node therefore also takes a snapshot after a number of changes to keys. That number grows with the
// number of stored keys and requests, so that snapshots add a constant cost per change.
const (
	replayStep  = 1 << 18 // A node checks whether a snapshot is due after this many changes.
	replayLeast = 4       // Minimum number of steps between two snapshots.
	replayShare = 4       // A snapshot is due when the changes reach 1/replayShare of the stored keys and requests.
)

// keyChanges counts the changes to keys and requests since the last snapshot that compactLog took.
type keyChanges struct{ count atomic.Int64 }

// add counts the changes in an applied command, and reports whether it is time to call due.
func (k *keyChanges) add(c engine.Command) bool {
	n := 0
	switch c := c.(type) {
	case *engine.Allocate:
		for i := range c.Calls {
			n += len(c.Calls[i].Keys)
		}
	case *engine.Commit:
		for i := range c.Keys {
			n += c.Keys[i].Len()
		}
	}
	if n == 0 {
		return false
	}
	total := k.count.Add(int64(n))
	return total/replayStep != (total-int64(n))/replayStep
}

// due reports whether a snapshot is due, given the number of stored keys and requests.
func (k *keyChanges) due(stored int64) bool {
	return k.count.Load() >= max(replayLeast*replayStep, stored/replayShare)
}

// A node normally takes a snapshot at shutdown. It skips the snapshot in three cases:
//   - Fewer than compactAt entries follow the last snapshot. So few entries replay quickly.
//   - There are more than compactSize sequences. Writing them would delay the shutdown too long.
//   - Keys and requests use more than compactKeyBytes, for the same reason.
const (
	compactAt       = 1024
	compactSize     = 100_000
	compactKeyBytes = 32 << 20
)

// compact takes a snapshot at shutdown to speed up the next start.
func (n *Node) compact() {
	objects := 0
	for db := range n.fsm.Catalog().Databases {
		objects += db.SequenceCount()
	}
	// Skip the snapshot if log writes are already blocked. If the disk is only almost full, the
	// snapshot is still taken, because the remaining space is reserved for snapshots.
	_, stalled := n.stall.state()
	large := objects > compactSize || n.fsm.KeyUsage().Bytes > compactKeyBytes
	if s := n.Status(); n.config.Ephemeral || stalled != nil || large || s.LastIndex-s.Snapshot < compactAt {
		return
	}
	if err := n.snapshot(); err != nil {
		n.config.Logger.Warn("could not take a snapshot at shutdown", "error", err)
	}
}
