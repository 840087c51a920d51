package node

import (
	"sync"
	"sync/atomic"
)

// stage says how far a node has come in starting and stopping.
//
// Invariants:
//   - The stage only moves forward. It can skip stages, which then count as reached.
//   - From stageStarted on, all fields of Node are set. A node whose Raft does not start stays in stageOpening.
//
// Three things are independent of the stage: whether the node serves (see role.go), how far it has caught up (see
// catch_up.go), and whether it has decided to keep its cluster (see find_cluster.go).
type stage uint32

const (
	stageOpening stage = iota // The node opens its storage, and looks for its cluster.
	stageStarted              // Raft is running.
	// Open has stopped waiting for the node, which has served, followed, or found that it cannot.
	stageReady
	stageDraining // The server has announced its shutdown, but the node still serves.
	stageClosing  // Close has been called. The node coordinates its shutdown with the other nodes.
	// The leadershipLoop goroutine exits. A leader commits its positions, and hands over.
	stageLeaving
	// The node is shutting Raft down. Before that, Raft stops only if the node is removed.
	stageStoppingRaft
	stageDown   // Raft is down. The node's goroutines exit, and its storage is closed.
	stageClosed // Close has finished.
)

// lifeCycle holds the stage of a node.
type lifeCycle struct {
	mu      sync.Mutex    // Held while the stage changes.
	current atomic.Uint32 // A stage.
	signals [stageClosed + 1]chan struct{}
}

func newLifeCycle() *lifeCycle {
	l := &lifeCycle{}
	for s := range l.signals {
		l.signals[s] = make(chan struct{})
	}
	close(l.signals[stageOpening])
	return l
}

// advance moves to the given stage. It returns false, and does nothing, if that has been reached already.
func (l *lifeCycle) advance(to stage) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	from := stage(l.current.Load())
	if from >= to {
		return false
	}

	l.current.Store(uint32(to))
	for s := from + 1; s <= to; s++ {
		close(l.signals[s])
	}

	return true
}

// reached reports whether the node is in the given stage or a later one.
func (l *lifeCycle) reached(s stage) bool { return stage(l.current.Load()) >= s }

// at returns a channel that is closed when the node reaches the given stage.
func (l *lifeCycle) at(s stage) <-chan struct{} { return l.signals[s] }

// leaving returns the channel that ends the waits of a leader's duties.
func (l *lifeCycle) leaving() <-chan struct{} { return l.at(stageLeaving) }

// down returns the channel that ends all other waits. Code that waits for a Raft future must also wait for it, because
// the future may never complete.
func (l *lifeCycle) down() <-chan struct{} { return l.at(stageDown) }
