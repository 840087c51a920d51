package node

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// snapshotStore wraps raft's file snapshot store. It adds a checksum of the metadata, rejects snapshots older than
// the newest one, and ensures that the files of a finished snapshot are durable.
type snapshotStore struct {
	raft.SnapshotStore
	path string // Path of the snapshots directory.
}

// openSnapshots opens the snapshot store. It makes the snapshot directory accessible only to the operating system
// user, because snapshots contain the password verifiers of all roles. The raft library would create the directory
// world-readable, and the data directory itself may have been created with loose permissions.
func openSnapshots(dir string, keep int, logger hclog.Logger) (snapshotStore, error) {
	s := snapshotStore{path: filepath.Join(dir, snapshotsDir)}
	err := os.Mkdir(s.path, 0o700)
	if err == nil {
		err = syncDir(dir)
	} else if errors.Is(err, fs.ErrExist) {
		// An older release may have created the directory with loose permissions. Ignore errors, because some file
		// systems do not support chmod.
		_ = os.Chmod(s.path, 0o700)
		err = nil
	}
	if err == nil {
		s.SnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(dir, keep, logger)
	}
	return s, err
}

// errSuperseded rejects a snapshot that is older than the newest stored snapshot. This happens when a node receives
// a snapshot from the leader while it is writing its own, or when an old snapshot arrives late. If the older
// snapshot were accepted, the raft library would forget the newer one. The entries between the two would then be
// lost, because they are not in the log.
var errSuperseded = errors.New("a newer snapshot already exists")

func (s snapshotStore) superseded(index uint64) error {
	known, err := s.List()
	if err == nil && len(known) > 0 && known[0].Index > index {
		err = errSuperseded
	}
	return err
}

// Create implements raft.SnapshotStore. A snapshot's name consists of its term, its index and the current time in
// milliseconds. Two snapshots of the same entry in the same millisecond would get the same name and make CHECKPOINT
// fail. Create therefore sleeps for a millisecond if the entry already has a snapshot.
func (s snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	known, err := s.List()
	if err == nil {
		err = s.superseded(index)
	}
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
	begun := &snapshotSink{SnapshotSink: sink, store: s, index: index, dir: filepath.Join(s.path, sink.ID()+tmpSuffix)}
	if err := writeMetaSum(begun.dir, metaSum(version, index, term, members, membersIndex)); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return &pacedSink{SnapshotSink: begun, began: time.Now()}, nil
}

// snapshotSink is a snapshot that is being written.
type snapshotSink struct {
	raft.SnapshotSink
	store snapshotStore
	index uint64
	dir   string
	named bool // The snapshot's directory has been synced.
}

// Close finishes the snapshot. The raft library calls it twice. Close syncs the snapshot's directory before the
// library renames the directory to its final name. Without the sync, a power failure could leave a snapshot with a
// missing file, after the log entries that it replaces have been deleted.
func (s *snapshotSink) Close() error {
	err := s.store.superseded(s.index)
	if err == nil && !s.named {
		err = syncDir(s.dir)
		s.named = true
	}
	if err != nil {
		return errors.Join(err, s.Cancel())
	}
	return s.SnapshotSink.Close()
}

// Writing a snapshot of a million sequences takes a second of CPU time while clients are being served. Unthrottled,
// the writer would occupy a core for as long as the scheduler allows, which delays clients on a two-core machine.
// The writer therefore sleeps each time it has worked for the duration paceWork.
const (
	paceWork = time.Millisecond
	// The writer sleeps as long as it has worked, but at most this long. A longer stretch of work was mostly spent
	// waiting for a CPU.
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
