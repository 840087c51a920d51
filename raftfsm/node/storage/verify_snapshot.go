package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/raftfsm/codec"
)

// brokenSnapshot is a snapshot that cannot be read. Its index and term fields identify the last log entry that it
// covered.
type brokenSnapshot struct {
	name        string
	index, term uint64
	err         error
}

// findSnapshot finds the newest intact snapshot. Older corrupt snapshots are harmless. A newer corrupt snapshot is
// harmless only if the log still has its entries; checkLogCoversBroken verifies that later.
//
// It sets c.snapshot, adds the newer corrupt snapshots to c.broken, and adds those and any incomplete older ones to
// c.orphans. It fails, instead of trying an older snapshot, if a snapshot is inaccessible, was written by a newer
// release, or belongs to another cluster.
func (c *contents) findSnapshot(d *Dir) error {
	names, err := d.snapshotDirs()
	if err != nil || len(names) == 0 {
		return err
	}

	// Errors are returned, so nothing needs to be logged.
	store, err := raft.NewFileSnapshotStoreWithLogger(d.path, len(names), hclog.NewNullLogger())
	if err != nil {
		return err
	}

	for _, name := range slices.Backward(names) {
		if c.snapshot != nil {
			if !snapshotHasAllFiles(d, store, name) {
				c.orphans = append(c.orphans, name)
			}
			continue
		}

		meta, err := verifySnapshotFile(d, store, name)
		switch {
		case err == nil:
			c.snapshot = meta
		case errors.Is(err, errNewer) || errors.Is(err, errOtherCluster) || isAccessError(err):
			return fmt.Errorf("snapshot %s: %w", name, err)
		default:
			parts := append(numbers(name), 0, 0) // A malformed name may have too few parts.
			c.broken = append(c.broken, brokenSnapshot{name: name, term: parts[0], index: parts[1], err: err})
			c.orphans = append(c.orphans, name)
		}
	}

	return nil
}

// verifySnapshotFile validates a snapshot's metadata and header, and returns the metadata. It leaves nothing open.
// Opening the snapshot also makes raft verify the checksum of its contents.
func verifySnapshotFile(d *Dir, store *raft.FileSnapshotStore, name string) (*raft.SnapshotMeta, error) {
	meta, in, err := store.Open(name)
	if err != nil {
		return nil, err
	}
	defer in.Close()

	h, err := codec.ReadHeader(in)
	switch {
	case errors.Is(err, codec.ErrDamaged):
		return nil, err
	case err != nil:
		// The checksum matches, so the snapshot is not corrupt. A newer release must have written it.
		return nil, fmt.Errorf("%w: %w", errNewer, err)
	case meta.ID != name || !strings.HasPrefix(name, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)):
		return nil, fmt.Errorf("%w: the snapshot's name does not match its metadata (entry %d, term %d)",
			errDamagedFile, meta.Index, meta.Term)
	case h.Cluster != d.identity.Cluster:
		return nil, fmt.Errorf("%w: the snapshot has cluster ID %s, but %s has cluster ID %s",
			errOtherCluster, h.Cluster, identityFile, d.identity.Cluster)
	case h.Index > meta.Index:
		return nil, fmt.Errorf("the snapshot's contents end at Raft log entry %d, "+
			"but its metadata specifies entry %d", h.Index, meta.Index)
	}

	return meta, checkMeta(filepath.Join(d.file(snapshotsDir), name), meta)
}

// snapshotHasAllFiles reports whether a snapshot has all of its files. The raft library deletes old snapshots file by
// file, so a crash can leave only some of the files.
func snapshotHasAllFiles(d *Dir, store *raft.FileSnapshotStore, name string) bool {
	list, err := store.List()
	if err != nil {
		return true // When in doubt, keep the snapshot.
	}

	for _, meta := range list {
		if meta.ID == name {
			state, err := os.Stat(filepath.Join(d.file(snapshotsDir), name, stateFile))
			return err == nil && state.Size() == meta.Size
		}
	}

	return false
}

// checkLogCoversBroken returns an error unless the data in the corrupt snapshots can be rebuilt from the Raft log. The
// log must contain every entry between the newest intact snapshot and the newest corrupt one. Each corrupt snapshot
// that the log covers gets a warning in c.notes.
func (c *contents) checkLogCoversBroken(s *logStore) error {
	for _, b := range c.broken {
		if c.first == 0 || c.last < b.index {
			return c.missing(fmt.Errorf("%w: the Raft log ends at entry %d, "+
				"so the damaged snapshot cannot be rebuilt from it", errDamagedFile, c.last))
		}

		var l raft.Log
		if err := s.GetLog(b.index, &l); err != nil || l.Term != b.term {
			mismatch := fmt.Errorf("%w: log entry %d does not match the snapshot", errDamagedFile, b.index)
			return c.missing(errors.Join(mismatch, err))
		}

		note := fmt.Sprintf("snapshot %s is damaged (%v); no data is lost, because the Raft log still has its entries",
			b.name, b.err)
		c.notes = append(c.notes, note)
	}

	return nil
}

// The method missing takes an error about missing log entries, and appends the errors of any corrupt snapshots. A
// corrupt snapshot is the likely cause, because it held the data of those entries.
func (c *contents) missing(err error) error {
	for _, b := range c.broken {
		err = fmt.Errorf("snapshot %s: %w; %w", b.name, b.err, err)
	}
	return err
}
