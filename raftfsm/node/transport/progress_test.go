package transport

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/internal/rafttest"
)

// TestRedundantRequests checks that a request is skipped only if the follower has responded recently,
// has all entries, and knows that they are committed.
func TestRedundantRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r followerProgress
		entries := &raft.AppendEntriesRequest{
			Term:              3,
			PrevLogEntry:      4,
			LeaderCommitIndex: 4,
			Entries:           []*raft.Log{{Index: 5}, {Index: 6}},
		}
		commit := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 6, LeaderCommitIndex: 6}
		heartbeat := &raft.AppendEntriesRequest{Term: 3}
		yes := &raft.AppendEntriesResponse{Term: 3, Success: true}
		window := 100 * time.Millisecond

		spared := func(step string, a *raft.AppendEntriesRequest, want bool) {
			t.Helper()
			if got := r.isRedundant("b", a, window); got != want {
				t.Errorf("%s: spared %v, want %v", step, got, want)
			}
		}

		spared("of a node that never answered", commit, false)
		r.answered("b", time.Now(), entries, yes)
		spared("it has the entries", commit, false)
		r.answered("b", time.Now(), commit, yes)
		spared("it knows that they are committed", commit, true)
		spared("heartbeats go on", heartbeat, false)
		spared("in another term", &raft.AppendEntriesRequest{Term: 4, PrevLogEntry: 6, LeaderCommitIndex: 6}, false)
		time.Sleep(window)
		spared("it has not answered for a while", commit, false)
		r.answered("b", time.Now(), heartbeat, yes)
		spared("it answers", commit, true)
		r.failed("b", heartbeat.Term)
		r.answered("b", time.Now(), heartbeat, yes)
		spared("it may have been started anew", commit, false)
		r.answered("b", time.Now(), commit, yes)
		r.answered("b", time.Now(), heartbeat, &raft.AppendEntriesResponse{Term: 4})
		spared("it has a later term", commit, false)
	})
}

// TestFollowerReturnsWithALaterTerm checks that the leader learns of that term. The follower would otherwise reject
// its heartbeats forever.
func TestFollowerReturnsWithALaterTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, near := raft.NewInmemTransport("near")
		_, far := raft.NewInmemTransport("far")
		w := New(near, Config{})
		c := raft.DefaultConfig()
		store := raft.NewInmemStore()
		snapshots := raft.NewInmemSnapshotStore()
		c.LocalID = "near"
		c.LogOutput = io.Discard
		members := []raft.Server{{ID: "near", Address: "near"}, {ID: "far", Address: "far", Suffrage: raft.Nonvoter}}
		must.OK(t, raft.BootstrapCluster(c, store, store, snapshots, w, raft.Configuration{Servers: members}))
		r, err := raft.NewRaft(c, &rafttest.Recorder{}, store, store, snapshots, w)
		must.OK(t, err)
		defer func() { must.OK(t, r.Shutdown().Error()) }()

		w.Attach(r)
		time.Sleep(5 * time.Second)
		near.Connect("far", far)

		for term, end := r.CurrentTerm(), time.After(5*time.Second); r.CurrentTerm() == term; {
			select {
			case rpc := <-far.Consumer():
				rpc.Respond(&raft.AppendEntriesResponse{Term: term + 1}, nil)
			case <-end:
				t.Fatal("the leader has kept its term")
			}
		}
	})
}

// TestAcknowledgmentWaitsForTheLeadersDisk checks that entries are sent at once, but count only when they are durable.
func TestAcknowledgmentWaitsForTheLeadersDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, near := raft.NewInmemTransport("near")
		_, far := raft.NewInmemTransport("far")
		near.Connect("far", far)
		var awaited uint64

		w := New(near, Config{AwaitDurable: func(index uint64) error {
			awaited = index
			return io.ErrShortWrite
		}})
		defer w.Close()

		go func() {
			rpc := <-far.Consumer()
			if awaited != 0 {
				t.Error("the entries were sent only after the sync")
			}
			rpc.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil)
		}()

		request := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 4, Entries: []*raft.Log{{Index: 5}, {Index: 6}}}
		err := w.AppendEntries("far", "far", request, &raft.AppendEntriesResponse{})
		if err != io.ErrShortWrite || awaited != 6 {
			t.Errorf("the request waited for entry %d and returned %v, although the sync has failed", awaited, err)
		}
	})
}
