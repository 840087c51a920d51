package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/bubble"
)

// This is the regression test for hashicorp/raft issue 695, in virtual time. Leader A is partitioned and has long
// timeouts, as if it were paused. B and C elect a new leader, and then only its heartbeats are allowed to reach A.
// With the heartbeat fast path, A's connection goroutine advances the term while its main loop still acts as
// leader, so the next Apply is logged under the new leader's term.

// recording is a state machine that records the entries that it applies.
type recording struct {
	mu  sync.Mutex
	log []string
}

func (r *recording) Apply(l *raft.Log) any {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log = append(r.log, fmt.Sprintf("%d: %s", l.Index, l.Data))
	return nil
}
func (r *recording) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("none") }
func (r *recording) Restore(io.ReadCloser) error         { return nil }

func (r *recording) entries() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.log)
}

// cuts is the set of links on which messages are dropped.
type cuts struct{ sync.Map }

func (c *cuts) check(what string) error {
	if _, cut := c.Load(what); cut {
		return errors.New("cut: " + what)
	}
	return nil
}

// firewall is a transport that drops the outgoing messages listed in cuts.
type firewall struct {
	*raft.NetworkTransport
	from string
	cuts *cuts
}

func (f *firewall) out(to raft.ServerID) error { return f.cuts.check(f.from + ">" + string(to)) }

func (f *firewall) AppendEntries(id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	err := f.out(id)
	if heartbeat := len(a.Entries) == 0 && a.PrevLogEntry == 0 && a.LeaderCommitIndex == 0; err == nil && !heartbeat {
		err = f.cuts.check("entries " + f.from + ">" + string(id)) // raft backs off replication after failures, but not heartbeats.
	}
	if err != nil {
		return err
	}
	return f.NetworkTransport.AppendEntries(id, to, a, r)
}

func (f *firewall) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (f *firewall) RequestVote(id raft.ServerID, to raft.ServerAddress, a *raft.RequestVoteRequest, r *raft.RequestVoteResponse) error {
	if err := f.out(id); err != nil {
		return err
	}
	return f.NetworkTransport.RequestVote(id, to, a, r)
}

func (f *firewall) RequestPreVote(id raft.ServerID, to raft.ServerAddress, a *raft.RequestPreVoteRequest, r *raft.RequestPreVoteResponse) error {
	if err := f.out(id); err != nil {
		return err
	}
	return f.NetworkTransport.RequestPreVote(id, to, a, r)
}

// stream implements raft.StreamLayer on a virtual network.
type stream struct{ *virtualHost }

func (s stream) Dial(a raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	return s.DialContext(context.Background(), string(a))
}

// trio is a cluster of three plain Raft nodes that use raft's network transport.
type trio struct {
	t        *testing.T
	cuts     cuts
	rafts    map[string]*raft.Raft
	machines map[string]*recording
}

