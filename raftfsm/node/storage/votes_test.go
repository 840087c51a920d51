package storage

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/must"
	"seqd/raftfsm/node/internal/rafttest"
)

// crashing is a stable store that simulates a crash by discarding all writes after the first few.
type crashing struct {
	raft.StableStore
	left int // Number of writes before the crash.
}

func (c *crashing) Set(key, value []byte) error {
	c.left--
	if c.left < 0 {
		return nil
	}
	return c.StableStore.Set(key, value)
}

func (c *crashing) SetUint64(key []byte, v uint64) error {
	c.left--
	if c.left < 0 {
		return nil
	}
	return c.StableStore.SetUint64(key, v)
}

// askVote starts raft as node A on the given stores, and reports whether it grants its vote to a candidate, which has
// the given ID and address.
func askVote(
	t *testing.T,
	logs *raft.InmemStore,
	stable raft.StableStore,
	candidate, address string,
	term, lastIndex, lastTerm uint64,
) bool {
	t.Helper()

	_, a := raft.NewInmemTransport("A")
	_, c := raft.NewInmemTransport(raft.ServerAddress(address))
	c.Connect("A", a)
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = "A", hclog.NewNullLogger()
	config.HeartbeatTimeout = time.Hour
	config.ElectionTimeout = time.Hour
	config.LeaderLeaseTimeout = time.Hour

	r, err := raft.NewRaft(config, &rafttest.Recorder{}, logs, stable, raft.NewInmemSnapshotStore(), a)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Shutdown().Error() }()

	var reply raft.RequestVoteResponse
	err = c.RequestVote("A", "A", &raft.RequestVoteRequest{
		Term:            term,
		LastLogIndex:    lastIndex,
		LastLogTerm:     lastTerm,
		ProtocolVersion: 3, ID: []byte(candidate), Addr: []byte(address),
	}, &reply)
	if err != nil {
		t.Fatal(err)
	}

	return reply.Granted
}

// A voted for X in term 4. In term 5, A votes for Y and crashes after each possible number of writes. X, whose log
// is too short, must not get A's vote afterward.
func TestCrashWhileVoting(t *testing.T) {
	for writes := range 5 {
		store := raft.NewInmemStore()
		members := raft.Configuration{Servers: []raft.Server{
			{ID: "A", Address: "A"},
			{ID: "X", Address: "X"},
			{ID: "Y", Address: "Y"},
		}}
		logs := []*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)}}
		for i := uint64(2); i <= 10; i++ {
			logs = append(logs, &raft.Log{Index: i, Term: 3, Type: raft.LogNoop})
		}

		if err := store.StoreLogs(logs); err != nil {
			t.Fatal(err)
		}
		if !askVote(t, store, &voteStore{StableStore: store}, "X", "X", 4, 10, 3) {
			t.Fatal("X's valid vote request was denied")
		}
		if !askVote(t, store, &voteStore{StableStore: &crashing{store, writes}}, "Y", "Y", 5, 10, 3) {
			t.Fatal("Y's valid vote request was denied")
		}
		if askVote(t, store, &voteStore{StableStore: store}, "X", "X", 5, 1, 1) {
			t.Errorf("after a crash at %d writes, A voted for X although X's log is behind A's", writes)
		}
		if !askVote(t, store, &voteStore{StableStore: store}, "Y", "Y", 6, 10, 3) {
			t.Errorf("after a crash at %d writes, a valid vote request in the next term was denied", writes)
		}
	}
}

// Y takes the address of X within the term in which A has voted for X.
func TestOneVoteInATerm(t *testing.T) {
	store := raft.NewInmemStore()
	must.OK(t, store.StoreLog(&raft.Log{
		Index: 1,
		Term:  1,
		Type:  raft.LogConfiguration,
		Data:  rafttest.Members("A", "X", "Y"),
	}))
	votes := &voteStore{StableStore: store}
	x := askVote(t, store, votes, "X", "shared", 2, 1, 1)
	y := askVote(t, store, votes, "Y", "shared", 2, 1, 1)
	if !x || y {
		t.Errorf("A has voted for X: %t, and for Y: %t", x, y)
	}
}
