package node

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestCandidateForgetsALostLeader checks that a candidate that receives a snapshot from a leader, which then fails,
// can still vote for another node.
func TestCandidateForgetsALostLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, near := raft.NewInmemTransport("near")
		_, others := raft.NewInmemTransport("others")
		others.Connect("near", near)
		w := wrapTransport(near, nil, nil, nil)
		c := raft.DefaultConfig()
		c.LocalID, c.LogOutput = "near", io.Discard
		members := raft.Configuration{Servers: []raft.Server{{ID: "near", Address: "near"}, {ID: "lost", Address: "lost"}, {ID: "next", Address: "next"}}}
		store, snapshots := raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		must(t, raft.BootstrapCluster(c, store, store, snapshots, w, members))
		r, err := raft.NewRaft(c, &recording{}, store, store, snapshots, w)
		must(t, err)
		w.raft.Store(r)
		for r.State() != raft.Candidate {
			time.Sleep(time.Millisecond)
		}
		header := func(id string) raft.RPCHeader {
			return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
		}
		must(t, others.InstallSnapshot("near", "near", &raft.InstallSnapshotRequest{
			RPCHeader: header("lost"), SnapshotVersion: 1, Term: r.CurrentTerm(), LastLogIndex: 100, LastLogTerm: 1,
			Configuration: raft.EncodeConfiguration(members), ConfigurationIndex: 1,
		}, &raft.InstallSnapshotResponse{}, strings.NewReader("")))
		var answer raft.RequestPreVoteResponse
		for begun := time.Now(); !answer.Granted && time.Since(begun) < 10*c.HeartbeatTimeout; time.Sleep(c.ElectionTimeout) {
			must(t, others.RequestPreVote("near", "near", &raft.RequestPreVoteRequest{
				RPCHeader: header("next"), Term: r.CurrentTerm() + 1, LastLogIndex: 101, LastLogTerm: 1,
			}, &answer))
		}
		if !answer.Granted {
			address, _ := r.LeaderWithID()
			t.Errorf("a node in state %v still treats %s as the leader, so it grants no votes", r.State(), address)
		}
		must(t, r.Shutdown().Error())
	})
}
