package node

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/transport"
	"seqd/raftfsm/peer"
)

// virtualCluster is a cluster with the default timing that runs in the virtual time of testing/synctest. Its tests
// can measure durations exactly, however busy the machine is. A node's ID is also its address.
type virtualCluster struct {
	t     *testing.T
	nodes []*Node       // The first node is the initial leader.
	cuts  rafttest.Cuts // Raft messages that are dropped; see rafttest.Firewall.
	delay atomic.Int64
	hosts map[string]*virtualHost
	*rafttest.Network
}

// virtualHost is the machine of one node.
type virtualHost struct {
	*rafttest.Host
	paused atomic.Int64 // Time that has passed on the lease clock but not for Raft, as after a pause.
	skew   atomic.Int64 // Error of the wall clock.
}

// virtualClock returns a lease clock that follows virtual time.
func virtualClock() func() time.Duration {
	began := time.Now()
	return func() time.Duration { return time.Hour + time.Since(began) }
}

// slowFirewall is a firewall that also delays AppendEntries requests.
type slowFirewall struct {
	*rafttest.Firewall
	delay *atomic.Int64
}

func (f slowFirewall) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse,
) error {
	if d := f.delay.Load(); d > 0 {
		time.Sleep(time.Duration(d))
	}
	return f.Firewall.AppendEntries(id, to, a, r)
}

// newVirtualCluster starts nodes named A, B and so on, and waits until all are voters. A is the leader.
func newVirtualCluster(t *testing.T, size int) *virtualCluster {
	x := &virtualCluster{t: t, hosts: map[string]*virtualHost{}, Network: rafttest.NewNetwork()}
	t.Cleanup(func() {
		for _, n := range x.nodes {
			x.kill(n)
		}
		time.Sleep(time.Minute) // Let all goroutines exit.
	})

	clock := virtualClock()
	for i := range size {
		name := string(rune('A' + i))
		host := &virtualHost{Host: x.Boot(name)}
		x.hosts[name] = host
		var identity atomic.Pointer[peer.Identity]
		identity.Store(&peer.Identity{NodeID: name})
		port, err := peer.Listen(peer.Config{
			Listen:   name,
			Network:  host,
			Identity: func() peer.Identity { return *identity.Load() },
		})
		must(t, err)

		c := Config{
			Ephemeral:  true,
			NodeID:     name,
			Peer:       port,
			PrelogMax:  DefaultPrelogMax,
			nameAsID:   true,
			Identified: func(id peer.Identity) { identity.Store(&id) },
			Fatal:      func(err error) { t.Errorf("%s: fatal: %v", name, err) },
			Seams: seams.Node{
				Clock: func() time.Duration { return clock() + time.Duration(host.paused.Load()) },
				Wall:  func() time.Time { return time.Now().Add(time.Duration(host.skew.Load())) },
				WrapNetwork: func(t transport.Network) transport.Network {
					return slowFirewall{
						&rafttest.Firewall{NetworkTransport: t.(*raft.NetworkTransport), From: name, Cuts: &x.cuts},
						&x.delay,
					}
				},
			},
		}

		if i > 0 {
			c.Join = []string{"A"}
		}

		n, err := Open(t.Context(), c)
		must(t, err)
		x.nodes = append(x.nodes, n)
	}

	eventually(t, "all nodes are voters", func() bool {
		return !slices.ContainsFunc(x.nodes, func(n *Node) bool { return !n.IsVoter() })
	})
	time.Sleep(3 * time.Second) // Let the leader's first lease expire.
	synctest.Wait()             // A renewal of the lease may be due at this instant. Let it reach all logs.
	return x
}

// kill simulates kill -9.
func (x *virtualCluster) kill(n *Node) {
	must(x.t, n.config.Peer.Close())
	kill(x.t, n)
}

// separate cuts both directions between the first leader and each of the given nodes.
func (x *virtualCluster) separate(rule rafttest.DialRule, names ...string) {
	for _, name := range names {
		x.Cut(rule, name, "A")
	}
	x.Cut(rule, "A", names...)
}

// await returns the first node other than A that meets a condition, and how long that took.
func (x *virtualCluster) await(ok func(*Node) bool) (*Node, time.Duration) {
	x.t.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(time.Millisecond) {
		if i := slices.IndexFunc(x.nodes[1:], ok); i >= 0 {
			return x.nodes[1+i], time.Since(began)
		}
	}

	x.t.Fatal("no node met the condition")
	return nil, 0
}