func newTrio(t *testing.T, wrap func(fullTransport) raft.Transport) *trio {
	c := &trio{t: t, rafts: map[string]*raft.Raft{}, machines: map[string]*recording{}}
	transports := map[string]*firewall{}
	network := newVirtualNetwork()
	t.Cleanup(func() {
		for _, id := range []string{"A", "B", "C"} {
			network.cut(dialIsRefused, id, "A", "B", "C")
		}
		time.Sleep(time.Minute) // Let all goroutines exit.
	})
	var servers []raft.Server
	for _, id := range []string{"A", "B", "C"} {
		transports[id] = &firewall{from: id, cuts: &c.cuts, NetworkTransport: raft.NewNetworkTransportWithConfig(
			&raft.NetworkTransportConfig{Stream: stream{network.boot(id)}, MaxPool: 3, Timeout: time.Second, Logger: hclog.NewNullLogger()})}
		servers = append(servers, raft.Server{ID: raft.ServerID(id), Address: transports[id].LocalAddr()})
	}
	for _, s := range servers {
		config := raft.DefaultConfig()
		config.LocalID, config.Logger = s.ID, hclog.NewNullLogger()
		config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = 200*time.Millisecond, 200*time.Millisecond, 200*time.Millisecond
		if s.ID == "A" {
			config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = time.Minute, time.Minute, time.Minute
		}
		store, snapshots, trans := raft.NewInmemStore(), raft.NewInmemSnapshotStore(), wrap(transports[string(s.ID)])
		if err := raft.BootstrapCluster(config, store, store, snapshots, trans, raft.Configuration{Servers: servers}); err != nil {
			t.Fatal(err)
		}
		c.machines[string(s.ID)] = &recording{}
		r, err := raft.NewRaft(config, c.machines[string(s.ID)], store, store, snapshots, trans)
		if err != nil {
			t.Fatal(err)
		}
		c.rafts[string(s.ID)] = r
		t.Cleanup(func() { _ = r.Shutdown().Error() })
	}
	timeoutNow := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax,
		ID: []byte("A"), Addr: transports["B"].EncodePeer("A", servers[0].Address)}}
	if err := transports["B"].TimeoutNow("A", servers[0].Address, timeoutNow, &raft.TimeoutNowResponse{}); err != nil {
		t.Fatal(err)
	}
	return c
}

// leader waits until one of the given nodes is the leader, and returns its ID.
func (c *trio) leader(among ...string) string {
	c.t.Helper()
	var leader string
	eventually(c.t, "a leader", func() bool {
		for _, id := range among {
			if c.rafts[id].State() == raft.Leader {
				leader = id
			}
		}
		return leader != ""
	})
	return leader
}

// diverges runs the scenario and reports whether the nodes applied different logs.
func (c *trio) diverges() bool {
	c.t.Helper()
	c.leader("A")
	if err := c.rafts["A"].Apply([]byte("first"), time.Second).Error(); err != nil {
		c.t.Fatal(err)
	}
	time.Sleep(150 * time.Millisecond) // Let all nodes learn that the entry is committed.
	for _, link := range []string{"A>B", "A>C", "B>A", "C>A"} {
		c.cuts.Store(link, true)
	}
	next := c.leader("B", "C")
	time.Sleep(100 * time.Millisecond)
	c.cuts.Store("entries "+next+">A", true)
	c.cuts.Delete(next + ">A")
	time.Sleep(150 * time.Millisecond) // Let heartbeats reach A.
	c.rafts["A"].Apply([]byte("of the old leader"), time.Second)
	time.Sleep(100 * time.Millisecond)
	_ = c.rafts[next].Apply([]byte("of the new leader"), time.Second).Error() // This may fail; only the applied entries matter.
	c.cuts.Clear()
	end := func() []string { return c.machines[c.leader("B", "C")].entries() }
	eventually(c.t, "an entry after the heal", func() bool {
		return c.rafts[c.leader("B", "C")].Apply([]byte("last"), time.Second).Error() == nil
	})
	var same bool
	for range 300 { // A either catches up or has diverged permanently.
		if same = slices.Equal(c.machines["A"].entries(), end()); same {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	if !same {
		c.t.Logf("node A applied %q, want %q", c.machines["A"].entries(), end())
	}
	return !same
}

func TestHeartbeatsDoNotOvertake(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		if c := newTrio(t, func(f fullTransport) raft.Transport { return wrapTransport(f, nil, nil, nil) }); c.diverges() {
			t.Error("an entry was logged under another leader's term")
		}
	})
}

// TestFastPathStillDiverges is the control test. If it fails, hashicorp/raft has fixed the fast path, and the
// workaround can be removed.
func TestFastPathStillDiverges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for range 5 {
			if newTrio(t, func(f fullTransport) raft.Transport { return f }).diverges() {
				return
			}
		}
		t.Error("Raft did not diverge with its heartbeat fast path, so this test may no longer reproduce the bug")
	})
}
