package raftlog

import (
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// installable is a log store that keeps the log consistent with the snapshots (Raft paper, Figure 13).
//
// After installing a snapshot from the leader, hashicorp/raft keeps the last entries of the old log, although some may
// never have been committed. If this node later became leader, it would send those entries to lagging followers. This
// store makes the library discard that log, and then makes it forget the log's last entry (see forgetRequest).
//
// The library also knows nothing about the entries that a snapshot has replaced. It cannot look them up, and it takes
// them for new if a delayed request contains them. This store therefore removes them from every request.
type installable struct {
	raft.LogStore
	snapshots   raft.SnapshotStore
	commitIndex func() uint64

	mu sync.Mutex
	// base is the last entry that may be missing from the log, because a snapshot covers it. It only advances.
	base entryID
	// discarded is true while the library remembers the last entry of a log that has been discarded.
	discarded bool
}

// entryID identifies a log entry.
type entryID struct{ index, term uint64 }

func newInstallable(logs raft.LogStore, snapshots raft.SnapshotStore, commitIndex func() uint64) (*installable, error) {
	s := &installable{LogStore: logs, snapshots: snapshots, commitIndex: commitIndex}
	list, err := snapshots.List()
	if err == nil && len(list) > 0 {
		s.base = entryID{list[0].Index, list[0].Term}
	}
	return s, err
}

func (s *installable) state() (base entryID, discarded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.base, s.discarded
}

// advance raises s.base to the given entry. It never lowers it.
func (s *installable) advance(to entryID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if to.index > s.base.index {
		s.base = to
	}
}

func (s *installable) setDiscarded(discarded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.discarded = discarded
}

// IsMonotonic implements raft.MonotonicLogStore. The raft library calls it only after installing a snapshot, and
// deletes the entire log if the result is true. IsMonotonic therefore returns true if the log is inconsistent with
// the snapshot. A consistent log contains the snapshot's last entry or starts after it. The transport withholds a
// snapshot from such a log, but deleting it would lose acknowledged entries, so IsMonotonic does not rely on that.
//
// Despite its name, IsMonotonic changes state: it advances s.base to the snapshot's last entry, and sets s.discarded if
// it returns true. It returns false if it cannot read the log or list the snapshots.
func (s *installable) IsMonotonic() bool {
	list, err := s.snapshots.List()
	if err != nil || len(list) == 0 {
		return false
	}

	end := entryID{list[0].Index, list[0].Term}
	s.advance(end)

	first, firstErr := s.FirstIndex()
	last, lastErr := s.LastIndex()
	if firstErr != nil || lastErr != nil || first > end.index {
		return false
	}

	if last >= end.index {
		var l raft.Log
		if err := s.GetLog(end.index, &l); err != nil || l.Term == end.term {
			return false
		}
	}

	s.setDiscarded(true)
	return true
}

// forgetRequest returns a request from the sender of a that makes the library forget the last entry of a discarded log.
// It returns nil if there is no such entry. That entry can be beyond the snapshot if this node was a partitioned
// leader. Without the request, the library would then vote by that entry, and fail forever to read the entries before
// it.
//
// The library updates its last entry only when it stores one. The request therefore overwrites entry 0, which does not
// exist: GetLog reports a conflict for it, and DeleteRange and StoreLogs do nothing.
func (s *installable) forgetRequest(a *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if _, discarded := s.state(); !discarded {
		return nil
	}
	return &raft.AppendEntriesRequest{RPCHeader: a.RPCHeader, Term: a.Term, Entries: []*raft.Log{{Type: raft.LogNoop}}}
}

// GetLog implements raft.LogStore. See forgetRequest for entry 0.
func (s *installable) GetLog(index uint64, l *raft.Log) error {
	if index == 0 {
		*l = raft.Log{Term: 1}
		return nil
	}
	return s.LogStore.GetLog(index, l)
}

// DeleteRange implements raft.LogStore. Committed entries are deleted only when a snapshot covers them, so if the range
// ends at a committed entry, DeleteRange advances s.base to that entry.
func (s *installable) DeleteRange(first, last uint64) error {
	if first == 0 {
		return nil // The log is empty.
	}

	var l raft.Log
	if last <= s.commitIndex() && s.LogStore.GetLog(last, &l) == nil {
		s.advance(entryID{l.Index, l.Term})
	}

	return s.LogStore.DeleteRange(first, last)
}

// StoreLog implements raft.LogStore.
func (s *installable) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It rejects entries that a snapshot covers, because the library would otherwise
// adopt the old lists of members in them. A successful call replaces the last entry that the library remembers, and so
// clears s.discarded.
func (s *installable) StoreLogs(logs []*raft.Log) error {
	base, discarded := s.state()
	switch first := logs[0].Index; {
	case first == 0:
		// This entry comes from forgetRequest, and is not stored.
	case first <= base.index:
		return fmt.Errorf("log entry %d precedes the end of the snapshot at index %d", first, base.index)
	default:
		if err := s.LogStore.StoreLogs(logs); err != nil {
			return err
		}
	}

	if discarded {
		s.setDiscarded(false)
	}

	return nil
}

// afterSnapshot returns the request without the part that a snapshot covers. That part is committed, so it matches the
// leader's log. If the snapshot covers the request's predecessor (PrevLogEntry), the result is a copy without a
// predecessor, which makes the library skip its consistency check. Any other request is returned as it is.
func (s *installable) afterSnapshot(a *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	base, _ := s.state()
	if a.PrevLogEntry > base.index {
		return a
	}

	covered := min(base.index-a.PrevLogEntry, uint64(len(a.Entries)))
	rest := *a
	rest.PrevLogEntry = 0
	rest.PrevLogTerm = 0
	rest.Entries = a.Entries[covered:]
	return &rest
}
