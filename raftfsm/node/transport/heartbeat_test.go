package transport

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/node/internal/rafttest"
)

// This is the regression test for hashicorp/raft issue 695, in virtual time. Leader A is partitioned and has long
// timeouts, as if it were paused. B and C elect a new leader, and then only its heartbeats are allowed to reach A.
// With the heartbeat fast path, A's connection goroutine advances the term while its main loop still acts as
// leader, so the next Apply is logged under the new leader's term.

// stream implements raft.StreamLayer on a virtual network.
type stream struct{ *rafttest.Host }

func (s stream) Dial(a raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	return s.DialContext(context.Background(), string(a))
}

// trio is a cluster of three plain Raft nodes that use raft's network transport.
type trio struct {
	t        *testing.T
	cuts     rafttest.Cuts
	rafts    map[string]*raft.Raft
	machines map[string]*rafttest.Recorder
}

func newTrio(t *testing.T, wrap func(Network) raft.Transport) *trio {
	c := &trio{t: t, rafts: map[string]*raft.Raft{}, machines: map[string]*rafttest.Recorder{}}
	transports := map[string]*rafttest.Firewall{}
	network := rafttest.NewNetwork()
	t.Cleanup(func() {
		for _, id := range []string{"A", "B", "C"} {
			network.Cut(rafttest.DialIsRefused, id, "A", "B", "C")
		}
		time.Sleep(time.Minute) // Let all goroutines exit.
	})

	var servers []raft.Server
	for _, id := range []string{"A", "B", "C"} {
		transports[id] = &rafttest.Firewall{
			From: id,
			Cuts: &c.cuts,
			NetworkTransport: raft.NewNetworkTransportWithConfig(
				&raft.NetworkTransportConfig{
					Stream:  stream{network.Boot(id)},
					MaxPool: 3,
					Timeout: time.Second,
					Logger:  hclog.NewNullLogger(),
				}),
		}
		servers = append(servers, raft.Server{ID: raft.ServerID(id), Address: transports[id].LocalAddr()})
	}

	for _, s := range servers {
		config := raft.DefaultConfig()
		config.LocalID, config.Logger = s.ID, hclog.NewNullLogger()
		config.HeartbeatTimeout = 200 * time.Millisecond
		config.ElectionTimeout = 200 * time.Millisecond
		config.LeaderLeaseTimeout = 200 * time.Millisecond
		if s.ID == "A" {
			config.HeartbeatTimeout = time.Minute
			config.ElectionTimeout = time.Minute
			config.LeaderLeaseTimeout = time.Minute
		}

		store := raft.NewInmemStore()
		snapshots := raft.NewInmemSnapshotStore()
		trans := wrap(transports[string(s.ID)])
		if err := raft.BootstrapCluster(config, store, store, snapshots, trans,
			raft.Configuration{Servers: servers}); err != nil {
			t.Fatal(err)
		}

		c.machines[string(s.ID)] = &rafttest.Recorder{}
		r, err := raft.NewRaft(config, c.machines[string(s.ID)], store, store, snapshots, trans)
		if err != nil {
			t.Fatal(err)
		}
		if w, wrapped := trans.(*Transport); wrapped {
			w.Attach(r)
		}

		c.rafts[string(s.ID)] = r
		t.Cleanup(func() { _ = r.Shutdown().Error() })
	}

	timeoutNow := &raft.TimeoutNowRequest{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte("A"),
		Addr:            transports["B"].EncodePeer("A", servers[0].Address)}
	if err := transports["B"].TimeoutNow("A", servers[0].Address, timeoutNow, &raft.TimeoutNowResponse{}); err != nil {
		t.Fatal(err)
	}

	return c
}

func (c *trio) await(what string, ok func() bool) {
	c.t.Helper()
	for begun := time.Now(); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > time.Minute {
			c.t.Fatal("timed out waiting for: " + what)
		}
	}
}

// leader waits until one of the given nodes is the leader, and returns its ID.
func (c *trio) leader(among ...string) string {
	c.t.Helper()
	var leader string
	c.await("a leader", func() bool {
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
	// This may fail; only the applied entries matter.
	_ = c.rafts[next].Apply([]byte("of the new leader"), time.Second).Error()
	c.cuts.Clear()
	end := func() []string { return c.machines[c.leader("B", "C")].Entries() }

	c.await("an entry after the heal", func() bool {
		return c.rafts[c.leader("B", "C")].Apply([]byte("last"), time.Second).Error() == nil
	})

	var same bool
	for range 300 { // A either catches up or has diverged permanently.
		same = slices.Equal(c.machines["A"].Entries(), end())
		if same {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}

	if !same {
		c.t.Logf("node A applied %q, want %q", c.machines["A"].Entries(), end())
	}

	return !same
}

func TestHeartbeatsDoNotOvertake(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		if c := newTrio(t, func(f Network) raft.Transport { return New(f, Config{}) }); c.diverges() {
			t.Error("an entry was logged under another leader's term")
		}
	})
}

// TestFastPathStillDiverges is the control test. If it fails, hashicorp/raft has fixed the fast path, and the
// workaround can be removed.
func TestFastPathStillDiverges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for range 5 {
			if newTrio(t, func(f Network) raft.Transport { return f }).diverges() {
				return
			}
		}
		t.Error("Raft did not diverge with its heartbeat fast path, so this test may no longer reproduce the bug")
	})
}
