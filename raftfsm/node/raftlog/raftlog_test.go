package raftlog

import (
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/transport"
)

// After a snapshot of entry 100 in term 5 is installed, the log is deleted unless it continues from that entry.
func TestLogUnderAnInstalledSnapshot(t *testing.T) {
	for name, x := range map[string]struct {
		log    []*raft.Log
		goes   bool
		ghosts uint64
	}{
		"empty":                      {nil, true, 0},
		"ends before":                {rafttest.Noops(50, 99, 5), true, 0},
		"ends there":                 {rafttest.Noops(50, 100, 5), false, 0},
		"goes on":                    {rafttest.Noops(50, 120, 5), false, 0},
		"goes on, and was compacted": {rafttest.Noops(101, 120, 5), false, 0},
		"another entry":              {rafttest.Noops(50, 120, 4), true, 120},
	} {
		t.Run(name, func(t *testing.T) {
			snapshots, logs := raft.NewInmemSnapshotStore(), raft.NewInmemStore()
			sink, err := snapshots.Create(1, 100, 5, raft.Configuration{}, 1, transport.Loopback("a"))
			must.OK(t, err)
			must.OK(t, sink.Close())
			if len(x.log) > 0 {
				must.OK(t, logs.StoreLogs(x.log))
			}
			s := &installable{LogStore: logs, snapshots: snapshots}
			if goes := s.IsMonotonic(); goes != x.goes || s.lastPlaceholder != x.ghosts {
				t.Errorf("IsMonotonic = %t and lastPlaceholder = %d, which differ from the test case", goes, s.lastPlaceholder)
			}
		})
	}
}

// A deposed leader with many uncommitted entries compacts its log up to the last entry of its own snapshot. The new
// leader's entries follow that entry, so Raft must not look it up.
func TestLogCompactedUpToSnapshot(t *testing.T) {
	snapshots, logs := raft.NewInmemSnapshotStore(), raft.NewInmemStore()
	must.OK(t, logs.StoreLogs(rafttest.Noops(1, 120, 5)))
	s, err := newInstallable(logs, snapshots)
	must.OK(t, err)
	sink, err := snapshots.Create(1, 100, 5, raft.Configuration{}, 1, transport.Loopback("a"))
	must.OK(t, err)
	must.OK(t, sink.Close())
	must.OK(t, s.DeleteRange(1, 100))
	for term, want := range map[uint64]uint64{5: 0, 6: 100} {
		if a := s.afterSnapshot(&raft.AppendEntriesRequest{PrevLogEntry: 100, PrevLogTerm: term}); a.PrevLogEntry != want {
			t.Errorf("a predecessor of term %d has index %d, want %d", term, a.PrevLogEntry, want)
		}
	}
}

// TestUncommittedLog covers a partitioned leader that has appended uncommitted entries in term 4. It receives a
// snapshot of entry 100 in term 5, and must then follow the new leader.
func TestUncommittedLog(t *testing.T) {
	for _, last := range []uint64{99, 100, 101, 120} {
		synctest.Test(t, func(t *testing.T) {
			snapshots, logs, stable := raft.NewInmemSnapshotStore(), raft.NewInmemStore(), raft.NewInmemStore()
			must.OK(t, logs.StoreLogs(rafttest.Noops(1, last, 4)))
			must.OK(t, stable.SetUint64([]byte("CurrentTerm"), 4))
			store, err := New(Config{Store: logs, Snapshots: snapshots, FSM: appliedUpTo{}, Now: func() time.Duration { return 0 }})
			must.OK(t, err)
			_, near := raft.NewInmemTransport("near")
			_, leader := raft.NewInmemTransport("leader")
			leader.Connect("near", near)
			c := raft.DefaultConfig()
			c.LocalID, c.LogOutput = "near", io.Discard
			machine := &rafttest.Recorder{}
			r, err := raft.NewRaft(c, machine, store, stable, snapshots, transport.New(near, transport.Config{Admit: store.Admit}))
			must.OK(t, err)

			header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}
			members := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "leader", Address: "leader"}, {ID: "near", Address: "near"}}})
			var installed raft.InstallSnapshotResponse
			must.OK(t, leader.InstallSnapshot("near", "near", &raft.InstallSnapshotRequest{
				RPCHeader: header, SnapshotVersion: 1, Term: 6, LastLogIndex: 100, LastLogTerm: 5, Configuration: members, ConfigurationIndex: 1,
			}, &installed, strings.NewReader("")))
			send := func(from, to uint64) bool {
				a := raft.AppendEntriesRequest{RPCHeader: header, Term: 6, PrevLogEntry: 100, PrevLogTerm: 5, LeaderCommitIndex: to}
				for i := from; i <= to; i++ {
					a.Entries = append(a.Entries, &raft.Log{Index: i, Term: 6, Data: []byte("new")})
				}
				var answer raft.AppendEntriesResponse
				must.OK(t, leader.AppendEntries("near", "near", &a, &answer))
				return answer.Success
			}
			// The second request repeats the first, as if its response had been lost.
			if !installed.Success || !send(101, 102) || !send(101, 103) {
				t.Errorf("a node whose log ended at entry %d rejected the new leader's snapshot or entries", last)
			}
			if synctest.Wait(); !slices.Equal(machine.Entries(), []string{"101: new", "102: new", "103: new"}) {
				t.Errorf("a node whose log ended at entry %d applied %q", last, machine.Entries())
			}
			must.OK(t, r.Shutdown().Error())
		})
	}
}

