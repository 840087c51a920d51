package raftlog

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/transport"
)

// After a snapshot of entry 100 in term 5 is installed, the log is deleted unless it continues from that entry. In
// either case, it takes no entry that the snapshot covers.
func TestLogUnderAnInstalledSnapshot(t *testing.T) {
	for name, x := range map[string]struct {
		log       []*raft.Log
		discarded bool
	}{
		"empty":                      {nil, true},
		"ends before":                {rafttest.Noops(50, 99, 5), true},
		"ends there":                 {rafttest.Noops(50, 100, 5), false},
		"goes on":                    {rafttest.Noops(50, 120, 5), false},
		"goes on, and was compacted": {rafttest.Noops(101, 120, 5), false},
		"another entry":              {rafttest.Noops(50, 120, 4), true},
	} {
		snapshots := raft.NewInmemSnapshotStore()
		logs := raft.NewInmemStore()
		sink, err := snapshots.Create(1, 100, 5, raft.Configuration{}, 1, transport.Loopback("a"))
		must.OK(t, err)
		must.OK(t, sink.Close())
		must.OK(t, logs.StoreLogs(x.log))

		s := &installable{LogStore: logs, snapshots: snapshots}
		if got := s.IsMonotonic(); got != x.discarded {
			t.Errorf("%s: IsMonotonic = %t", name, got)
		}
		if s.StoreLogs(rafttest.Noops(100, 101, 5)) == nil {
			t.Errorf("%s: the log has stored an entry that the snapshot covers", name)
		}
	}
}

// TestUncommittedLog covers a partitioned leader that has appended uncommitted entries in term 4. It receives one or
// two snapshots of term 5, and must then follow the new leader.
func TestUncommittedLog(t *testing.T) {
	for _, last := range []uint64{89, 90, 99, 100, 101, 120} {
		for _, ends := range [][]uint64{{100}, {90, 100}} {
			t.Run(fmt.Sprint(last, ends), func(t *testing.T) {
				withFollower(t, rafttest.Noops(1, last, 4), func(f *follower) {
					for _, end := range ends {
						f.require("a snapshot", f.install(6, entryID{end, 5}))
					}

					// The second request repeats the first, as if its response had been lost.
					f.require("the next entries", f.send(6, entryID{100, 5}, rafttest.Commands(101, 102, 6), 102))
					f.require("their repetition", f.send(6, entryID{100, 5}, rafttest.Commands(101, 103, 6), 103))
					got := f.machine.Entries()
					if !slices.Equal(got, []string{"101: term 6", "102: term 6", "103: term 6"}) {
						f.t.Errorf("the follower has applied %q", got)
					}
				})
			})
		}
	}
}

// A node whose log has been replaced by a snapshot compares a candidate's log with that snapshot.
func TestVoteAfterSnapshot(t *testing.T) {
	withFollower(t, rafttest.Noops(1, 120, 4), func(f *follower) {
		f.require("a snapshot", f.install(6, entryID{100, 5}))
		if f.votes(7, entryID{120, 4}) {
			f.t.Error("the node has voted for a candidate that lacks the entries of its snapshot")
		}
		f.require("a candidate with those entries", f.votes(8, entryID{100, 5}))
	})
}

// A request that follows a node's own snapshot is delayed until the node is installing the leader's, or has done so. It
// contains an old list of members.
func TestLateEntriesKeepNewerMembers(t *testing.T) {
	for _, delay := range []time.Duration{time.Second / 2, 2 * time.Second} {
		withFollower(t, rafttest.Commands(1, 10, 2), func(f *follower) {
			f.require("the commit index", f.send(2, entryID{10, 2}, nil, 10))
			must.OK(f.t, f.Snapshot().Error())
			installed := make(chan bool)
			go func() { installed <- f.install(2, entryID{100, 2}) }()
			time.Sleep(delay)
			f.send(2, entryID{10, 2}, []*raft.Log{{
				Index: 11,
				Term:  2,
				Type:  raft.LogConfiguration,
				Data:  rafttest.Members("near", "leader"),
			}}, 11)
			f.require("the snapshot", <-installed)

			first, _ := f.log.FirstIndex()
			if got := f.GetConfiguration().Configuration().Servers; len(got) != 3 || first != 0 {
				f.t.Errorf("after %v: the members are %v, and the log starts at %d", delay, got, first)
			}
		})
	}
}

// A follower compacts its log, and the leader then repeats entries because it has missed their acknowledgment. It may
// have no snapshot to send instead.
func TestEntriesThatOverlapTheSnapshot(t *testing.T) {
	for _, prev := range []entryID{{0, 0}, {5, 2}, {10, 2}} {
		withFollower(t, rafttest.Commands(1, 12, 2), func(f *follower) {
			f.require("the commit index", f.send(2, entryID{10, 2}, nil, 10))
			must.OK(f.t, f.Snapshot().Error())
			if first, _ := f.log.FirstIndex(); first != 11 {
				f.t.Fatalf("the log starts at %d", first)
			}

			entries := append(rafttest.Commands(prev.index+1, 10, 2), rafttest.Commands(11, 11, 3)...)
			f.require(fmt.Sprint("the entries after ", prev), f.send(3, prev, entries, 11))
			if got := f.machine.Entries(); len(got) != 11 || got[10] != "11: term 3" {
				f.t.Errorf("after the entries after %v, the follower has applied %q", prev, got)
			}
		})
	}
}
