package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// keepSnapshots is the number of snapshots retained on disk.
const keepSnapshots = 2

// snapshotStore wraps raft's file snapshot store. It adds a checksum of the metadata, and ensures that the
// files of a finished snapshot are durable.
type snapshotStore struct {
	raft.SnapshotStore
	path string // Path of the snapshots directory.
}

// openSnapshots opens the snapshot store. Snapshots contain the password verifiers of all roles, so their directory
// must be accessible only to its owner. openSnapshots creates the directory itself, because the raft library would
// make it world-readable. The permissions of the data directory may be too loose to protect it.
func openSnapshots(dir string, logger hclog.Logger) (snapshotStore, error) {
	s := snapshotStore{path: filepath.Join(dir, snapshotsDir)}
	if err := makeSnapshotsDir(dir); err != nil {
		return s, err
	}

	// An older release may have created the directory with loose permissions. Ignore errors, because some file
	// systems do not support chmod.
	_ = os.Chmod(s.path, 0o700)

	var err error
	s.SnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(dir, keepSnapshots, logger)
	return s, err
}

// makeSnapshotsDir creates the directory of the snapshots, unless it exists. It does not create the data directory.
func makeSnapshotsDir(dataDir string) error {
	err := os.Mkdir(filepath.Join(dataDir, snapshotsDir), 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}

	return syncDir(dataDir)
}

// Create implements raft.SnapshotStore. A snapshot's name consists of its term, its index and the current time in
// milliseconds. Two snapshots at the same index could thus get the same name, which would make CHECKPOINT fail. To
// get a new name, Create sleeps for a millisecond if a snapshot at that index already exists.
func (s snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	known, err := s.List()
	if err != nil {
		return nil, err
	}
	if len(known) > 0 && known[0].Index == index && known[0].Term == term {
		time.Sleep(time.Millisecond)
	}

	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, trans)
	if err != nil {
		return nil, err
	}

	begun := &snapshotSink{SnapshotSink: sink, dir: filepath.Join(s.path, sink.ID()+tmpSuffix)}
	sum := metaSum(version, index, term, members, membersIndex)
	if err := writeMetaSum(begun.dir, sum); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}

	return &pacedSink{SnapshotSink: begun, began: time.Now()}, nil
}

// snapshotSink is a snapshot that is being written.
type snapshotSink struct {
	raft.SnapshotSink
	dir   string
	named bool // Close has been called, and has synced the snapshot's directory or canceled the snapshot.
	// unsynced is the number of bytes written since the file was last synced.
	unsynced int
}

// syncEvery is the number of bytes of a snapshot after which its file is synced. Syncing a large file only at the end
// would keep the disk busy for so long that reservations, which must sync the Raft log, would delay clients.
const syncEvery = 2 << 20

// Write implements io.Writer. It syncs the file after every syncEvery bytes.
func (s *snapshotSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	s.unsynced += n
	if err != nil || s.unsynced < syncEvery {
		return n, err
	}

	s.unsynced = 0

	// The raft library does not expose its file, but a sync through any descriptor covers the whole file.
	f, err := os.OpenFile(filepath.Join(s.dir, stateFile), os.O_WRONLY, 0)
	if err != nil {
		return n, err
	}

	return n, errors.Join(f.Sync(), f.Close())
}

// Close finishes the snapshot. The raft library calls it twice. Close syncs the snapshot's directory before the library
// renames the directory to its final name. Without the sync, a power failure could leave a snapshot with a missing
// file, after the log entries that it replaces have been deleted. If the sync fails, Close cancels the snapshot.
func (s *snapshotSink) Close() error {
	if !s.named {
		s.named = true
		if err := syncDir(s.dir); err != nil {
			return errors.Join(err, s.Cancel())
		}
	}

	return s.SnapshotSink.Close()
}

// Writing a snapshot of a million sequences takes a second of CPU time. On a two-core machine, that would delay
// clients. The writer is therefore throttled: after working for the duration paceWork, it sleeps briefly.
const (
	paceWork = time.Millisecond
	// paceRest is the longest that the snapshot writer sleeps. The writer normally sleeps for as long as it has
	// just worked. The sleep is capped because a longer period of work was mostly spent waiting for a CPU.
	paceRest = 2 * time.Millisecond
)

// pacedSink is a snapshot sink that throttles its writer.
type pacedSink struct {
	raft.SnapshotSink
	began time.Time // When the last sleep ended.
}

// Write implements io.Writer.
func (s *pacedSink) Write(b []byte) (int, error) {
	if worked := time.Since(s.began); worked >= paceWork {
		time.Sleep(min(worked, paceRest))
		s.began = time.Now()
	}
	return s.SnapshotSink.Write(b)
}

// snapshotDirs lists the directories of finished snapshots, oldest first. Their names have the form
// term-index-milliseconds.
func (d *Dir) snapshotDirs() ([]string, error) {
	entries, err := os.ReadDir(d.file(snapshotsDir))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var names []string
	for _, e := range entries {
		if e.IsDir() && !strings.HasSuffix(e.Name(), tmpSuffix) {
			names = append(names, e.Name())
		}
	}

	slices.SortFunc(names, func(a, b string) int { return slices.Compare(numbers(a), numbers(b)) })
	return names, nil
}

// numbers returns the parts of a snapshot's name, which are its term, its index and its time.
func numbers(name string) []uint64 {
	var list []uint64
	for part := range strings.SplitSeq(name, "-") {
		n, _ := strconv.ParseUint(part, 10, 64) // A malformed name parses as 0; it cannot be a valid snapshot.
		list = append(list, n)
	}
	return list
}

// SnapshotTime returns a snapshot's creation time, which is the last part of its ID, in Unix milliseconds. It returns
// the zero time if the ID is malformed.
func SnapshotTime(m *raft.SnapshotMeta) time.Time {
	lastPart := m.ID[strings.LastIndexByte(m.ID, '-')+1:]
	ms, err := strconv.ParseInt(lastPart, 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
