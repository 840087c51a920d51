package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/codec"
)

// watchedSnapshots is the snapshot store of a running node with a data directory. It remembers what the node has
// written, for CheckRestart, and keeps the node working if the files are deleted.
type watchedSnapshots struct {
	snapshotStore
	dir *Dir

	mu       sync.Mutex
	newest   *raft.SnapshotMeta // The newest snapshot that the node has loaded or finished; nil if there is none.
	missing  bool               // The last check has not found that snapshot.
	failures int                // Number of snapshots that have failed since the last one was finished.
	cause    error              // The error of the last failure.
}

func (w *watchedSnapshots) remembered() *raft.SnapshotMeta {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.newest
}

// List implements raft.SnapshotStore. It never fails, and it lists the newest snapshot even if that has been deleted.
// The node reads the base of its log and its members from that snapshot's metadata. Without them, the node could not be
// elected, so its data could not be backed up.
func (w *watchedSnapshots) List() (list []*raft.SnapshotMeta, _ error) {
	newest := w.remembered()
	if _, err := os.Stat(w.path); err == nil && w.dir.holdsLog() == nil {
		list, _ = w.snapshotStore.List() // The library logs an error, and Create and CheckRestart get it too.
	}

	if newest != nil && (len(list) == 0 || list[0].Index < newest.Index) {
		list = slices.Insert(list, 0, newest)
	}

	return list, nil
}

// Create implements raft.SnapshotStore. If the directory of the snapshots has been deleted, it creates that again. It
// fails if the data directory no longer holds the open log file (see Dir.holdsLog). Every error counts as a failed
// snapshot.
func (w *watchedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, trans raft.Transport) (sink raft.SnapshotSink, err error) {
	err = w.dir.holdsLog()
	if err == nil {
		err = makeSnapshotsDir(w.dir.path)
	}
	if err == nil {
		sink, err = w.snapshotStore.Create(version, index, term, members, membersIndex, trans)
	}
	if err != nil {
		w.ended(nil, err)
		return nil, err
	}

	meta := raft.SnapshotMeta{
		Version:            version,
		ID:                 sink.ID(),
		Index:              index,
		Term:               term,
		Configuration:      members,
		ConfigurationIndex: membersIndex,
	}
	return &watchedSink{SnapshotSink: sink, store: w, meta: meta}, nil
}

// Open implements raft.SnapshotStore. The library verifies the checksum, which CheckRestart does not. If the newest
// snapshot cannot be opened, it counts as one failed snapshot, however often Raft tries to send it.
func (w *watchedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, contents, err := w.snapshotStore.Open(id)

	w.mu.Lock()
	defer w.mu.Unlock()

	if err != nil && w.newest != nil && w.newest.ID == id {
		w.failures = max(w.failures, 1)
	}

	return meta, contents, err
}

// ended records that a snapshot has been finished, or has failed with err.
func (w *watchedSnapshots) ended(meta *raft.SnapshotMeta, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.cause = err
	if err != nil {
		w.failures++
		return
	}

	w.failures = 0
	w.missing = false
	if w.newest == nil || meta.Index >= w.newest.Index {
		w.newest = meta
	}
}

// failure returns an error if the last snapshot and the attempt to repeat it have both failed.
func (w *watchedSnapshots) failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.failures < 2 {
		return nil
	}

	return fmt.Errorf("its snapshots keep failing: %w", w.cause)
}

// LacksSnapshot reports whether the last snapshot has failed or cannot be opened, or CheckRestart has found it
// missing. The node should then take another. Even if a restart would not need it, a follower may.
func (s *Store) LacksSnapshot() bool {
	if s.watched == nil {
		return false
	}

	s.watched.mu.Lock()
	defer s.watched.mu.Unlock()
	return s.watched.failures > 0 || s.watched.missing
}

// watchedSink reports the first failure of a snapshot, or its completion.
type watchedSink struct {
	raft.SnapshotSink
	store *watchedSnapshots
	meta  raft.SnapshotMeta
	end   sync.Once
}

// Write implements io.Writer.
func (s *watchedSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	s.meta.Size += int64(n)
	if err != nil {
		s.end.Do(func() { s.store.ended(nil, err) })
	}
	return n, err
}

var errCanceled = errors.New("the server log has the error")

// Cancel implements raft.SnapshotSink. A canceled snapshot counts as a failure.
func (s *watchedSink) Cancel() error {
	s.end.Do(func() { s.store.ended(nil, errCanceled) })
	return s.SnapshotSink.Cancel()
}

// Close implements io.Closer.
func (s *watchedSink) Close() error {
	err := s.SnapshotSink.Close()
	s.end.Do(func() { s.store.ended(new(s.meta), err) })
	return err
}

// checkSnapshots returns an error if the newest snapshot is missing from the disk and a restart would need it. A
// restart does not need it while the log has all entries since an older snapshot, or since the beginning. Either way,
// checkSnapshots records for LacksSnapshot whether the snapshot is missing.
func (s *Store) checkSnapshots() error {
	newest := s.watched.remembered()
	base, err := s.Dir.lastSnapshotIndex()
	if err != nil || newest == nil {
		return err
	}

	s.watched.mu.Lock()
	s.watched.missing = base < newest.Index
	s.watched.mu.Unlock()

	for index := newest.Index; index > base; index-- {
		var l raft.Log
		err := s.log.GetLog(index, &l)
		contradictsSnapshot := index == newest.Index && l.Term != newest.Term
		if err != nil || contradictsSnapshot {
			return fmt.Errorf("the snapshot %s has been deleted or replaced", filepath.Join(s.watched.path, newest.ID))
		}
	}

	return nil
}

// lastSnapshotIndex returns the index of the last entry in the snapshot that a restart would load, or 0 if there is
// none. It skips damaged snapshots, but fails at a snapshot that it cannot access or that belongs to another cluster.
// Unlike findSnapshot, it reads only the header of the contents.
func (d *Dir) lastSnapshotIndex() (uint64, error) {
	names, err := d.snapshotDirs()
	if err != nil {
		return 0, err
	}

	for _, name := range slices.Backward(names) {
		dir := filepath.Join(d.file(snapshotsDir), name)
		meta, cluster, err := glanceAtSnapshot(dir)
		switch {
		case isAccessError(err):
			return 0, err
		case err != nil: // A restart would try the next one.
		case cluster != d.identity.Cluster:
			return 0, fmt.Errorf("the snapshot %s belongs to another cluster", dir)
		default:
			return meta.Index, nil
		}
	}

	return 0, nil
}

// glanceAtSnapshot checks the metadata and the size of the snapshot in dir, and returns the ID of its cluster.
func glanceAtSnapshot(dir string) (meta raft.SnapshotMeta, cluster string, err error) {
	b, err := os.ReadFile(filepath.Join(dir, metaFile))
	if err == nil {
		err = json.Unmarshal(b, &meta)
	}
	if err == nil {
		err = checkMeta(dir, &meta)
	}
	if err != nil {
		return meta, "", err
	}

	state, err := os.Open(filepath.Join(dir, stateFile))
	if err != nil {
		return meta, "", err
	}
	defer state.Close()

	h, err := codec.ReadHeader(state)
	return meta, h.Cluster, err
}
