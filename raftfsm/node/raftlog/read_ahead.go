package raftlog

import (
	"context"
	"sort"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// When the commit index jumps, as it does after a restart, hashicorp/raft reads thousands of entries into a queue for
// the state machine, whatever their size. The log can be larger than the state, so that queue could double a node's
// memory. This file limits the entries that have been read but not applied to about the minimum budget of the log:
//
//   - A follower passes a lower commit index to the library than the leader has sent, and raises it as the state
//     machine advances. A lower commit index is always safe, and the follower keeps responding to the leader.
//   - A leader computes its own commit index, so it waits in GetLog instead. Only a new leader can lag that far, and
//     it does not serve requests until it has applied its log. Heartbeats are sent by other goroutines.
//
// A leader can always read one batch, whatever the size of its entries.
const (
	// ReadBatch is the number of entries that the library reads before it passes any of them to the state machine.
	ReadBatch = 64
	// readTimeout is the longest time that a leader waits to read one entry. The state machine never sees Raft's no-op
	// entries, so a batch can span more than ReadBatch indexes, and waiting without a timeout could deadlock.
	readTimeout = time.Second
)

// StateMachine reports the progress of the state machine. It is implemented by raftfsm.FSM.
type StateMachine interface {
	Applied() uint64
	WaitApplied(ctx context.Context, index uint64) error
}

// readAhead is a log store that limits how far Raft reads ahead of the state machine.
type readAhead struct {
	raft.LogStore
	sizes *boundedLog
	limit int64 // In bytes.
	fsm   StateMachine
	// committedAsLeader reports whether this node is the leader and has committed the entry with the given index.
	committedAsLeader func(index uint64) bool
	// withheld is a request without entries that repeats the leader's commit index. It is nil unless that index is
	// above the one that the library has received.
	withheld atomic.Pointer[raft.AppendEntriesRequest]
}

// reach adds up the sizes of the entries after the given index, and returns the index of the entry at which the total
// first exceeds limit bytes. That index is valid only if exceeded is true.
func (b *boundedLog) reach(after uint64, limit int64) (index uint64, exceeded bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	from := b.position(after + 1)
	rest := b.slots[from:]
	i := sort.Search(len(rest), func(i int) bool { return rest[i].end-rest[0].start > limit })
	return b.first + uint64(from+i), i < len(rest)
}

// GetLog implements raft.LogStore. On a leader, it waits while the entry is too far ahead of the state machine. After
// readTimeout, it reads the entry anyway.
func (r *readAhead) GetLog(index uint64, l *raft.Log) error {
	if applied, wait := r.tooFar(index); wait {
		ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
		defer cancel()
		for wait && r.fsm.WaitApplied(ctx, applied+1) == nil {
			applied, wait = r.tooFar(index)
		}
	}

	return r.LogStore.GetLog(index, l)
}

// tooFar returns the applied index, and reports whether reading the given entry must wait for that index to advance.
func (r *readAhead) tooFar(index uint64) (applied uint64, wait bool) {
	applied = r.fsm.Applied()
	if index <= applied+ReadBatch+ReadBatch/4 { // The margin is for no-op entries.
		return applied, false
	}

	last, limited := r.sizes.reach(applied, r.limit)
	return applied, limited && index > last && r.committedAsLeader(index)
}

// limitCommit returns the leader's request, or a copy with a lower commit index if Raft would otherwise read too far
// ahead. If it lowers the index, it keeps the leader's index in r.withheld. A request whose commit index needs no
// lowering clears r.withheld, unless it is a heartbeat.
func (r *readAhead) limitCommit(a *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if a.LeaderCommitIndex == 0 { // A heartbeat has no commit index.
		return a
	}

	last, limited := r.sizes.reach(r.fsm.Applied(), r.limit)
	if !limited || a.LeaderCommitIndex <= last {
		r.withheld.Store(nil)
		return a
	}

	lower := *a
	lower.LeaderCommitIndex = last

	// A later heartbeat repeats the request without its entries, so the request must follow the last of them.
	repeat := *a
	if n := len(a.Entries); n > 0 {
		repeat.Entries = nil
		repeat.PrevLogEntry = a.Entries[n-1].Index
		repeat.PrevLogTerm = a.Entries[n-1].Term
	}
	r.withheld.Store(&repeat)

	return &lower
}

// repeatAt returns the request that raises the commit index at the given heartbeat, and updates r.withheld as
// limitCommit does. It returns nil if no commit index of the same term is withheld, or if the argument has a commit
// index, and so is not a heartbeat. An idle leader sends only heartbeats (see transport.Config.SkipWindow), so a
// follower cannot rely on receiving the commit index again.
func (r *readAhead) repeatAt(heartbeat *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	repeat := r.withheld.Load()
	if repeat == nil || heartbeat.LeaderCommitIndex != 0 || heartbeat.Term != repeat.Term {
		return nil
	}
	return r.limitCommit(repeat)
}

// WithheldCommit returns the leader's commit index if Admit has passed a lower one to Raft, and 0 otherwise.
func (l *Log) WithheldCommit() uint64 {
	if a := l.readAhead.withheld.Load(); a != nil {
		return a.LeaderCommitIndex
	}
	return 0
}
