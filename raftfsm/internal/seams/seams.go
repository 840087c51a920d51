// Package seams lets a simulation (raftfsm/simcluster) replace parts of a node's surroundings: its
// clock and its disk. The simulation can also pause the process at the worst moments, and plant
// mistakes to see whether its checks find them. No package outside of raftfsm can import this one,
// so no configuration of the program reaches it.
package seams

import (
	"time"

	"github.com/hashicorp/raft"
)

// Node has what a simulation replaces. With the zero value a node uses the machine.
type Node struct {
	// Clock is the lease's clock; nil: lease.BootClock.
	Clock func() time.Duration
	// Boot tells this boot of the machine from others; "": lease.BootID.
	Boot string
	// Disk takes the place of the data folder; nil: the folder.
	Disk Disk
	// Proposing is called before an entry is handed to raft, after the term that it
	// carries was read: a process that is paused here may go on in another term.
	Proposing func()
	// Applying is called with every entry that the state machine executes.
	Applying func(*raft.Log)
	Mistakes Mistakes
}

// Propose calls Proposing.
func (n *Node) Propose() {
	if n.Proposing != nil {
		n.Proposing()
	}
}

// Apply calls Applying.
func (n *Node) Apply(l *raft.Log) {
	if n.Applying != nil {
		n.Applying(l)
	}
}

// Mistakes plants mistakes in the protocol. Each is something that the protocol must not do.
type Mistakes struct {
	NoLease bool // a leader serves for as long as it believes that it leads
	NoWait  bool // a new leader does not wait for its predecessor's lease
	NoFence bool // an entry counts although another term than its own logged it
	// NoGrants: a change is acknowledged while other nodes may hand out cached values
	// that it voids.
	NoGrants bool
	// OldMoves: a transaction sends the position that it saw under its lock, even if it has lost
	// the lock since and others have drawn.
	OldMoves bool
	// NoRecheck: a sequence is locked while other nodes may hand out cached values of it.
	NoRecheck bool
	// NoPin: a transaction commits although it has lost its locks on rows.
	NoPin bool
}

// Disk keeps what outlives a node's process.
type Disk interface {
	Log
	Snapshots() raft.SnapshotStore
	// Identity is zero on a disk that no node has begun yet.
	Identity() Identity
	SetIdentity(Identity) error
}

// Log is raft's log and its variables (raft-boltdb's store, or what stands for it).
type Log interface {
	raft.LogStore
	Set(key, value []byte) error
	Get(key []byte) ([]byte, error)
	Close() error
}

// Identity says which node of which cluster a disk belongs to.
type Identity struct {
	Cluster, Node string
	Joining       bool // the node has joined a cluster, and may not have received its state yet
}
