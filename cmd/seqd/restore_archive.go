package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/daemon"
	"seqd/cmd/seqd/waiting"
	"seqd/raftfsm/hold"
	"seqd/raftfsm/node"
	"seqd/raftfsm/node/storage"
)

// restoreArchive implements "seqd restore --from-archive". The new cluster takes over the archive, which fences the old
// one.
func restoreArchive(ctx context.Context, c *config.Restore, out io.Writer) error {
	if storage.HoldsCluster(c.DataDir) { // This comes first, because a server that has data shares no --archive.
		return fmt.Errorf("data directory %s already holds a cluster, so nothing was changed. To replace that cluster, %s",
			storage.Absolute(c.DataDir), hold.Restore)
	}
	if c.Archive == "" {
		return &config.UsageError{Err: errors.New("--from-archive: requires --archive, or a waiting server that has it")}
	}

	archived, err := daemon.ArchiveOptions(c.ArchiveFlags)
	if err != nil {
		return err
	}
	archived.Restore = c.FromArchive
	archived.Complete = c.Complete
	archived.Hold = c.Hold
	archived.RestoreCommand = waiting.RestoreCommand(&config.Serve{
		DataDir:      c.DataDir,
		ClusterFlags: config.ClusterFlags{NodeID: c.NodeID},
		ArchiveFlags: c.ArchiveFlags,
	})

	created, err := node.Create(ctx, node.Config{DataDir: c.DataDir, NodeID: c.NodeID, Archive: archived})
	if err != nil {
		return err
	}

	text := fmt.Sprintf("restored cluster %s from the archive at %s, which was last written %v ago\n"+
		"%s now holds node %s, the only member of the new cluster %s\n",
		c.FromArchive, archived.Store.Target(), created.Age.Round(time.Second),
		storage.Absolute(c.DataDir), created.Node, created.Cluster)

	switch d := created.Decision; {
	case d.Hold:
		text += fmt.Sprintf("The new cluster starts on hold, because %s: %s.\nTo end the hold, %s.\n",
			d.Reason, hold.Effect, hold.Remedy)
	case d.Proven:
		text += fmt.Sprintf("The restore has added no hold, because %s.\n"+
			"If the lost cluster has served since, as after a detach, the archive is outdated: %s.\n", d.Reason, hold.Restore)
	default:
		text += fmt.Sprintf("WARNING: the restore has added no hold, although %s.\n"+
			"Unless you know that the archive is complete, add a hold: %s.\n", d.Reason, hold.Restore)
	}

	_, err = io.WriteString(out, text+"A waiting server continues by itself. Stop any other node that has old data, move that aside, and start the node again.\n")
	return err
}
