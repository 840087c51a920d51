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

// snapshotStore is raft's store of snapshots, with what it leaves out: a checksum on the
// label, order, and the certainty that a finished snapshot has its files.
type snapshotStore struct {
	raft.SnapshotStore
	path string // of the folder with the snapshots
}

// openSnapshots keeps other users of the machine out, for snapshots have all roles with
// what proves their passwords. raft would make the folder open to all, and the data folder
// may be one that somebody else has made.
func openSnapshots(dir string, keep int, logger hclog.Logger) (snapshotStore, error) {
	s := snapshotStore{path: filepath.Join(dir, snapshotsDir)}
	err := os.Mkdir(s.path, 0o700)
	if err == nil {
		err = syncDir(dir)
	} else if errors.Is(err, fs.ErrExist) {
		_ = os.Chmod(s.path, 0o700) // made by an earlier release; some file systems have no modes
		err = nil
	}
	if err == nil {
		s.SnapshotStore, err = raft.NewFileSnapshotStoreWithLogger(dir, keep, logger)
	}
	return s, err
}

// errSuperseded refuses a snapshot that is older than the newest. raft can begin one and receive a
// newer one from the leader meanwhile, or a message with an old one may arrive late. raft would
// then forget what it knows of the newer one, and the log does not have the entries that only that
// one covers.
var errSuperseded = errors.New("there is a newer snapshot")

func (s snapshotStore) superseded(index uint64) error {
	known, err := s.List()
	if err == nil && len(known) > 0 && known[0].Index > index {
		err = errSuperseded
	}
	return err
}

// Create keeps snapshots of the same log entry apart. Their names are made of term, index
// and the millisecond; the second of one name would fail when it is renamed over the
// first, and CHECKPOINT with it. So it waits until that millisecond is over.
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
	if err := sealLabel(begun.dir, labelSum(version, index, term, members, membersIndex)); err != nil {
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
	named bool // its files have their names for good
}

// Close finishes it; raft calls it twice. The names of its files are made durable before
// raft renames their folder: a snapshot that lacks one after a power failure would be
// newer than the log.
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

// A snapshot of a million sequences takes a second of work while clients are served. Without
// pauses its writer would have a core to itself for as long as the scheduler allows. On two cores
// that is half of everything, and clients wait. So the writer rests for a moment after each moment
// of work.
const (
	paceWork = time.Millisecond
	paceRest = 2 * time.Millisecond // at most: what it waited for a core was no work
)

// pacedSink is a sink whose writer rests now and then.
type pacedSink struct {
	raft.SnapshotSink
	began time.Time // of the work since the last rest
}

// Write implements io.Writer.
func (s *pacedSink) Write(b []byte) (int, error) {
	if worked := time.Since(s.began); worked >= paceWork {
		time.Sleep(min(worked, paceRest))
		s.began = time.Now()
	}
	return s.SnapshotSink.Write(b)
}
