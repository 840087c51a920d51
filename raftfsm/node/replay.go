package node

import (
	"sync/atomic"

	"seqd/engine"
)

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
