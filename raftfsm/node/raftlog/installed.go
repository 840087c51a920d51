package raftlog

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// installable is a log store that makes hashicorp/raft discard the old log after installing a snapshot from the
// leader. By default the library keeps the last entries, although some may never have been committed. If this node
// later became leader, it would send those entries to lagging followers as if they were committed.
//
// Discarding the log causes a second problem: the library still remembers the index of the last entry that it
// wrote. That index can be beyond the snapshot if this node was a partitioned leader. The library then tries to
// read the deleted entries, fails, and requests the snapshot again forever. This store therefore returns a
// placeholder with term 0 for each deleted entry. A placeholder conflicts with any entry from the leader, so the
// library overwrites it.
//
// The remembered index cannot help this node win an election. Voters compare terms first, and a quorum already has
// an entry from a later term than the deleted entries.
type installable struct {
	raft.LogStore
	snapshots raft.SnapshotStore

	mu              sync.Mutex
	end             raft.Log // The last entry covered by the snapshot. Only Index and Term are set.
	lastPlaceholder uint64   // Index of the last placeholder entry; 0 if there are none.
}

func newInstallable(logs raft.LogStore, snapshots raft.SnapshotStore) (*installable, error) {
	s := &installable{LogStore: logs, snapshots: snapshots}
	list, err := snapshots.List()
	if err == nil && len(list) > 0 {
		s.end = raft.Log{Index: list[0].Index, Term: list[0].Term}
	}
	return s, err
}

// IsMonotonic implements raft.MonotonicLogStore. The raft library calls it only after installing a snapshot, and
// deletes the entire log if the result is true. IsMonotonic therefore returns true if the log is inconsistent with
// the snapshot. A consistent log contains the snapshot's last entry or starts after it.
func (s *installable) IsMonotonic() bool {
	list, err := s.snapshots.List()
	if err != nil || len(list) == 0 {
		return false
	}
	base := list[0]
	first, err := s.FirstIndex()
	last, failed := s.LastIndex()
	if err != nil || failed != nil || first > base.Index {
		return false
	}
	if last >= base.Index {
		var l raft.Log
		if err := s.GetLog(base.Index, &l); err != nil || l.Term == base.Term {
			return false
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.end, s.lastPlaceholder = raft.Log{Index: base.Index, Term: base.Term}, 0
	if last >= base.Index {
		s.lastPlaceholder = last
	}
	return true
}

// GetLog implements raft.LogStore. Installing a snapshot may have deleted entries that were newer than the
// snapshot. For those entries, GetLog returns a placeholder with term 0.
func (s *installable) GetLog(index uint64, l *raft.Log) error {
	err := s.LogStore.GetLog(index, l)
	if errors.Is(err, raft.ErrLogNotFound) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.end.Index < index && index <= s.lastPlaceholder {
			*l = raft.Log{Index: index}
			return nil
		}
	}
	return err
}

// DeleteRange implements raft.LogStore. If all trailing entries are newer than this node's own snapshot, the raft library
// deletes the snapshot's last entry. A new leader may have to continue from that entry, so afterSnapshot must know it.
func (s *installable) DeleteRange(first, last uint64) error {
	if list, err := s.snapshots.List(); err == nil && len(list) > 0 && list[0].Index == last {
		s.mu.Lock()
		if last > s.end.Index {
			s.end = raft.Log{Index: last, Term: list[0].Term}
		}
		s.mu.Unlock()
	}
	return s.LogStore.DeleteRange(first, last)
}

// StoreLog implements raft.LogStore.
func (s *installable) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. The first write after a snapshot installation also discards the placeholders
// that GetLog returned for deleted entries.
func (s *installable) StoreLogs(logs []*raft.Log) error {
	s.mu.Lock()
	hasPlaceholders, next := s.lastPlaceholder > 0, s.end.Index+1
	s.mu.Unlock()
	if hasPlaceholders && logs[0].Index != next {
		return fmt.Errorf("log entry %d does not directly follow the snapshot at index %d", logs[0].Index, next-1)
	}
	err := s.LogStore.StoreLogs(logs)
	if hasPlaceholders && err == nil {
		s.mu.Lock()
		s.lastPlaceholder = 0
		s.mu.Unlock()
	}
	return err
}

// afterSnapshot adapts a request whose predecessor is the last entry of the snapshot. The raft library would
// look up that entry in the log and fail. Its index and term are known to match, so afterSnapshot sets them to 0, which
// makes the library skip the lookup. Other requests, and nil, are returned unchanged.
func (s *installable) afterSnapshot(a *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if a == nil || a.PrevLogEntry == 0 {
		return a
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.PrevLogEntry != s.end.Index || a.PrevLogTerm != s.end.Term {
		return a
	}
	known := *a
	known.PrevLogEntry, known.PrevLogTerm = 0, 0
	return &known
}
