package storage

import (
	"errors"

	"github.com/hashicorp/raft"
)

// ErrSuperseded rejects a snapshot that is older than the newest stored snapshot. For example, a node may receive a
// snapshot from the leader while it is still writing its own. If the older snapshot were accepted, the raft library
// would forget the newer one (hashicorp/raft issue 248). The changes between the two snapshots would be lost, because
// they are not in the log.
var ErrSuperseded = errors.New("a newer snapshot already exists")

// orderedSnapshots is a snapshot store in which snapshots are finished in the order of their indexes.
type orderedSnapshots struct {
	raft.SnapshotStore
	// finishing is a semaphore, so that a snapshot cannot overtake one that is waiting for the disk. It is not a mutex,
	// because the simulation's clock stops while a goroutine waits for a mutex.
	finishing chan struct{}
}

func inOrder(s raft.SnapshotStore) orderedSnapshots {
	return orderedSnapshots{SnapshotStore: s, finishing: make(chan struct{}, 1)}
}

// superseded returns ErrSuperseded if the store has a snapshot with a higher index than the given one.
func (s orderedSnapshots) superseded(index uint64) error {
	known, err := s.List()
	if err != nil {
		return err
	}
	if len(known) > 0 && known[0].Index > index {
		return ErrSuperseded
	}
	return nil
}

// Create implements raft.SnapshotStore. It returns ErrSuperseded if a snapshot with a higher index exists.
func (s orderedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration,
	membersIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	if err := s.superseded(index); err != nil {
		return nil, err
	}

	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, trans)
	if err != nil {
		return nil, err
	}

	return orderedSink{SnapshotSink: sink, store: s, index: index}, nil
}

type orderedSink struct {
	raft.SnapshotSink
	store orderedSnapshots
	index uint64
}

// Close finishes the snapshot. If a snapshot with a higher index was finished in the meantime, Close instead cancels
// this one and returns ErrSuperseded.
func (s orderedSink) Close() error {
	s.store.finishing <- struct{}{}
	defer func() { <-s.store.finishing }()

	if err := s.store.superseded(s.index); err != nil {
		return errors.Join(err, s.Cancel())
	}
	return s.SnapshotSink.Close()
}
