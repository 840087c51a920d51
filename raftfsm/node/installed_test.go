package node

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"seqd/engine/sequence"
)

// After a snapshot of entry 100 in term 5 is installed, the log is deleted unless it continues from that entry.
func TestLogUnderAnInstalledSnapshot(t *testing.T) {
	for name, x := range map[string]struct {
		log    []*raft.Log
		goes   bool
		ghosts uint64
	}{
		"empty":                      {nil, true, 0},
		"ends before":                {noops(50, 99, 5), true, 0},
		"ends there":                 {noops(50, 100, 5), false, 0},
		"goes on":                    {noops(50, 120, 5), false, 0},
		"goes on, and was compacted": {noops(101, 120, 5), false, 0},
		"another entry":              {noops(50, 120, 4), true, 120},
	} {
		t.Run(name, func(t *testing.T) {
			snapshots, logs := raft.NewInmemSnapshotStore(), raft.NewInmemStore()
			sink, err := snapshots.Create(1, 100, 5, raft.Configuration{}, 1, newLoopback("a"))
			must(t, err)
			must(t, sink.Close())
			if len(x.log) > 0 {
				must(t, logs.StoreLogs(x.log))
			}
			s := &installable{LogStore: logs, snapshots: snapshots}
			if goes := s.IsMonotonic(); goes != x.goes || s.lastPlaceholder != x.ghosts {
				t.Errorf("IsMonotonic = %t and lastPlaceholder = %d, which differ from the test case", goes, s.lastPlaceholder)
			}
		})
	}
}

// TestUncommittedLog covers a partitioned leader that has appended uncommitted entries in term 4. It receives a
// snapshot of entry 100 in term 5, and must then follow the new leader.
func TestUncommittedLog(t *testing.T) {
	for _, last := range []uint64{99, 100, 101, 120} {
		snapshots, logs, stable := raft.NewInmemSnapshotStore(), raft.NewInmemStore(), raft.NewInmemStore()
		must(t, logs.StoreLogs(noops(1, last, 4)))
		must(t, stable.SetUint64([]byte("CurrentTerm"), 4))
		store, err := newInstallable(logs, snapshots)
		must(t, err)
		_, near := raft.NewInmemTransport("near")
		_, leader := raft.NewInmemTransport("leader")
		leader.Connect("near", near)
		c := raft.DefaultConfig()
		c.LocalID, c.LogOutput = "near", io.Discard
		machine := &recording{}
		r, err := raft.NewRaft(c, machine, store, stable, snapshots, wrapTransport(near, nil, store.endsWith, nil))
		must(t, err)

		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}
		members := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "leader", Address: "leader"}, {ID: "near", Address: "near"}}})
		var installed raft.InstallSnapshotResponse
		must(t, leader.InstallSnapshot("near", "near", &raft.InstallSnapshotRequest{
			RPCHeader: header, SnapshotVersion: 1, Term: 6, LastLogIndex: 100, LastLogTerm: 5, Configuration: members, ConfigurationIndex: 1,
		}, &installed, strings.NewReader("")))
		send := func(from, to uint64) bool {
			a := raft.AppendEntriesRequest{RPCHeader: header, Term: 6, PrevLogEntry: 100, PrevLogTerm: 5, LeaderCommitIndex: to}
			for i := from; i <= to; i++ {
				a.Entries = append(a.Entries, &raft.Log{Index: i, Term: 6, Data: []byte("new")})
			}
			var answer raft.AppendEntriesResponse
			must(t, leader.AppendEntries("near", "near", &a, &answer))
			return answer.Success
		}
		// The second request repeats the first, as if its response had been lost.
		if !installed.Success || !send(101, 102) || !send(101, 103) {
			t.Errorf("a node whose log ended at entry %d rejected the new leader's snapshot or entries", last)
		}
		eventually(t, fmt.Sprintf("its log ended at %d: it applies what is new", last), func() bool {
			return slices.Equal(machine.entries(), []string{"101: new", "102: new", "103: new"})
		})
		must(t, r.Shutdown().Error())
	}
}

// TestPartitionedLeaderRejoins runs the scenario of TestUncommittedLog in a real cluster.
func TestPartitionedLeaderRejoins(t *testing.T) {
	inVirtualTime(t, Config{TrailingLogs: 1, SnapshotThreshold: 1 << 30}, func(t *testing.T, x *testCluster) {
		x.start(3)
		id := create(t, x.leader().node.Load(), "s", nil)
		x.cutOff(id, 60, func(old *testNode) {
			next := x.leader(old).node.Load()
			for i := range int64(10) {
				_, err := next.Sequence(id).SetVal(t.Context(), me, sequence.State{LastValue: i + 1, IsCalled: true})
				must(t, err)
			}
			must(t, next.Checkpoint(t.Context()))
			if alone, agreed := old.node.Load().raft.LastIndex(), next.raft.LastIndex(); alone <= agreed {
				t.Fatalf("the partitioned leader's log ends at entry %d, want it longer than the majority's %d", alone, agreed)
			}
		})
		next := x.leader().node.Load()
		_, err := next.Sequence(id).SetVal(t.Context(), me, sequence.State{LastValue: 77, IsCalled: true})
		must(t, err)
		for _, m := range x.nodes {
			eventually(t, "the same state", func() bool {
				_, pos, _ := m.node.Load().fsm.Sequence(id)
				return pos.State.LastValue == 77
			})
		}
	})
}
