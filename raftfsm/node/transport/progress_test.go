package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestRedundantRequests checks that a request is skipped only if the follower is distant, has responded recently,
// has all entries, and knows that they are committed.
func TestRedundantRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r followerProgress
		entries := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 4, LeaderCommitIndex: 4, Entries: []*raft.Log{{Index: 5}, {Index: 6}}}
		commit := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 6, LeaderCommitIndex: 6}
		heartbeat := &raft.AppendEntriesRequest{Term: 3}
		yes := &raft.AppendEntriesResponse{Term: 3, Success: true}
		far := 100 * time.Millisecond
		spared := func(step string, a *raft.AppendEntriesRequest, want bool) {
			t.Helper()
			if got := r.isRedundant("b", a, far); got != want {
				t.Errorf("%s: spared %v, want %v", step, got, want)
			}
		}
		spared("of a node that never answered", commit, false)
		r.answered("b", entries, yes, far)
		spared("it has the entries", commit, false)
		r.answered("b", commit, yes, far)
		spared("it knows that they are committed", commit, true)
		spared("heartbeats go on", heartbeat, false)
		spared("in another term", &raft.AppendEntriesRequest{Term: 4, PrevLogEntry: 6, LeaderCommitIndex: 6}, false)
		time.Sleep(far)
		spared("it has not answered for a while", commit, false)
		r.answered("b", heartbeat, yes, far)
		spared("it answers", commit, true)
		r.failed("b", heartbeat.Term)
		r.answered("b", heartbeat, yes, far)
		spared("it may have been started anew", commit, false)
		r.answered("b", commit, yes, time.Millisecond)
		spared("it is near", commit, false)
	})
}
