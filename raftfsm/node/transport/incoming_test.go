package transport

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/internal/rafttest"
)

// TestCandidateForgetsALostLeader checks that a candidate that receives a snapshot from a leader, which then fails,
// can still vote for another node.
func TestCandidateForgetsALostLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, near := raft.NewInmemTransport("near")
		_, others := raft.NewInmemTransport("others")
		others.Connect("near", near)
		w := New(near, Config{})
		c := raft.DefaultConfig()
		c.LocalID = "near"
		c.LogOutput = io.Discard
		members := raft.Configuration{Servers: []raft.Server{
			{ID: "near", Address: "near"},
			{ID: "lost", Address: "lost"},
			{ID: "next", Address: "next"},
		}}
		store := raft.NewInmemStore()
		snapshots := raft.NewInmemSnapshotStore()
		must.OK(t, raft.BootstrapCluster(c, store, store, snapshots, w, members))
		r, err := raft.NewRaft(c, &rafttest.Recorder{}, store, store, snapshots, w)
		must.OK(t, err)

		for r.State() != raft.Candidate {
			time.Sleep(time.Millisecond)
		}

		header := func(id string) raft.RPCHeader {
			return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
		}

		// The snapshot bypasses hasLastEntry, which would make the node a follower.
		must.OK(t, w.call(raft.RPC{
			Reader: strings.NewReader(""),
			Command: &raft.InstallSnapshotRequest{
				RPCHeader:          header("lost"),
				SnapshotVersion:    1,
				Term:               r.CurrentTerm(),
				LastLogIndex:       100,
				LastLogTerm:        1,
				Configuration:      raft.EncodeConfiguration(members),
				ConfigurationIndex: 1,
			},
		}).Error)

		w.Attach(r)
		var answer raft.RequestPreVoteResponse
		for begun := time.Now(); !answer.Granted &&
			time.Since(begun) < 10*c.HeartbeatTimeout; time.Sleep(c.ElectionTimeout) {
			must.OK(t, others.RequestPreVote("near", "near", &raft.RequestPreVoteRequest{
				RPCHeader:    header("next"),
				Term:         r.CurrentTerm() + 1,
				LastLogIndex: 101,
				LastLogTerm:  1,
			}, &answer))
		}

		if !answer.Granted {
			address, _ := r.LeaderWithID()
			t.Errorf("a node in state %v still treats %s as the leader, so it grants no votes", r.State(), address)
		}

		must.OK(t, r.Shutdown().Error())
	})
}

// TestRaftRunsWhileASnapshotArrives checks that raft keeps receiving other requests during a snapshot transfer, and
// receives the snapshot once it is complete.
func TestRaftRunsWhileASnapshotArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, near := raft.NewInmemTransportWithTimeout("near", time.Minute)
		_, far := raft.NewInmemTransportWithTimeout("far", time.Minute)
		far.Connect("near", near)

		w := New(near, Config{Spool: func(r io.Reader) (io.ReadCloser, error) {
			b, err := io.ReadAll(r)
			return io.NopCloser(bytes.NewReader(b)), err
		}})
		defer w.Close()

		w.Attach(&raft.Raft{})
		from, to := io.Pipe()
		results := make(chan error, 2)

		go func() {
			results <- far.InstallSnapshot("near", "near", &raft.InstallSnapshotRequest{Size: 12},
				&raft.InstallSnapshotResponse{}, from)
		}()

		if _, err := to.Write([]byte("one ")); err != nil { // The transfer has started.
			t.Fatal(err)
		}

		go func() {
			results <- far.AppendEntries("near", "near", &raft.AppendEntriesRequest{Term: 4},
				&raft.AppendEntriesResponse{})
		}()

		rpc := <-w.Consumer()
		if a, ok := rpc.Command.(*raft.AppendEntriesRequest); !ok || a.Term != 4 {
			t.Fatalf("Raft first received a %T, want the AppendEntries request of term 4", rpc.Command)
		}

		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
		if _, err := to.Write([]byte("two three")); err != nil {
			t.Fatal(err)
		}

		_ = to.Close()
		rpc = <-w.Consumer() // This is the question of hasLastEntry.
		rpc.Respond(&raft.AppendEntriesResponse{Term: 4}, nil)
		rpc = <-w.Consumer()

		got := new(strings.Builder)
		if _, err := io.Copy(got, rpc.Reader); err != nil || got.String() != "one two three" {
			t.Errorf("%q arrived, %v", got, err)
		}

		rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, nil)
		for range 2 {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
	})
}