// appliedUpTo is a state machine with a fixed applied index.
type appliedUpTo struct {
	StateMachine
	index uint64
}

func (a appliedUpTo) Applied() uint64 { return a.index }

func TestHeartbeatsRaiseWithheldCommitIndex(t *testing.T) {
	r := &readAhead{sizes: newBoundedLog(nil, logBudget, 6, []int{10, 10, 10, 10, 10, 10}, nil), limit: 15, fsm: appliedUpTo{}}
	sent := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 4, PrevLogTerm: 1, Entries: []*raft.Log{{Index: 5, Term: 2}}, LeaderCommitIndex: 9}
	if got := r.limitCommit(sent); got.LeaderCommitIndex != 2 || len(got.Entries) != 1 {
		t.Fatalf("first request: %+v", got)
	}
	if got := r.repeatAfter(&raft.AppendEntriesRequest{Term: 4}); got != nil {
		t.Errorf("a heartbeat of another leader repeated %+v", got)
	}
	heartbeat := &raft.AppendEntriesRequest{Term: 3}
	for _, step := range []struct{ applied, commit uint64 }{{2, 4}, {4, 5}} {
		r.fsm = appliedUpTo{index: step.applied}
		got := r.repeatAfter(heartbeat)
		if got == nil || got.LeaderCommitIndex != step.commit || got.PrevLogEntry != 5 || got.PrevLogTerm != 2 || got.Entries != nil {
			t.Fatalf("with %d entries applied: %+v", step.applied, got)
		}
	}
	if got := r.repeatAfter(heartbeat); got != nil {
		t.Errorf("nothing is withheld, but a heartbeat repeated %+v", got)
	}
}

// TestReceivedAt checks that the time of receipt is never too early, which would shorten the wait for a leader lease.
func TestReceivedAt(t *testing.T) {
	var now time.Duration
	l, err := New(Config{Store: raft.NewInmemStore(), Snapshots: raft.NewInmemSnapshotStore(), Now: func() time.Duration { return now }})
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

func TestAppliedEntriesAreNotReplaced(t *testing.T) {
	l, err := New(Config{Store: raft.NewInmemStore(), Snapshots: raft.NewInmemSnapshotStore(), FSM: appliedUpTo{index: 3},
		Now: func() time.Duration { return 0 }})
	for index := uint64(1); index <= 5 && err == nil; index++ {
		err = l.StoreLog(&raft.Log{Index: index, Term: 1})
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what        string
		first, last uint64
		refused     bool
	}{{"applied entries", 3, 5, true}, {"later entries", 4, 5, false}, {"compaction", 1, 1, false}, {"the whole log", 2, 3, false}} {
		if err := l.DeleteRange(c.first, c.last); (err != nil) != c.refused {
			t.Errorf("%s: %v", c.what, err)
		}
	}
}
