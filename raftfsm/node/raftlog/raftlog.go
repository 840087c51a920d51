// Package raftlog is the Raft log as hashicorp/raft sees it. It adds four layers to a store of log entries, which may
// be on disk or in memory. The layers keep their own state only in memory. From the outermost to the innermost:
//
//   - installed.go discards a log that conflicts with a snapshot from the leader.
//   - read_ahead.go limits how far Raft reads ahead of the state machine.
//   - receipts.go records when each entry arrived, for the leader lease.
//   - bounds.go limits the size of the log in bytes, and caches the newest entries.
package raftlog

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// Config describes the stored log, and the parts of the node that the layers consult.
type Config struct {
	Store raft.LogStore
	Last  uint64 // Index of the last entry in Store.
	Sizes []int  // Sizes in bytes of the newest entries in Store, in log order.

	Snapshots raft.SnapshotStore
	FSM       StateMachine
	Now       func() time.Duration // The clock of the leader lease.
	// CommittedAsLeader reports whether this node is the leader and has committed the entry with the given index.
	CommittedAsLeader func(index uint64) bool

	// Budget overrides the minimum size limit of the log, in bytes, unless it is 0.
	Budget int64
	// OverBudget is called when the log may need a snapshot. It must not block or use the log. See Log.NeedsSnapshot.
	OverBudget func()
}

// Log is the raft.LogStore that a node passes to Raft.
type Log struct {
	*installable
	readAhead   *readAhead
	receipts    *receipts
	bounded     *boundedLog
	leastBudget int64 // In bytes.
}

// The library detects this interface by a type assertion.
var _ raft.MonotonicLogStore = (*Log)(nil)

// New wraps c.Store in all layers.
func New(c Config) (_ *Log, err error) {
	l := &Log{leastBudget: cmp.Or(c.Budget, logBudget)}
	l.bounded = newBoundedLog(c.Store, l.leastBudget, c.Last, c.Sizes, c.OverBudget)
	l.receipts = &receipts{LogStore: l.bounded, now: c.Now}
	l.readAhead = &readAhead{LogStore: l.receipts, sizes: l.bounded, limit: l.leastBudget, fsm: c.FSM, committedAsLeader: c.CommittedAsLeader}
	if l.installable, err = newInstallable(l.readAhead, c.Snapshots); err != nil {
		return nil, err
	}
	return l, nil
}

// Admit adapts a request from the leader to this log. Raft must receive the first result in place of the request, and
// then the second result, unless that is nil.
func (l *Log) Admit(a *raft.AppendEntriesRequest) (first, second *raft.AppendEntriesRequest) {
	first, second = l.readAhead.limitCommit(a), l.readAhead.repeatAfter(a)
	return l.afterSnapshot(first), l.afterSnapshot(second)
}

// DeleteRange implements raft.LogStore. It refuses to replace entries that the state machine has applied. A leader asks
// for that only if nodes with reverted disks have elected it. This node's state would then no longer match its log, and
// could spread if it became the leader.
func (l *Log) DeleteRange(first, last uint64) error {
	if oldest, _ := l.FirstIndex(); oldest != 0 && oldest < first && first <= l.readAhead.fsm.Applied() {
		return fmt.Errorf("the leader lacks the committed entry %d, so the disks of other nodes were reverted; see docs/backup-and-recovery.md", first)
	}
	return l.installable.DeleteRange(first, last)
}

// Stored reads a committed entry. Unlike GetLog, it never waits for the state machine.
func (l *Log) Stored(index uint64, entry *raft.Log) error { return l.bounded.GetLog(index, entry) }
