package node

import (
	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/seams"
)

// home is where a node keeps what outlives its process: a data folder, or what a simulation has
// instead. An ephemeral node has none.
type home interface {
	isFresh() bool       // nothing in it counts before finish
	ownedBy(id identity) // before finish
	finish(joining bool) error
	arrived() error // the log of a node that joined is not empty any more
	close()
}

// simulated is a home on a simulated disk.
type simulated struct {
	disk seams.Disk
	id   seams.Identity
}

func (s *simulated) isFresh() bool       { return s.disk.Identity() == seams.Identity{} }
func (s *simulated) ownedBy(id identity) { s.id.Cluster, s.id.Node = id.Cluster, id.Node }
func (s *simulated) close()              {}

func (s *simulated) finish(joining bool) error {
	s.id.Joining = joining
	return s.disk.SetIdentity(s.id)
}

func (s *simulated) arrived() error {
	s.id.Joining = false
	return s.disk.SetIdentity(s.id)
}

// openSimulated is openStorage for a simulated disk.
func (n *Node) openSimulated() error {
	d := n.config.Seams.Disk
	id := d.Identity()
	n.home = &simulated{disk: d, id: id}
	if n.joining = id.Joining; n.home.isFresh() {
		n.identity = newIdentity(n.config.NodeID)
	} else {
		n.identity = identity{Format: FolderVersion, Cluster: id.Cluster, Node: id.Node}
	}
	n.store = newLogStore(d, n.stalled, n.failed)
	n.snapshots = d.Snapshots()
	if n.home.isFresh() {
		return nil
	}
	var err error
	n.contents, err = lookOver(n.store, n.snapshots)
	return err
}

// lookOver is verify for a simulated disk, which knows no damage.
func lookOver(logs *logStore, snapshots raft.SnapshotStore) (*contents, error) {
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
	return c, c.leaveOutStale(logs)
}
