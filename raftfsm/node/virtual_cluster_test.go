package node

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/peer"
)

// virtualCluster is a cluster with the default timing that runs in the virtual time of testing/synctest. Its tests
// can measure durations exactly, however busy the machine is. A node's ID is also its address.
type virtualCluster struct {
	t     *testing.T
	nodes []*Node // The first node is the initial leader.
	cuts  cuts    // Raft messages that are dropped; see firewall.
	delay atomic.Int64
	*virtualNetwork
}

// virtualNetwork connects nodes in memory, so that they can run in virtual time.
type virtualNetwork struct {
	mu    sync.Mutex
	hosts map[string]*virtualHost
	rules map[route]dialRule
	conns map[route][]net.Conn
}

func newVirtualNetwork() *virtualNetwork {
	return &virtualNetwork{hosts: map[string]*virtualHost{}, rules: map[route]dialRule{}, conns: map[route][]net.Conn{}}
}

// boot returns a new host, which replaces any earlier one with the same address.
func (x *virtualNetwork) boot(addr string) *virtualHost {
	host := &virtualHost{x: x, name: addr, incoming: make(chan net.Conn), closed: make(chan struct{})}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.hosts[addr] = host
	return host
}

// virtualClock returns a lease clock that follows virtual time.
func virtualClock() func() time.Duration {
	began := time.Now()
	return func() time.Duration { return time.Hour + time.Since(began) }
}

// route is one direction between two nodes.
type route struct{ from, to string }

// dialRule is the effect of dialing on a route.
type dialRule int

const (
	dialConnects dialRule = iota
	dialIsRefused
	dialHangs
)

// virtualHost implements peer.Network and net.Listener for one node.
type virtualHost struct {
	x        *virtualNetwork
	name     string
	incoming chan net.Conn
	closed   chan struct{}
	paused   atomic.Int64 // Time that has passed on the lease clock but not for Raft, as after a pause.
	skew     atomic.Int64 // Error of the wall clock.
}

func (h *virtualHost) Listen(string) (net.Listener, error) { return h, nil }
func (h *virtualHost) Addr() net.Addr                      { return &net.UnixAddr{Name: h.name} }
func (h *virtualHost) Close() error                        { close(h.closed); return nil }

func (h *virtualHost) Accept() (net.Conn, error) {
	select {
	case conn := <-h.incoming:
		return conn, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

func (h *virtualHost) DialContext(ctx context.Context, to string) (net.Conn, error) {
	near, far := net.Pipe()
	r := route{h.name, to}
	h.x.mu.Lock()
	rule, other := h.x.rules[r], h.x.hosts[to]
	h.x.conns[r] = append(h.x.conns[r], near)
	h.x.mu.Unlock()
	switch {
	case rule == dialHangs:
		<-ctx.Done()
		return nil, ctx.Err()
	case rule == dialConnects && other != nil:
		select {
		case other.incoming <- far:
			return near, nil
		case <-other.closed:
		}
	}
	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}

// slowFirewall is a firewall that also delays AppendEntries requests.
type slowFirewall struct {
	*firewall
	delay *atomic.Int64
}

func (f slowFirewall) AppendEntries(id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	if d := f.delay.Load(); d > 0 {
		time.Sleep(time.Duration(d))
	}
	return f.firewall.AppendEntries(id, to, a, r)
}

// newVirtualCluster starts nodes named A, B and so on, and waits until all are voters. A is the leader. If version
// is not 0, it is the newest format that the nodes support.
func newVirtualCluster(t *testing.T, size, version int) *virtualCluster {
	x := &virtualCluster{t: t, virtualNetwork: newVirtualNetwork()}
	t.Cleanup(func() {
		for _, n := range x.nodes {
			x.kill(n)
		}
		time.Sleep(time.Minute) // Let all goroutines exit.
	})
	clock := virtualClock()
	for i := range size {
		name := string(rune('A' + i))
		host := x.boot(name)
		var identity atomic.Pointer[peer.Identity]
		identity.Store(&peer.Identity{NodeID: name})
		port, err := peer.Listen(peer.Config{Listen: name, Network: host, Identity: func() peer.Identity { return *identity.Load() }})
		must(t, err)
		c := Config{
			Ephemeral: true, NodeID: name, Peer: port, PrelogMax: DefaultPrelogMax, version: version,
			Identified: func(id peer.Identity) { identity.Store(&id) },
			Fatal:      func(err error) { t.Errorf("%s: fatal: %v", name, err) },
			Seams: seams.Node{
				Clock: func() time.Duration { return clock() + time.Duration(host.paused.Load()) },
				Wall:  func() time.Time { return time.Now().Add(time.Duration(host.skew.Load())) },
			},
			wrapTransport: func(t fullTransport) fullTransport {
				return slowFirewall{&firewall{NetworkTransport: t.(*raft.NetworkTransport), from: name, cuts: &x.cuts}, &x.delay}
			},
		}
		if i > 0 {
			c.Join = []string{"A"}
		}
		n, err := Open(t.Context(), c)
		must(t, err)
		x.nodes = append(x.nodes, n)
	}
	eventually(t, "all nodes are voters", func() bool { return !slices.ContainsFunc(x.nodes, func(n *Node) bool { return !n.isVoter() }) })
	time.Sleep(3 * time.Second) // Let the leader raise the format, and let its first lease expire.
	return x
}

// kill simulates kill -9.
func (x *virtualCluster) kill(n *Node) {
	must(x.t, n.config.Peer.Close())
	kill(x.t, n)
}

// cut closes the connections that the node "from" has dialed to each of the other nodes, and sets the rule for new
// connections.
func (x *virtualNetwork) cut(rule dialRule, from string, to ...string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, name := range to {
		r := route{from, name}
		x.rules[r] = rule
		for _, conn := range x.conns[r] {
			_ = conn.Close()
		}
		delete(x.conns, r)
	}
}

// separate cuts both directions between the first leader and each of the given nodes.
func (x *virtualCluster) separate(rule dialRule, names ...string) {
	for _, name := range names {
		x.cut(rule, name, "A")
	}
	x.cut(rule, "A", names...)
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
