package main

import (
	"fmt"
	"io"
	"os"
	"time"

	"seqd/cmd/seqd/config"
	"seqd/protocol/phrase"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/skip"
)

// restore implements the command "seqd restore", which creates a data directory from a backup.
func restore(c *config.Restore, in io.Reader, out, errOut io.Writer) error {
	size := int64(-1)
	if c.File != stdio {
		f, err := os.Open(c.File)
		if err != nil {
			return err
		}
		defer f.Close()

		if s, err := f.Stat(); err == nil {
			size = s.Size()
		}

		in = f
	}

	shown, done := progress("reading the backup", size, errOut)
	info, h, store, cluster, err := codec.ReadBackup(io.TeeReader(in, shown))
	done()

	if err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}

	target, options := recovery.ArchiveOf(cluster), recovery.Options{Skip: c.Skip, Hold: c.Hold}
	backup := fmt.Sprintf("backup of cluster %s, made by %s at %s", h.Cluster, sourceOf(info), time.Unix(int64(info.Created), 0).Format(time.RFC3339))
	if c.DryRun {
		contents := skip.Contents(store)
		if target != "" {
			contents += fmt.Sprintf("The cluster was attached to the archive %s, so restoring this file requires --detach.\n", target)
		}
		_, err := fmt.Fprintf(out, "%s: intact %s, up to Raft log entry %d\n%s%sNothing was changed.\n",
			c.File, backup, h.Index, contents, recovery.PreviewRestore(info, h, store, cluster, options).Summary())
		return err
	}

	if err := requireDetach(h.Cluster, target, c.Detach); err != nil {
		return err
	}

	return writeAsOwner(c.DataDir, 0o700, func() error {
		other := storage.NestedWith(c.DataDir)
		founded, err := recovery.Restore(c.DataDir, c.NodeID, info, h, store, cluster, options)
		if err != nil {
			return err
		}
		if other != "" {
			fmt.Fprintf(errOut, "seqd: warning: %s is also a data directory, and was not changed; to use the restored data, start seqd with --data-dir %s\n",
				other, phrase.ShellPath(c.DataDir))
		}
		if _, err := fmt.Fprintf(out, "restored the %s\n", backup); err != nil {
			return err
		}
		defer warnDetached(target, errOut)

		if err := printFounded(out, founded); err != nil {
			return err
		}

		alternative := testCopy
		if info.Node == archiveNode {
			alternative = rehearsal
		}

		_, err = io.WriteString(out, alternative)
		return err
	})
}
