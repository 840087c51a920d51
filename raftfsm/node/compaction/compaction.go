// Package compaction decides when a node takes a snapshot, in addition to those that the raft library takes by itself.
package compaction

import (
	"sync/atomic"
	"time"

	"seqd/engine"
)

// Config connects a Compactor to its node.
type Config struct {
	Snapshot   func() error // Takes a snapshot, and logs any error.
	Lacking    func() bool  // Reports whether the last snapshot has failed or been lost, even if Raft took it.
	StoredKeys func() int64 // Returns the number of stored keys and requests.
}

// Log is the part of raftlog.Log that a Compactor uses.
type Log interface {
	AdaptToSnapshot()
	NeedsSnapshot() bool
	FirstIndex() (uint64, error)
}

// Compactor takes a snapshot whenever the Raft log is too large, or would take too long to replay, or most keys and
// requests have been deleted. It also repeats a snapshot that has failed or been lost, which repairs the fault or soon
// shows that it lasts.
type Compactor struct {
	config     Config
	due        chan struct{} // Signals that the log may need a snapshot.
	keyChanges atomic.Int64  // Number of changes to keys and requests since the last snapshot that Run took.
	mostKeys   int64         // Largest number of stored keys and requests that Run has seen since then.
}

// New returns a Compactor that does nothing until Run is called.
func New(c Config) *Compactor { return &Compactor{config: c, due: make(chan struct{}, 1)} }

// Request prompts Run to check whether a snapshot is due. It does not block.
func (c *Compactor) Request() {
	select {
	case c.due <- struct{}{}:
	default:
	}
}

// While snapshots do not help, the delay between attempts doubles from delayMin to delayMax.
const (
	delayMin = 10 * time.Millisecond
	delayMax = 10 * time.Second
)

// Run takes the snapshots until stop is closed. It also adapts the log's limits to the snapshots that the raft library
// takes or receives. The interval is the library's shortest one between two of its snapshots.
func (c *Compactor) Run(log Log, interval time.Duration, stop <-chan struct{}) {
	tick := time.NewTicker(interval / 2)
	defer tick.Stop()

	c.mostKeys = c.config.StoredKeys()

	var delay time.Duration
	for {
		select {
		case <-c.due:
		case <-tick.C:
		case <-stop:
			return
		}

		if c.compact(log) {
			delay = delayMin
		} else {
			delay = min(max(2*delay, delayMin), delayMax)
		}

		select {
		case <-time.After(delay):
		case <-stop:
			return
		}
	}
}

// compact takes a snapshot if one is due. It returns false if the snapshot did not help, so that Run backs off. If the
// log is too large, a snapshot helps only if it removes entries. Otherwise it is enough that the snapshot succeeds.
func (c *Compactor) compact(log Log) bool {
	log.AdaptToSnapshot()

	large := log.NeedsSnapshot()
	changes := c.keyChanges.Load()
	stored := c.config.StoredKeys()
	slowToReplay := changes >= max(replayLeast*replayStep, stored/replayShare)

	// One change can delete millions of requests. A node that restarts or joins would load them only to delete them.
	c.mostKeys = max(c.mostKeys, stored)
	mostlyDeleted := c.mostKeys-stored > max(replayStep, stored)

	if !large && !slowToReplay && !mostlyDeleted && !c.config.Lacking() {
		return true
	}

	before, _ := log.FirstIndex()
	err := c.config.Snapshot()
	if err == nil {
		c.keyChanges.Add(-changes)
		c.mostKeys = stored
	}

	log.AdaptToSnapshot()
	after, _ := log.FirstIndex()
	truncated := after != before
	if large {
		return truncated
	}
	return truncated || err == nil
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

// Applied counts the changes to keys in a command that the node has applied. After every replayStep changes, and after
// a deletion of keys, it prompts Run to check whether a snapshot is due. It does not block.
func (c *Compactor) Applied(command engine.Command) {
	var n int64
	switch command := command.(type) {
	case *engine.Allocate:
		for i := range command.Calls {
			n += int64(len(command.Calls[i].Keys))
		}
	case *engine.Commit:
		for i := range command.Keys {
			n += int64(command.Keys[i].Len())
			if len(command.Keys[i].Delete) > 0 {
				c.Request()
			}
		}
	}

	if n == 0 {
		return
	}

	total := c.keyChanges.Add(n)
	crossedStep := total/replayStep != (total-n)/replayStep
	if crossedStep {
		c.Request()
	}
}

// These are the limits of DueAtShutdown.
const (
	shutdownEntries   = 1024     // Fewer entries replay quickly.
	shutdownSequences = 100_000  // Writing more sequences would delay the shutdown too long.
	shutdownKeyBytes  = 32 << 20 // So would writing more keys and requests.
)

// DueAtShutdown reports whether a node that is stopping should take a snapshot to speed up its next start. The first
// argument is the number of entries after the last snapshot.
func DueAtShutdown(entries uint64, sequences int, keyBytes int64) bool {
	return entries >= shutdownEntries && sequences <= shutdownSequences && keyBytes <= shutdownKeyBytes
}
