// Package seams defines the hooks through which the simulation (raftfsm/simcluster) replaces a node's clock and
// disk. The simulation can also pause a node at critical points, and inject bugs to verify that its checks detect
// them. The package is internal to raftfsm, so no configuration of the server can enable the hooks.
package seams

import (
	"time"

	"github.com/hashicorp/raft"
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
	Mistakes Mistakes
}

// Propose calls the hook n.Proposing if it is set.
func (n *Node) Propose() {
	if n.Proposing != nil {
		n.Proposing()
	}
}

// Apply calls the hook n.Applying if it is set.
func (n *Node) Apply(l *raft.Log) {
	if n.Applying != nil {
		n.Applying(l)
	}
}

// Mistakes selects bugs to inject into the protocol. Each field disables one safety mechanism.
type Mistakes struct {
	NoLease bool // A leader serves without a lease, for as long as it considers itself the leader.
	NoWait  bool // A new leader does not wait for the previous leader's lease to expire.
	NoFence bool // An entry is applied even if it was logged in a different term than it was proposed in.
	// NoCacheLeases makes the leader acknowledge a change without waiting for the other nodes. They may then still
	// return cached values that the change has invalidated.
	NoCacheLeases bool
	// OldMoves lets a transaction commit an outdated sequence position after it has lost the sequence's lock. Other
	// sessions may have allocated values in the meantime.
	OldMoves bool
	// NoRecheck lets a transaction lock a sequence while other nodes may still return cached values of that
	// sequence.
	NoRecheck bool
	// NoPin lets a transaction commit although it has lost its row locks.
	NoPin bool
	// StartFromClock makes a new leader start a time-ordered sequence at its clock, not at the replicated position.
	StartFromClock bool
	// ReserveFromPosition measures the reserved second of a time-ordered sequence from its position, not the clock.
	ReserveFromPosition bool
	// NoClockLimit makes the leader trust its wall clock without asking the other voters.
	NoClockLimit bool
	// NoOfflineWait makes the leader acknowledge a change without waiting for offline leases.
	NoOfflineWait bool
	// NoInheritedOffline makes a new leader ignore the offline leases that earlier leaders issued.
	NoInheritedOffline bool
	// NoRemovedHolders makes the leader ignore the offline lease of a removed member.
	NoRemovedHolders bool
	// EarlyOfflineConfirm makes the leader confirm a change of an offline sequence while a node still lags.
	EarlyOfflineConfirm bool
	// NoOfflineExpiry lets a node use its offline lease after the lease has expired.
	NoOfflineExpiry bool
	// NoOldPeriod makes a change of an offline sequence ignore the period of the sequence's unconfirmed record.
	NoOldPeriod bool
}

// Disk is a node's persistent storage, which survives restarts.
type Disk interface {
	Log
	Snapshots() raft.SnapshotStore
	// Identity returns the zero value if no node has initialized the disk.
	Identity() Identity
	SetIdentity(Identity) error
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
