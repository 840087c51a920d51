package rafttest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/peer"
)

// Recorder is a state machine that records the entries that it applies.
type Recorder struct {
	mu  sync.Mutex
	log []string
}

// Apply implements raft.FSM.
func (r *Recorder) Apply(l *raft.Log) any {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log = append(r.log, fmt.Sprintf("%d: %s", l.Index, l.Data))
	return nil
}

// Snapshot implements raft.FSM. The snapshot is empty.
func (r *Recorder) Snapshot() (raft.FSMSnapshot, error) { return emptySnapshot{}, nil }

type emptySnapshot struct{}

func (emptySnapshot) Persist(raft.SnapshotSink) error { return nil }
func (emptySnapshot) Release()                        {}

// Restore implements raft.FSM.
func (r *Recorder) Restore(io.ReadCloser) error { return nil }

// Entries returns the index and the data of each applied entry.
func (r *Recorder) Entries() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.log)
}

// Cuts is the set of links on which messages are dropped. The key "A>B" drops all messages from A to B, and the key
// "entries A>B" drops the AppendEntries requests that are not heartbeats.
type Cuts struct{ sync.Map }

func (c *Cuts) check(what string) error {
	if _, cut := c.Load(what); cut {
		return errors.New("cut: " + what)
	}
	return nil
}

// Firewall is a transport that drops the outgoing messages listed in Cuts.
type Firewall struct {
	*raft.NetworkTransport
	From string
	Cuts *Cuts
}

func (f *Firewall) out(to raft.ServerID) error {
	return f.Cuts.check(f.From + ">" + peer.NameOf(string(to)))
}

// AppendEntries implements raft.Transport.
func (f *Firewall) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse,
) error {
	err := f.out(id)
	if heartbeat := len(a.Entries) == 0 && a.PrevLogEntry == 0 && a.LeaderCommitIndex == 0; err == nil && !heartbeat {
		// raft backs off replication after failures, but not heartbeats.
		err = f.Cuts.check("entries " + f.From + ">" + peer.NameOf(string(id)))
	}
	if err != nil {
		return err
	}

	return f.NetworkTransport.AppendEntries(id, to, a, r)
}

// AppendEntriesPipeline implements raft.Transport.
func (f *Firewall) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// RequestVote implements raft.Transport.
func (f *Firewall) RequestVote(
	id raft.ServerID, to raft.ServerAddress, a *raft.RequestVoteRequest, r *raft.RequestVoteResponse,
) error {
	if err := f.out(id); err != nil {
		return err
	}
	return f.NetworkTransport.RequestVote(id, to, a, r)
}

// RequestPreVote implements raft.WithPreVote.
func (f *Firewall) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, a *raft.RequestPreVoteRequest, r *raft.RequestPreVoteResponse,
) error {
	if err := f.out(id); err != nil {
		return err
	}
	return f.NetworkTransport.RequestPreVote(id, to, a, r)
}

// Commands returns log entries whose data names their term.
func Commands(from, to, term uint64) (list []*raft.Log) {
	for i := from; i <= to; i++ {
		list = append(list, &raft.Log{Index: i, Term: term, Data: fmt.Append(nil, "term ", term)})
	}
	return list
}

// Members returns the data of a log entry that lists the given voters. Each one's address is its ID.
func Members(ids ...string) []byte {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return raft.EncodeConfiguration(c)
}

// Header returns the header of a request from the node whose ID and address are id.
func Header(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}

// Noops returns no-op log entries, which stand for uncommitted entries.
func Noops(from, to, term uint64) (list []*raft.Log) {
	for i := from; i <= to; i++ {
		list = append(list, &raft.Log{Index: i, Term: term, Type: raft.LogNoop})
	}
	return list
}
