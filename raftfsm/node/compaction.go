package node

import (
	"errors"
	"strings"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/compaction"
	"seqd/raftfsm/node/storage"
)

// This file connects a node to package compaction.

func (n *Node) newCompactor() *compaction.Compactor {
	return compaction.New(compaction.Config{
		Snapshot: n.snapshot,
		Lacking:  n.store.LacksSnapshot,
		StoredKeys: func() int64 {
			stored := n.fsm.KeyUsage()
			return stored.Keys + stored.Requests
		},
	})
}

// snapshot takes a snapshot, and waits for it. It also returns nil if there is nothing new to store, or if a newer
// snapshot has superseded this one.
func (n *Node) snapshot() error {
	err := n.await(func() error { return n.raft.Snapshot().Error() }, nil)
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	if err != nil && strings.Contains(err.Error(), storage.ErrSuperseded.Error()) {
		return nil // The raft library keeps only the text of this error.
	}

	return err
}

// snapshotAtShutdown takes a snapshot at shutdown to speed up the next start, if compaction.DueAtShutdown says that it
// is worth the time. It does nothing on an ephemeral node, or while the disk is full or hangs. A failure is only
// logged.
func (n *Node) snapshotAtShutdown() {
	// If the disk is only almost full, the snapshot is still taken, because the remaining space is reserved for it.
	_, stallErr := n.stall.state()
	if n.config.Ephemeral || stallErr != nil {
		return
	}

	sequences := 0
	for db := range n.fsm.Catalog().Databases {
		sequences += db.SequenceCount()
	}

	status := n.Status()
	entries := status.LastIndex - status.Snapshot
	if !compaction.DueAtShutdown(entries, sequences, n.fsm.KeyUsage().Bytes) {
		return
	}

	if err := n.snapshot(); err != nil {
		n.config.Logger.Warn("could not take a snapshot at shutdown", "error", err)
	}
}
