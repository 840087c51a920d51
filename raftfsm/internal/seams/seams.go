// Package seams defines the hooks through which the simulation (raftfsm/simcluster) replaces a node's clock and
// disk. The simulation can also pause a node at critical points. The package is internal to raftfsm, so no
// configuration of the server can enable the hooks.
package seams

import (
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/transport"
)

// Node holds the simulation hooks of one node. With the zero value, the node uses the real clock and disk.
type Node struct {
	// Clock is the clock for leases. If it is nil, the node uses lease.NewClock.
	Clock func() time.Duration
	// Wall is the wall clock that time-ordered sequences follow. If it is nil, the node uses time.Now.
	Wall func() time.Time
	// Boot identifies the current boot of the machine. If it is empty, the node uses lease.BootID.
	Boot string
	// Disk, if set, replaces the data directory.
	Disk Disk
	// Proposing is called just before the node passes a new entry to Raft. The entry already contains the current
	// term. The simulation can pause the node here, so that the entry reaches Raft in a later term.
	Proposing func()
	// Applying is called for every entry that the state machine applies.
	Applying func(*raft.Log)
	// WrapNetwork wraps the network below the node's transport, to observe or disturb Raft's messages.
	WrapNetwork func(transport.Network) transport.Network
	// WrapFSM wraps the state machine that Raft calls, to make a replica go wrong.
	WrapFSM func(raft.ConfigurationStore) raft.ConfigurationStore
	// Started is called when Raft has started, before it receives a request.
	Started func(*raft.Raft)
}

// Propose calls the hook n.Proposing if it is set.
func (n *Node) Propose() {
	if n.Proposing != nil {
		n.Proposing()
	}
}

// FSM returns the state machine as the hook n.WrapFSM wraps it, if that is set.
func (n *Node) FSM(fsm raft.ConfigurationStore) raft.ConfigurationStore {
	if n.WrapFSM != nil {
		return n.WrapFSM(fsm)
	}
	return fsm
}

// Start calls the hook n.Started if it is set.
func (n *Node) Start(r *raft.Raft) {
	if n.Started != nil {
		n.Started(r)
	}
}

// Apply calls the hook n.Applying if it is set.
func (n *Node) Apply(l *raft.Log) {
	if n.Applying != nil {
		n.Applying(l)
	}
}

// Disk is a node's persistent storage, which survives restarts.
type Disk interface {
	Log
	Snapshots() raft.SnapshotStore
	// Identity returns the zero value if no node has initialized the disk.
	Identity() Identity
	SetIdentity(Identity) error
	// Committed returns the entry that SetCommitted has recorded, or zeros.
	Committed() (index, term uint64)
	SetCommitted(index, term uint64)
	// Verdict returns the text that SetVerdict has recorded last.
	Verdict() string
	SetVerdict(string)
}

// Log stores the Raft log and raft's persistent variables. It is implemented by raft-boltdb and by the simulated
// disk.
type Log interface {
	raft.LogStore
	Set(key, value []byte) error
	Get(key []byte) ([]byte, error)
	Close() error
}

// Identity records the node and the cluster that a disk belongs to.
type Identity struct {
	Cluster, Node string
	Joining       bool // The node has joined a cluster but may not have received its state yet.
}
