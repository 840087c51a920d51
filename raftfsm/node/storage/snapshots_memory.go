package storage

import (
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// memorySnapshots is the snapshot store of a node that keeps nothing on disk. The raft library's own in-memory
// store replaces its snapshot as soon as a new one is started, so a leader could send a partial snapshot to a
// follower. This store keeps the old snapshot until the new one is complete.
type memorySnapshots struct {
	mu       sync.Mutex
	complete *raft.InmemSnapshotStore
}

func newMemorySnapshots() *memorySnapshots {
	return &memorySnapshots{complete: raft.NewInmemSnapshotStore()}
}

func (s *memorySnapshots) newest() raft.SnapshotStore {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.complete
}

// List implements raft.SnapshotStore.
func (s *memorySnapshots) List() ([]*raft.SnapshotMeta, error) { return s.newest().List() }

// Open implements raft.SnapshotStore.
func (s *memorySnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	return s.newest().Open(id)
}

// Create implements raft.SnapshotStore.
func (s *memorySnapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	next := raft.NewInmemSnapshotStore()
	sink, err := next.Create(version, index, term, members, membersIndex, trans)
	if err != nil {
		return nil, err
	}
	return &memorySink{SnapshotSink: sink, store: s, next: next}, nil
}

type memorySink struct {
	raft.SnapshotSink
	store *memorySnapshots
	next  *raft.InmemSnapshotStore
}

// Close publishes the snapshot.
func (s *memorySink) Close() error {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.complete = s.next
	return nil
}
