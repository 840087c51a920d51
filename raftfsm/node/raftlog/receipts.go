package raftlog

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// receipts is a log store that records when this node received each of the newest entries.
//
// A new leader must wait for the previous leader's lease to expire. It counts the lease's duration from the time at
// which it received the lease entry (see lease.Waiter). This is safe, because the previous leader started counting
// earlier, before it proposed the entry. Counting from when the entry is applied would delay failover. A follower
// may not apply the last entry until after its own election.
type receipts struct {
	raft.LogStore
	now func() time.Duration

	mu    sync.Mutex
	times [receiptsKept]receipt
}

type receipt struct {
	index uint64
	at    time.Duration
}

// receiptsKept is the number of recent entries whose time of receipt is remembered.
const receiptsKept = 1024

// StoreLog implements raft.LogStore.
func (r *receipts) StoreLog(l *raft.Log) error { return r.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. An entry that overwrites another gets a new time of receipt.
func (r *receipts) StoreLogs(logs []*raft.Log) error {
	now := r.now()

	r.mu.Lock()
	for _, l := range logs {
		r.times[l.Index%receiptsKept] = receipt{l.Index, now}
	}
	r.mu.Unlock()

	return r.LogStore.StoreLogs(logs)
}

// ReceivedAt returns the time at which this node received the log entry at index. If that is no longer known, it
// returns the current time. A later time is safe, because it only makes a new leader wait longer for the previous
// leader's lease to expire.
func (l *Log) ReceivedAt(index uint64) time.Duration {
	r := l.receipts
	r.mu.Lock()
	defer r.mu.Unlock()

	if x := r.times[index%receiptsKept]; x.index == index {
		return x.at
	}
	return r.now()
}
