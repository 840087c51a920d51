package transport

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/internal/rafttest"
)

// pair is a Raft instance "near", and the transport of another node "far". The instance is in term 2. Its log has
// entry 1 of term 1, which lists the members, and the entries 2 and 3 of term 2.
type pair struct {
	*raft.Raft
	near    *Transport
	far     *raft.InmemTransport
	applied rafttest.Recorder
}

func withPair(t *testing.T, test func(*testing.T, *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := &pair{}
		store := raft.NewInmemStore()
		c := raft.DefaultConfig()
		_, near := raft.NewInmemTransport("near")
		_, p.far = raft.NewInmemTransport("far")
		p.far.Connect("near", near)
		near.Connect("far", p.far)
		must.OK(t, store.StoreLog(&raft.Log{
			Index: 1,
			Term:  1,
			Type:  raft.LogConfiguration,
			Data:  rafttest.Members("near", "far", "third"),
		}))
		must.OK(t, store.StoreLogs(rafttest.Commands(2, 3, 2)))
		must.OK(t, store.SetUint64([]byte("CurrentTerm"), 2))
		p.near = New(near, Config{})
		c.LocalID = "near"
		c.LogOutput = io.Discard
		var err error
		p.Raft, err = raft.NewRaft(c, &p.applied, store, store, raft.NewInmemSnapshotStore(), p.near)
		must.OK(t, err)
		defer func() { must.OK(t, p.Shutdown().Error()) }()

		p.near.Attach(p.Raft)
		test(t, p)
	})
}

// receive sends a request to the instance.
func (p *pair) receive(a raft.AppendEntriesRequest) error {
	defer synctest.Wait()
	a.RPCHeader = rafttest.Header("far")
	return p.far.AppendEntries("near", "near", &a, &raft.AppendEntriesResponse{})
}

// sent returns what the other node receives while send runs, or nil if it receives nothing.
func (p *pair) sent(send func()) any {
	done := make(chan struct{})
	go func() {
		send()
		close(done)
	}()

	select {
	case rpc := <-p.far.Consumer():
		rpc.Respond(nil, errors.New("received"))
		<-done
		return rpc.Command
	case <-done:
		return nil
	}
}

// A leader of an older release sends its own commit index with a request that ends before the follower's stale entry.
func TestFollowerCommitsOnlyVerifiedEntries(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		must.OK(t, p.receive(raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 2, PrevLogTerm: 2, LeaderCommitIndex: 3}))
		if got := p.applied.Entries(); !slices.Equal(got, []string{"2: term 2"}) {
			t.Errorf("the follower has applied %q, but the leader has only confirmed entry 2", got)
		}
	})
}

func TestLeaderCommitsOnlyVerifiedEntries(t *testing.T) {
	large := []*raft.Log{{Index: 3, Data: make([]byte, maxMessageBytes)}, {Index: 4, Data: []byte("cut off")}}
	withPair(t, func(t *testing.T, p *pair) {
		for _, x := range []struct {
			entries      []*raft.Log
			commit, want uint64
		}{{nil, 9, 2}, {rafttest.Commands(3, 4, 2), 9, 4}, {rafttest.Commands(3, 4, 2), 3, 3}, {large, 4, 3}} {
			a := &raft.AppendEntriesRequest{
				Term:              2,
				PrevLogEntry:      2,
				PrevLogTerm:       2,
				Entries:           x.entries,
				LeaderCommitIndex: x.commit,
			}
			got := p.sent(func() { _ = p.near.AppendEntries("far", "far", a, &raft.AppendEntriesResponse{}) })
			if commit := got.(*raft.AppendEntriesRequest).LeaderCommitIndex; commit != x.want {
				t.Errorf("%d entries with the commit index %d were sent with %d, want %d",
					len(x.entries), x.commit, commit, x.want)
			}
		}
	})
}

func TestDeposedLeaderSendsNothing(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		for term, want := range map[uint64]bool{1: false, 2: true} {
			entries := p.sent(func() {
				_ = p.near.AppendEntries("far",
					"far", &raft.AppendEntriesRequest{Term: term, PrevLogEntry: 1, PrevLogTerm: 1},
					&raft.AppendEntriesResponse{})
			})

			snapshot := p.sent(func() {
				_ = p.near.InstallSnapshot("far", "far", &raft.InstallSnapshotRequest{Term: term},
					&raft.InstallSnapshotResponse{}, strings.NewReader(""))
			})
			if (entries != nil) != want || (snapshot != nil) != want {
				t.Errorf("a node in term 2 has sent %v and %v in term %d", entries, snapshot, term)
			}
		}
	})
}

// A deposed leader of an older release sends parts of its successor's log in its own term.
func TestFollowerRejectsDeposedLeader(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		for name, a := range map[string]raft.AppendEntriesRequest{
			"a later entry":       {Term: 2, PrevLogEntry: 3, PrevLogTerm: 2, Entries: rafttest.Commands(4, 4, 3)},
			"a later predecessor": {Term: 2, PrevLogEntry: 4, PrevLogTerm: 3},
			"an earlier entry":    {Term: 2, PrevLogEntry: 3, PrevLogTerm: 2, Entries: rafttest.Commands(4, 4, 1)},
		} {
			if err := p.receive(a); !errors.Is(err, errDeposed) {
				t.Errorf("%s: got %v", name, err)
			}
		}

		s := &raft.InstallSnapshotRequest{
			RPCHeader:       rafttest.Header("far"),
			SnapshotVersion: 1,
			Term:            2,
			LastLogIndex:    9,
			LastLogTerm:     3,
			Configuration:   rafttest.Members("near", "far"),
		}
		err := p.far.InstallSnapshot("near", "near", s, &raft.InstallSnapshotResponse{}, strings.NewReader(""))
		if err == nil || p.LastIndex() != 3 {
			t.Errorf("a later snapshot: got %v, and the log ends at %d", err, p.LastIndex())
		}
	})
}

func TestLateTimeoutNow(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		obeys := func(sender string) bool {
			return p.far.TimeoutNow("near", "near", &raft.TimeoutNowRequest{RPCHeader: rafttest.Header(sender)},
				&raft.TimeoutNowResponse{}) == nil
		}

		for p.State() != raft.Candidate {
			time.Sleep(time.Millisecond)
		}

		if obeys("far") {
			t.Error("a candidate has accepted the request")
		}

		must.OK(t, p.receive(raft.AppendEntriesRequest{Term: 3}))
		if obeys("third") || !obeys("far") {
			t.Error("a follower must accept the request of its leader, and no other")
		}

		time.Sleep(time.Minute) // The vote requests time out.
	})
}
