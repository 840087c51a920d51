package raftlog

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/transport"
)

// follower is a Raft instance with a Log, to which a test sends the requests of other nodes.
type follower struct {
	*raft.Raft
	t       *testing.T
	log     *Log
	machine slowRestore
	remote  *raft.InmemTransport
	leader  string // The sender of the requests.
	lost    *LostCommit
}

// slowRestore is a state machine that takes a second to restore a snapshot.
type slowRestore struct{ rafttest.Recorder }

func (*slowRestore) Restore(io.ReadCloser) error {
	time.Sleep(time.Second)
	return nil
}

// withFollower runs a test in virtual time, with a follower whose log has the given entries.
func withFollower(t *testing.T, entries []*raft.Log, test func(*follower)) {
	synctest.Test(t, func(t *testing.T) {
		f, store, snapshots := &follower{t: t, leader: "leader"}, raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		must.OK(t, store.StoreLogs(entries))
		if n := len(entries); n > 0 {
			must.OK(t, store.SetUint64([]byte("CurrentTerm"), entries[n-1].Term))
		}

		var err error
		f.log, err = New(Config{
			Store:     store,
			Last:      uint64(len(entries)),
			Snapshots: snapshots,
			FSM:       appliedUpTo{},
			Now:       func() time.Duration { return 0 },
			Lost:      func(proof *LostCommit) { f.lost = proof },
		})
		must.OK(t, err)
		_, near := raft.NewInmemTransport("near")
		_, f.remote = raft.NewInmemTransportWithTimeout("leader", time.Minute)
		f.remote.Connect("near", near)
		c := raft.DefaultConfig()
		w := transport.New(near, transport.Config{Admit: f.log.Admit})
		c.LocalID = "near"
		c.LogOutput = io.Discard
		c.TrailingLogs = 0
		c.HeartbeatTimeout = time.Hour
		c.ElectionTimeout = time.Hour
		f.Raft, err = raft.NewRaft(c, &f.machine, f.log, store, snapshots, w)
		must.OK(t, err)
		defer func() { must.OK(t, f.Shutdown().Error()) }()

		f.log.Attach(f.Raft)
		w.Attach(f.Raft)
		test(f)
	})
}

// send reports whether the follower accepts the entries, which follow prev and are committed up to the given index.
func (f *follower) send(term uint64, prev entryID, entries []*raft.Log, commit uint64) bool {
	var answer raft.AppendEntriesResponse
	err := f.remote.AppendEntries("near", "near", &raft.AppendEntriesRequest{
		RPCHeader:         rafttest.Header(f.leader),
		Term:              term,
		PrevLogEntry:      prev.index,
		PrevLogTerm:       prev.term,
		Entries:           entries,
		LeaderCommitIndex: commit,
	}, &answer)
	synctest.Wait()
	return err == nil && answer.Success
}

// install reports whether the follower accepts a snapshot with three members.
func (f *follower) install(term uint64, end entryID) bool {
	var answer raft.InstallSnapshotResponse
	err := f.remote.InstallSnapshot("near", "near", &raft.InstallSnapshotRequest{
		RPCHeader:          rafttest.Header(f.leader),
		SnapshotVersion:    1,
		Term:               term,
		LastLogIndex:       end.index,
		LastLogTerm:        end.term,
		Configuration:      rafttest.Members("near", "leader", "other"),
		ConfigurationIndex: end.index,
	}, &answer, strings.NewReader(""))
	return err == nil && answer.Success
}

// votes reports whether the follower votes for a candidate with the given last entry.
func (f *follower) votes(term uint64, last entryID) bool {
	var answer raft.RequestVoteResponse
	must.OK(f.t, f.remote.RequestVote("near", "near", &raft.RequestVoteRequest{
		RPCHeader:          rafttest.Header("other"),
		Term:               term,
		LastLogIndex:       last.index,
		LastLogTerm:        last.term,
		LeadershipTransfer: true,
	}, &answer))
	return answer.Granted
}

func (f *follower) require(what string, ok bool) {
	f.t.Helper()
	if !ok {
		f.t.Fatalf("the follower has rejected %s", what)
	}
}
