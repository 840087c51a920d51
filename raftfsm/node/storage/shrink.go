package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"go.etcd.io/bbolt"
)

// A bolt file never shrinks: deleted pages are reused for new entries but are not returned to the file system. At
// startup, a large and mostly empty log file is therefore compacted into a copy. The copy replaces the original
// only when it is complete and synced. A partial copy left by a crash is removed.
const (
	shrinkAbove = 32 << 20
	shrinkShare = 4 // Shrink only if at most a quarter of the file is in use.
	// shrinkTxBytes limits the size of each transaction that writes the copy, because bolt keeps a transaction in
	// memory until it commits.
	shrinkTxBytes = 16 << 20
)

// shrink removes a leftover copy, and compacts the log file if that saves enough space. It skips compaction unless the
// disk has room for twice the file's records in addition to reserveBytes. If compaction fails, shrink only logs a
// warning, and the node starts with the original file.
func (c *contents) shrink(d *Dir, free func() (free, total uint64, err error), logger *slog.Logger) error {
	if err := os.RemoveAll(d.file(copiedFile)); err != nil {
		return err
	}

	info, err := os.Stat(d.file(logFile))
	if err != nil {
		return err
	}
	if info.Size() < shrinkAbove || c.bytes > info.Size()/shrinkShare {
		return nil
	}

	needed := reserveBytes + 2*uint64(c.bytes)
	if space, _, err := free(); err != nil || space < needed {
		return nil
	}

	began := time.Now()
	size, err := c.copyLog(d.file(logFile), d.file(copiedFile))
	if err == nil {
		err = os.Rename(d.file(copiedFile), d.file(logFile))
	}
	if err != nil {
		logger.Warn("could not shrink the Raft log file", "bytes", info.Size(), "error", err)
		return os.RemoveAll(d.file(copiedFile))
	}

	logger.Info("shrank the Raft log file",
		"old_bytes", info.Size(),
		"new_bytes", size,
		"took", time.Since(began).Round(time.Millisecond).String())
	return syncDir(d.path)
}

// copyLog writes a compacted, durable copy of the log file, verifies that it has every record, and returns its
// size.
func (c *contents) copyLog(from, to string) (size int64, err error) {
	defer recoverAsError(&err)()

	old, err := bbolt.Open(from, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return 0, err
	}
	defer old.Close()

	// Do not sync after each transaction. A single sync at the end is sufficient.
	copied, err := bbolt.Open(to, 0o600, &bbolt.Options{
		NoSync:         true,
		NoGrowSync:     true,
		NoFreelistSync: true,
		FreelistType:   bbolt.FreelistMapType,
	})
	if err != nil {
		return 0, err
	}

	err = bbolt.Compact(copied, old, shrinkTxBytes)
	err = errors.Join(err, copied.Sync(), copied.Close())
	if err != nil {
		return 0, err
	}

	var again contents
	if err := checkBolt(to, again.record); err != nil {
		return 0, err
	}
	if again.bytes != c.bytes || again.sum != c.sum {
		return 0, fmt.Errorf("the compacted copy of the Raft log differs from the original "+
			"(%d bytes of records in the copy, %d in the original)", again.bytes, c.bytes)
	}

	info, err := os.Stat(to)
	if err != nil {
		return 0, err
	}

	return info.Size(), nil
}
