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
	var created node.Created
	o, err := fillDataDir(ctx, c, func() error { return createFromArchive(ctx, c, &created, out) })
	if err != nil {
		return err
	}

	text := o.serverSteps()
	if created.Decision.Hold {
		text += holdSteps(created.HasSequences)
	} else {
		text += "Before you start the clients, check that the cluster is healthy:\n  seqd health\n"
	}

	_, err = io.WriteString(out, "\n"+o.withSudo(text))
	return err
}

// createFromArchive creates the data directory, sets "created", and reports the result.
func createFromArchive(ctx context.Context, c *config.Restore, created *node.Created, out io.Writer) error {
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
		NodeID:       c.NodeID,
		ArchiveFlags: c.ArchiveFlags,
	})

	*created, err = node.Create(ctx, node.Config{DataDir: c.DataDir, NodeID: c.NodeID, Archive: archived})
	if err != nil {
		return err
	}

	text := fmt.Sprintf("restored cluster %s from the archive at %s, which was last written %v ago\n"+
		"%s now holds node %s, the only member of the new cluster %s\n",
		c.FromArchive, archived.Store.Target(), created.Age.Round(time.Second),
		storage.Absolute(c.DataDir), created.Node, created.Cluster)

	_, err = io.WriteString(out, text+describeDecision(created.Decision))
	return err
}

// describeDecision says whether the restore of an archive has a hold, and why.
func describeDecision(d hold.Decision) string {
	switch {
	case d.Overruled:
		return fmt.Sprintf("The new cluster starts on hold in spite of --complete, because %s.\nUntil the hold ends, %s.\n",
			d.Reason, hold.Effect)
	case d.Hold:
		return fmt.Sprintf("The new cluster starts on hold, because %s.\nUntil the hold ends, %s.\n", d.Reason, hold.Effect)
	case d.Proven:
		return fmt.Sprintf("The new cluster needs no hold, because %s.\n"+
			"If the lost cluster has served since that record, as after a detach, the archive is outdated: %s.\n",
			d.Reason, hold.Restore)
	}

	return fmt.Sprintf("The new cluster has no hold, because you have passed --complete, although %s.\n", d.Reason)
}
