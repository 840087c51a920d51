package storage

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
)

// cleanUp removes incomplete and corrupt snapshots from the data directory, including the temporary files of incoming
// snapshots. It also logs a warning for each harmless corruption that the startup check found.
func (c *contents) cleanUp(d *Dir, logger *slog.Logger) error {
	for _, note := range c.notes {
		logger.Warn("found recoverable damage in the data directory", "damage", note)
	}

	entries, err := os.ReadDir(d.file(snapshotsDir))
	if err != nil && !os.IsNotExist(err) {
		return err
	}

	for _, e := range entries {
		if e.IsDir() && strings.HasSuffix(e.Name(), tmpSuffix) {
			c.orphans = append(c.orphans, e.Name())
		}
	}

	orphans, _ := filepath.Glob(d.file(incomingPrefix + "*")) // Glob fails only on a malformed pattern.
	for _, name := range c.orphans {
		orphans = append(orphans, filepath.Join(d.file(snapshotsDir), name))
	}

	for _, path := range orphans {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}

	return nil
}

// cleanUpLog deletes the Raft log entries that the startup check found to be obsolete. For example, a snapshot from
// the leader may have replaced entries that were never committed. If this node kept those entries and later became
// leader, it would send them to lagging followers.
func (c *contents) cleanUpLog(logs raft.LogStore) error {
	if c == nil {
		return nil
	}

	from, err := logs.FirstIndex()
	if err != nil || from == c.first {
		return err
	}

	to := c.first - 1
	if c.first == 0 {
		to, err = logs.LastIndex()
		if err != nil {
			return err
		}
	}

	return logs.DeleteRange(from, to)
}

// entrySizes returns the index of the last Raft log entry, and the size of each entry in bytes. It leaves out the
// obsolete entries that cleanUpLog deletes at startup.
func (c *contents) entrySizes() (last uint64, sizes []int) {
	if c == nil || c.first == 0 {
		return 0, nil
	}

	// Take one size for each entry from c.first to c.last. With a simulated disk, c.sizes is empty, so max keeps
	// the slice index from becoming negative.
	count := int(c.last - c.first + 1)
	obsolete := max(0, len(c.sizes)-count)
	return c.last, c.sizes[obsolete:]
}
