package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/cmd/seqd/waiting"
	"seqd/engine"
	"seqd/protocol/phrase"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/skip"
)

// restore implements the command "seqd restore", which creates a data directory from a backup or an archive.
func restore(c *config.Restore, in io.Reader, out, errOut io.Writer) error {
	ctx := context.Background()
	if c.FromArchive != "" {
		return restoreArchive(ctx, c, out)
	}

	b, err := loadBackup(c.File, in, errOut)
	if err != nil {
		return err
	}

	options := recovery.Options{Skip: c.Skip}
	if c.DryRun {
		return previewRestore(c.File, b, options, out)
	}

	if err := requireDetach(b.header.Cluster, b.archive, c.Detach); err != nil {
		return err
	}

	var founded recovery.Founded
	o, err := fillDataDir(ctx, c, func() (err error) {
		founded, err = restoreDataDir(c, b, options, out, errOut)
		return err
	})
	if err != nil {
		return err
	}

	alternative := testCopy
	o.oldArchive = b.archive
	if b.info.Node == archiveNode {
		alternative = rehearsal
		o.oldArchive = "the URL from which this file was read" // Such a file does not name its archive.
	}

	steps := o.withSudo(o.serverSteps() + holdSteps(founded.Skipped.Sequences > 0))
	_, err = io.WriteString(out, "\n"+alternative+"Otherwise:\n\n"+steps)
	return err
}

// fillDataDir calls write as the owner of the data directory, after it has completed c from a waiting server. It then
// waits for that server.
func fillDataDir(ctx context.Context, c *config.Restore, write func() error) (outcome, error) {
	o := outcome{dataDir: c.DataDir}
	err := writeAsOwner(c.DataDir, 0o700, func() error {
		server, err := waiting.Find(ctx, c.DataDir, c.Beside)
		if err != nil {
			return err
		}

		watch := storage.WatchWaiting(c.DataDir)
		if watch == nil {
			return write()
		}
		defer watch.Close()

		if server == nil || storage.HoldsCluster(c.DataDir) {
			return errServerChanged(c.DataDir)
		}
		if err := server.ApplyToRestore(c); err != nil {
			return err
		}

		o.serverArchive = server.ArchiveTarget
		if o.serverArchive != "" && c.FromArchive == "" && !c.Detach {
			if err := requireUnused(o.serverArchive, waiting.Archive(watch)); err != nil {
				return err
			}
		}
		if err := write(); err != nil {
			return err
		}

		o.server = waiting.Await(watch)
		if o.server == storage.AwaitsDrop && len(server.Join) > 0 {
			time.Sleep(waiting.NoticeTime) // Until then, the other nodes advise restoring the old archive.
		}

		return nil
	})

	return o, err
}

// errServerChanged describes a server that has received data before the command, or has begun to wait after it.
func errServerChanged(dir string) error {
	if !storage.HoldsCluster(dir) {
		return errors.New("a server has just begun to wait in the data directory, so nothing was changed; run the command again")
	}
	return fmt.Errorf("data directory %s already holds a cluster, so nothing was changed; seqd health shows what its server is waiting for",
		storage.Absolute(dir))
}

// loadedBackup is a backup that has been read and verified.
type loadedBackup struct {
	info    codec.BackupInfo
	header  codec.Header
	store   *engine.Store
	cluster *codec.Cluster
	archive string // The archive that the cluster was attached to, or "".
}

// String describes the origin of the backup.
func (b *loadedBackup) String() string {
	created := time.Unix(int64(b.info.Created), 0).Format(time.RFC3339)
	return fmt.Sprintf("backup of cluster %s, made by %s at %s", b.header.Cluster, sourceOf(b.info), created)
}

// loadBackup reads a backup from a file, or from in if the name is stdio.
func loadBackup(name string, in io.Reader, errOut io.Writer) (*loadedBackup, error) {
	size := int64(-1)
	if name != stdio {
		if s, err := os.Stat(name); err == nil && s.IsDir() {
			return nil, fmt.Errorf("%s is a directory, not a backup file. If it is a node's data directory, or a copy of one, run: seqd cluster recover --data-dir %s --dry-run",
				name, phrase.ShellPath(name))
		}

		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()

		if s, err := f.Stat(); err == nil {
			size = s.Size()
		}

		in = f
	}

	shown, done := progress("reading the backup", size, errOut)
	info, header, store, cluster, err := codec.ReadBackup(io.TeeReader(in, shown))
	done()

	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}

	return &loadedBackup{
		info:    info,
		header:  header,
		store:   store,
		cluster: cluster,
		archive: recovery.ArchiveOf(cluster),
	}, nil
}

// previewRestore prints what a backup contains, and what restoring it would do.
func previewRestore(name string, b *loadedBackup, options recovery.Options, out io.Writer) error {
	contents := skip.Contents(b.store)
	if b.archive != "" {
		contents += fmt.Sprintf("The cluster was attached to the archive %s, so restoring this file requires --detach.\n",
			b.archive)
	}

	preview := recovery.PreviewRestore(b.info, b.header, b.store, b.cluster, options)
	_, err := fmt.Fprintf(out, "%s: intact %s, up to Raft log entry %d\n%s%sNothing was changed.\n",
		name, b, b.header.Index, contents, preview.Summary())
	return err
}

// restoreDataDir creates the data directory, and reports what it holds.
func restoreDataDir(
	c *config.Restore, b *loadedBackup, options recovery.Options, out, errOut io.Writer,
) (recovery.Founded, error) {
	other := storage.NestedWith(c.DataDir)
	founded, err := recovery.Restore(c.DataDir, c.NodeID, b.info, b.header, b.store, b.cluster, options)
	if err != nil {
		return founded, err
	}

	if other != "" {
		fmt.Fprintf(errOut, "seqd: warning: %s is also a data directory, and was not changed; to use the restored data, start seqd with --data-dir %s\n",
			other, phrase.ShellPath(c.DataDir))
	}
	if _, err := fmt.Fprintf(out, "restored the %s\n", b); err != nil {
		return founded, err
	}

	return founded, printFounded(out, founded)
}
