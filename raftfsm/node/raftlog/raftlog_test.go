package raftlog

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/internal/rafttest"
)

// appliedUpTo is a state machine with a fixed applied index.
type appliedUpTo struct {
	StateMachine
	index uint64
}

func (a appliedUpTo) Applied() uint64 { return a.index }

func TestHeartbeatsRaiseWithheldCommitIndex(t *testing.T) {
	r := &readAhead{
		sizes: newBoundedLog(nil, logBudget, 6, []int{10, 10, 10, 10, 10, 10}, nil),
		limit: 15,
		fsm:   appliedUpTo{},
	}
	sent := &raft.AppendEntriesRequest{
		Term:              3,
		PrevLogEntry:      4,
		PrevLogTerm:       1,
		Entries:           []*raft.Log{{Index: 5, Term: 2}},
		LeaderCommitIndex: 5,
	}
	if got := r.limitCommit(sent); got.LeaderCommitIndex != 2 || len(got.Entries) != 1 {
		t.Fatalf("first request: %+v", got)
	}
	if got := r.repeatAt(&raft.AppendEntriesRequest{Term: 4}); got != nil {
		t.Errorf("a heartbeat of another leader repeated %+v", got)
	}

	heartbeat := &raft.AppendEntriesRequest{Term: 3}
	for _, step := range []struct{ applied, commit uint64 }{{2, 4}, {4, 5}} {
		r.fsm = appliedUpTo{index: step.applied}
		got := r.repeatAt(heartbeat)
		if got == nil || got.LeaderCommitIndex != step.commit || got.PrevLogEntry != 5 ||
			got.PrevLogTerm != 2 || got.Entries != nil {
			t.Fatalf("with %d entries applied: %+v", step.applied, got)
		}
	}

	if got := r.repeatAt(heartbeat); got != nil {
		t.Errorf("nothing is withheld, but a heartbeat repeated %+v", got)
	}
}

// TestReceivedAt checks that the time of receipt is never too early, which would shorten the wait for a leader lease.
func TestReceivedAt(t *testing.T) {
	var now time.Duration
	l, err := New(Config{
		Store:     raft.NewInmemStore(),
		Snapshots: raft.NewInmemSnapshotStore(),
		Now:       func() time.Duration { return now },
	})
	must.OK(t, err)

	for _, entries := range [][]*raft.Log{rafttest.Noops(1, 3, 1), rafttest.Noops(3, receiptsKept+1, 2)} {
		now++
		must.OK(t, l.StoreLogs(entries))
	}

	now++

	// Entry 1 has been forgotten, and entry 3 has been overwritten.
	for index, want := range map[uint64]time.Duration{1: 3, 2: 1, 3: 2} {
		if got := l.ReceivedAt(index); got != want {
			t.Errorf("entry %d was received at %d, want %d", index, got, want)
		}
	}
}
