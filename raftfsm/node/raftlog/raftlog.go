// Package raftlog is the Raft log as hashicorp/raft sees it. It adds four layers to a store of log entries, which may
// be on disk or in memory. The layers keep their own state only in memory. From the outermost to the innermost:
//
//   - installed.go keeps the log consistent with the snapshots.
//   - read_ahead.go limits how far Raft reads ahead of the state machine.
//   - receipts.go records when each entry arrived, for the leader lease.
//   - bounds.go limits the size of the log in bytes, and caches the newest entries.
//
// Every request from a leader passes through [Log.Admit], which adapts it to these layers. It also rejects a leader
// that lacks committed entries (committed.go). [Log.GetLog] makes a leader send its snapshot to a new node
// (history.go).
package raftlog

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Config describes the stored log, and the parts of the node that the layers consult.
type Config struct {
	Store raft.LogStore
	Last  uint64 // Index of the last entry in Store.
	Sizes []int  // Sizes in bytes of the newest entries in Store, in log order.
	// CommitIndex and CommitTerm name an entry that an earlier process knew to be committed. They may be zero.
	CommitIndex, CommitTerm uint64

	Snapshots raft.SnapshotStore
	FSM       StateMachine
	Now       func() time.Duration // The clock of the leader lease.
	// Lost is called with the proof that the cluster has lost commits. The node must then leave the cluster.
	Lost func(*LostCommit)
	// LacksSnapshot reports whether the newest snapshot may be missing or damaged. It must not be nil on a leader.
	LacksSnapshot func() bool

	// Budget overrides the minimum size limit of the log, in bytes, unless it is 0.
	Budget int64
	// OverBudget is called when the log may need a snapshot. It must not block or use the log. See Log.NeedsSnapshot.
	OverBudget func()
}

// Log is the raft.LogStore that a node passes to Raft.
type Log struct {
	*installable
	readAhead     *readAhead
	receipts      *receipts
	bounded       *boundedLog
	leastBudget   int64                // In bytes.
	raft          atomic.Pointer[Raft] // Nil until Attach is called.
	lost          func(*LostCommit)
	lacksSnapshot func() bool
	recalled      uint64 // Config.CommitIndex if the log has that entry, and otherwise 0.
}

// Raft is the part of raft.Raft that the log uses.
type Raft interface {
	State() raft.RaftState
	CurrentTerm() uint64
	CommitIndex() uint64
	ReloadableConfig() raft.ReloadableConfig
	ReloadConfig(raft.ReloadableConfig) error
}

// The library detects this interface by a type assertion.
var _ raft.MonotonicLogStore = (*Log)(nil)

// New wraps c.Store in all layers.
func New(c Config) (_ *Log, err error) {
	l := &Log{leastBudget: cmp.Or(c.Budget, logBudget), lost: c.Lost, lacksSnapshot: c.LacksSnapshot}
	l.bounded = newBoundedLog(c.Store, l.leastBudget, c.Last, c.Sizes, c.OverBudget)
	l.receipts = &receipts{LogStore: l.bounded, now: c.Now}
	l.readAhead = &readAhead{
		LogStore:          l.receipts,
		sizes:             l.bounded,
		limit:             l.leastBudget,
		fsm:               c.FSM,
		committedAsLeader: l.committedAsLeader,
	}

	l.installable, err = newInstallable(l.readAhead, c.Snapshots, l.commitIndex)
	if err != nil {
		return nil, err
	}

	var entry raft.Log
	if c.CommitIndex > 0 && l.Stored(c.CommitIndex, &entry) == nil && entry.Term == c.CommitTerm {
		l.recalled = c.CommitIndex
	}

	return l, nil
}

// Attach gives the log access to the Raft instance that uses it. It must be called before Admit.
func (l *Log) Attach(r Raft) {
	l.raft.Store(&r)
	l.adjustLimits(r)
}

func (l *Log) committedAsLeader(index uint64) bool {
	r := l.raft.Load()
	return r != nil && (*r).State() == raft.Leader && index <= (*r).CommitIndex()
}

func (l *Log) commitIndex() uint64 {
	if r := l.raft.Load(); r != nil {
		return (*r).CommitIndex()
	}
	return 0
}

// knownCommit returns the highest index that Raft or an earlier process has seen committed.
func (l *Log) knownCommit() uint64 { return max(l.commitIndex(), l.recalled) }

// Admit returns the requests that Raft must handle, in order, in place of a request from a leader. The response to the
// last one answers the leader. Raft must not be handling another request that can change its log.
func (l *Log) Admit(a *raft.AppendEntriesRequest) ([]*raft.AppendEntriesRequest, error) {
	commit := l.knownCommit() // Read before the term, so that no later term has committed it.
	if a.Term < (*l.raft.Load()).CurrentTerm() {
		return []*raft.AppendEntriesRequest{a}, nil // Raft rejects it.
	}
	if proof := l.checkCommitted(a, commit); proof != nil {
		l.lost(proof)
		return nil, proof
	}

	var requests []*raft.AppendEntriesRequest
	if forget := l.forgetRequest(a); forget != nil {
		requests = append(requests, forget)
	}
	if repeat := l.readAhead.repeatAt(a); repeat != nil {
		requests = append(requests, l.afterSnapshot(repeat))
	}

	return append(requests, l.afterSnapshot(l.readAhead.limitCommit(a))), nil
}

// Stored reads an entry. Unlike GetLog, it never waits for the state machine.
func (l *Log) Stored(index uint64, entry *raft.Log) error { return l.bounded.GetLog(index, entry) }
