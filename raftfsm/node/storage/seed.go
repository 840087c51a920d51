package storage

import (
	"errors"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/internal/seams"
)

// Seed is the state with which a new cluster starts.
type Seed struct {
	Header   codec.Header
	Store    *engine.Store
	Cluster  *codec.Cluster
	Replaces string // The cluster that the state comes from, or "".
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

// alone returns the members of a one-node cluster. The node's ID serves as its address until it advertises another.
func alone(node string) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(node), Address: raft.ServerAddress(node)}}}
}

// newSeedLog returns a log store that fails instead of waiting if the disk is full.
func newSeedLog(file seams.Log) *logStore {
	log := newLogStore(file, func(error) {}, func(error) {})
	log.stopWaiting()
	return log
}

// markRestored records that the seed comes from a restore or a recovery.
func (id *Identity) markRestored(seed Seed) {
	id.Restored = true
	id.Replaces = append(slices.Clip(id.Replaces), seed.Replaces)
	id.Held = seed.Store.Catalog().OnHold()
}

// writeSeed writes the files of a one-node cluster to a new directory, except for the identity file.
func (d *Dir) writeSeed(seed Seed) error {
	snapshots, err := openSnapshots(d.path, hclog.NewNullLogger())
	if err != nil {
		return err
	}

	file, err := d.openLogFile()
	if err != nil {
		return err
	}

	log := newSeedLog(file)
	return errors.Join(seed.Write(snapshots, log, alone(d.identity.Node)), log.Close())
}
