package storage

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// Seed is the state with which a new cluster starts.
type Seed struct {
	Header  codec.Header
	Store   *engine.Store
	Cluster *codec.Cluster
}

// Write stores the seed as a snapshot with the given members, in the empty stores of a new node, and sets the current
// term. The stores then look as if the node had just compacted its log.
func (s Seed) Write(snapshots raft.SnapshotStore, stable raft.StableStore, members raft.Configuration) error {
	h := s.Header
	_, encoder := raft.NewInmemTransport("") // The library needs a transport only to encode the members' addresses.
	sink, err := snapshots.Create(raft.SnapshotVersionMax, h.Index, h.Term, members, h.Index, encoder)
	if err != nil {
		return err
	}
	if err := codec.WriteSnapshot(sink, h, s.Store, s.Cluster); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}

	return SetTerm(stable, h.Term)
}

// writeSeed writes the files of a one-node cluster to a new directory. The node's ID serves as its address until the
// node advertises another. It marks d.identity as restored, and as held if the seed is on hold, but does not write the
// identity file.
func (d *Dir) writeSeed(seed Seed) error {
	d.identity.Held = seed.Store.Catalog().OnHold()
	d.identity.Restored = true

	snapshots, err := openSnapshots(d.path, hclog.NewNullLogger())
	if err != nil {
		return err
	}

	file, err := d.openLogFile()
	if err != nil {
		return err
	}

	log := newLogStore(file, func(error) {}, func(error) {})
	log.stopWaiting() // Fail instead of waiting if the disk is full.

	self := raft.Server{ID: raft.ServerID(d.identity.Node), Address: raft.ServerAddress(d.identity.Node)}
	alone := raft.Configuration{Servers: []raft.Server{self}}
	return errors.Join(seed.Write(snapshots, log, alone), log.Close())
}

// Create makes the data directory of a new one-node cluster. It calls seed with the identity of the new node, to get
// the cluster's state. It fails if the directory already holds data.
func Create(path, node string, seed func(Identity) Seed) error {
	d, err := openDataDir(path, "") // Existing data is an error, whichever node it belongs to.
	if err != nil {
		return err
	}
	defer d.close()

	if !d.fresh {
		return fmt.Errorf("data directory %s is not empty: it holds the data of node %q; choose a different directory",
			path, peer.NameOf(d.identity.Node))
	}

	d.identity = NewIdentity(node)
	writeErr := d.writeSeed(seed(d.identity))
	if err := errors.Join(writeErr, d.RemoveClaim()); err != nil {
		return fmt.Errorf("data directory %s: %w", path, err)
	}

	return d.finish(false /* joining */)
}
