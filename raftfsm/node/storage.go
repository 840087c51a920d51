package node

import (
	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/seams"
)

// storage is where a node keeps its persistent state: a data directory or a simulated disk. An ephemeral node has
// none.
type storage interface {
	isFresh() bool           // Reports whether the storage is new, and thus not valid until the finish method is called.
	setIdentity(id identity) // Sets the cluster ID and node ID to store. It must be called before the finish method.
	finish(joining bool) error
	markJoined() error // Records that a joining node has received the cluster's state.
	close()
}

// simulated implements storage on a simulated disk.
type simulated struct {
	disk seams.Disk
	id   seams.Identity
}

func (s *simulated) isFresh() bool           { return s.disk.Identity() == seams.Identity{} }
func (s *simulated) setIdentity(id identity) { s.id.Cluster, s.id.Node = id.Cluster, id.Node }
func (s *simulated) close()                  {}

func (s *simulated) finish(joining bool) error {
	s.id.Joining = joining
	return s.disk.SetIdentity(s.id)
}

func (s *simulated) markJoined() error {
	s.id.Joining = false
	return s.disk.SetIdentity(s.id)
}

// openSimulated is the equivalent of openStorage for a simulated disk.
func (n *Node) openSimulated() error {
	d := n.config.Seams.Disk
	id := d.Identity()
	n.storage = &simulated{disk: d, id: id}
	n.joining = id.Joining
	if n.storage.isFresh() {
		n.identity = newIdentity(n.config.NodeID)
	} else {
		n.identity = identity{Format: DataDirVersion, Cluster: id.Cluster, Node: id.Node}
	}
	n.store = newLogStore(d, n.stalled, n.failed)
	n.snapshots = d.Snapshots()
	if n.storage.isFresh() {
		return nil
	}
	var err error
	n.contents, err = verifySimulated(n.store, n.snapshots)
	return err
}

// verifySimulated determines which snapshot and log entries of a simulated disk are valid. Unlike the function
// verify, it does not check for corruption, because a simulated disk has none.
func verifySimulated(logs *logStore, snapshots raft.SnapshotStore) (*contents, error) {
	c := &contents{}
	list, err := snapshots.List()
	if err == nil && len(list) > 0 {
		c.snapshot = list[0]
	}
	if err == nil {
		c.first, err = logs.FirstIndex()
	}
	if err == nil {
		c.last, err = logs.LastIndex()
	}
	if err != nil {
		return nil, err
	}
	return c, c.ignoreStaleLog(logs)
}