// TestNothingArrivesAfterClose checks that raft receives no requests once the transport is closed. After a failed
// append, raft assumes that the new entries exist, so it would panic on learning that they are committed.
func TestNothingArrivesAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := New(Loopback("a"), Config{})
		go w.deliver(raft.RPC{}) // This request arrives during the append.
		synctest.Wait()
		must.OK(t, w.Close())

		go func() {
			select {
			case <-w.Consumer():
				t.Error("a request was delivered after Close")
			case <-time.After(time.Second):
			}
		}()

		for range 20 { // A select chooses at random between its ready cases.
			synctest.Wait()
			w.deliver(raft.RPC{})
		}

		time.Sleep(time.Second)
	})
}

// TestLateSnapshotKeepsNewerMembers delivers a snapshot with two members to a node whose entry 3 has added a third.
func TestLateSnapshotKeepsNewerMembers(t *testing.T) {
	for name, s := range map[string]struct {
		term, lastIndex, lastTerm uint64
		compacted                 bool
		success                   bool
		members                   int
	}{
		"late":           {2, 2, 2, false, true, 3},
		"compacted":      {2, 2, 2, true, true, 3},
		"deposed leader": {1, 1, 1, true, false, 3},
		"newer":          {2, 9, 2, false, true, 2},
		"conflicting":    {3, 3, 3, false, true, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, near := raft.NewInmemTransport("near")
			_, far := raft.NewInmemTransport("far")
			far.Connect("near", near)
			w := New(near, Config{})
			c := raft.DefaultConfig()
			store := raft.NewInmemStore()
			c.LocalID = "near"
			c.LogOutput = io.Discard
			r, err := raft.NewRaft(c, &rafttest.Recorder{}, store, store, raft.NewInmemSnapshotStore(), w)
			must.OK(t, err)
			defer func() { must.OK(t, r.Shutdown().Error()) }()

			w.Attach(r)
			servers := []raft.Server{
				{ID: "near", Address: "near"},
				{ID: "far", Address: "far"},
				{ID: "new", Address: "new"},
			}
			members := func(n int) []byte { return raft.EncodeConfiguration(raft.Configuration{Servers: servers[:n]}) }

			entries := &raft.AppendEntriesRequest{
				RPCHeader: w.Header("far", "far"),
				Term:      2,
				Entries: []*raft.Log{
					{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: members(2)}, {Index: 2, Term: 2},
					{Index: 3, Term: 2, Type: raft.LogConfiguration, Data: members(3)}},
			}
			if s.compacted {
				entries.LeaderCommitIndex = 3
			}

			must.OK(t, far.AppendEntries("near", "near", entries, &raft.AppendEntriesResponse{}))
			if s.compacted {
				must.OK(t, store.DeleteRange(1, 2))
			}

			var answer raft.InstallSnapshotResponse
			must.OK(t, far.InstallSnapshot("near", "near", &raft.InstallSnapshotRequest{
				RPCHeader:          entries.RPCHeader,
				SnapshotVersion:    1,
				Term:               s.term,
				LastLogIndex:       s.lastIndex,
				LastLogTerm:        s.lastTerm,
				Configuration:      members(2),
				ConfigurationIndex: 1,
			}, &answer, strings.NewReader("")))

			got := r.GetConfiguration().Configuration().Servers
			if answer.Success != s.success || len(got) != s.members {
				t.Errorf("%s: success: %t, members: %v", name, answer.Success, got)
			}
		})
	}
}
