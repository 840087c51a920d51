package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/cmd/e2e/harness/ports"
	"seqd/engine"
	"seqd/raftfsm/forward"
	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/transport"
	"seqd/raftfsm/peer"
)

// fastTiming uses short timeouts to keep tests short. In real time, a busy machine can depose a leader that uses it.
var fastTiming = Timing{
	Election: 250 * time.Millisecond,
	Commit:   25 * time.Millisecond,
	Lease:    600 * time.Millisecond,
	Renew:    120 * time.Millisecond,
}

// stableTiming uses timeouts long enough that the leader survives CPU starvation. Tests that check for gaps need
// it, because with fastTiming a busy machine can depose the leader, which skips its reserved values.
var stableTiming = Timing{
	Election: 2 * time.Second,
	Commit:   25 * time.Millisecond,
	Lease:    5 * time.Second,
	Renew:    500 * time.Millisecond,
}

// testCluster is a cluster of nodes in this process, with data directories. See newTestCluster and
// inVirtualTime.
type testCluster struct {
	network   *rafttest.Network // Nil if the cluster runs in real time.
	addresses int               // Number of addresses assigned on the virtual network.
	t         *testing.T
	cuts      rafttest.Cuts
	nodes     []*testNode
	late      time.Duration // Maximum random delay of replies to forwarded requests.
	portLog   *slog.Logger  // Logger of the cluster ports; may be nil.
	// config is the default configuration of the nodes.
	config Config
}

// testNode is one node of a testCluster. It may be running or stopped.
type testNode struct {
	cluster  *testCluster
	name     string
	config   Config
	addr     string
	identity atomic.Pointer[peer.Identity]
	port     *peer.Transport
	node     atomic.Pointer[Node] // Nil while the node is stopped.
	disk     slowDisk
	log      seams.Log        // The latest start's log store, below disk.
	backend  *forward.Backend // The backend for sessions; see cachers.
}

// slowDisk can delay, block or fail the writes of a node, which blocks raft's main loop. It outlasts a restart.
type slowDisk struct {
	hold    atomic.Pointer[chan struct{}]
	delay   atomic.Int64          // Duration of each write.
	sync    atomic.Int64          // Duration of each sync.
	failure atomic.Pointer[error] // The result of each append, if not nil.
}

// slowLog is a log store on a slowDisk. Each start of a node has its own, because a stopped node's transport can
// still finish a read.
type slowLog struct {
	seams.Log
	*slowDisk
}

func (d slowLog) StoreLogs(logs []*raft.Log) error {
	if held := d.hold.Load(); held != nil {
		<-*held
	}
	if err := d.failure.Load(); err != nil {
		return *err
	}

	time.Sleep(time.Duration(d.delay.Load()))
	return d.Log.StoreLogs(logs)
}

// inVirtualTime runs a test with an empty cluster in virtual time, on a network in memory. Waiting then takes no real
// time, and a busy machine causes no elections. The test must not call t.Parallel.
func inVirtualTime(t *testing.T, c Config, test func(*testing.T, *testCluster)) {
	bubble.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // Let all goroutines exit.
		c.Seams.Clock = virtualClock()
		x := newTestCluster(t, c)
		x.network = rafttest.NewNetwork()
		test(t, x)
	})
}

// newTestCluster returns an empty cluster that runs in real time, over loopback. Use it if the test needs TCP, or
// clients that run during every step of a shutdown or a transfer.
func newTestCluster(t *testing.T, c Config) *testCluster {
	if c.Timing == (Timing{}) {
		c.Timing = fastTiming
	}
	return &testCluster{t: t, config: c}
}

// start starts a cluster of size nodes, in which all later nodes join the first.
func (x *testCluster) start(size int) *testCluster {
	x.t.Helper()
	for i := range size {
		m := x.add()
		if i > 0 {
			m.config.Join = []string{x.nodes[0].addr}
		}
		m.start()
	}

	x.voters(size)
	x.nodes[0].awaitAddress()
	return x
}

// awaitAddress waits until the first node of a new cluster has recorded its address. Raft rejects a snapshot while that
// change of the members is under way.
func (m *testNode) awaitAddress() {
	n := m.node.Load()
	eventually(m.cluster.t, "the first node's address", func() bool {
		return n.addressOf(m.id()) == m.addr && n.raft.AppliedIndex() >= n.raft.LastIndex()
	})
	time.Sleep(time.Millisecond) // In virtual time, the state machine has then applied the entry.
}

// add creates a node without starting it.
func (x *testCluster) add() *testNode {
	m := &testNode{cluster: x, name: string(rune('A' + len(x.nodes))), config: x.config}
	m.config.NodeID = m.name
	m.config.DataDir = filepath.Join(x.t.TempDir(), m.name)
	m.config.Fatal = func(err error) { x.t.Errorf("%s: fatal: %v", m.name, err) }

	m.config.wrapLog = func(b seams.Log) seams.Log {
		m.log = b
		return slowLog{b, &m.disk}
	}

	m.config.beforeSync = func() { time.Sleep(time.Duration(m.disk.sync.Load())) }
	m.config.Seams.WrapNetwork = func(t transport.Network) transport.Network {
		t = &rafttest.Firewall{NetworkTransport: t.(*raft.NetworkTransport), From: m.name, Cuts: &x.cuts}
		if wrap := x.config.Seams.WrapNetwork; wrap != nil {
			return wrap(t)
		}
		return t
	}

	m.config.Identified = func(id peer.Identity) { m.identity.Store(&id) }
	m.identity.Store(&peer.Identity{NodeID: m.name})
	x.nodes = append(x.nodes, m)
	m.listen()

	return m
}

// newAddress returns an address that refuses connections unless a node listens on it. A real port is reserved,
// so that no other test takes it while its node is stopped.
func (x *testCluster) newAddress() string {
	if x.network != nil {
		x.addresses++
		return fmt.Sprintf("host%d:5533", x.addresses)
	}

	return ports.AddrForTest(x.t)
}

// id returns the ID that the node had when it last ran.
func (m *testNode) id() string { return m.identity.Load().NodeID }

// listen opens the cluster port. It must not write an existing address again, because tests read the address while
// another goroutine opens the node.
func (m *testNode) listen() {
	m.cluster.t.Helper()
	x := m.cluster
	if m.addr == "" {
		m.addr = x.newAddress()
	}

	c := peer.Config{Listen: m.addr, Logger: x.portLog, Identity: func() peer.Identity { return *m.identity.Load() }}
	if x.network != nil {
		c.Network = x.network.Boot(m.addr)
	}

	port, err := peer.Listen(c)
	if err != nil {
		m.cluster.t.Fatal(err)
	}

	m.port = port
	m.config.Peer = port
}

// start starts a node, after createIfFirst.
func (m *testNode) start() {
	m.cluster.t.Helper()
	createIfFirst(m.cluster.t, m.config)
	if err := m.open(20 * time.Second); err != nil {
		m.cluster.t.Fatalf("%s: %v", m.name, err)
	}
}

// open starts a node as the server does, and returns the error. It creates no cluster.
func (m *testNode) open(timeout time.Duration) error {
	if m.port == nil {
		m.listen()
	}

	ctx, cancel := context.WithTimeout(m.cluster.t.Context(), timeout)
	defer cancel()

	n, err := Open(ctx, m.config)
	if err != nil {
		_ = m.port.Close()
		m.port = nil
		return err
	}

	m.node.Store(n)
	m.cluster.t.Cleanup(func() { m.stop(true) })
	return nil
}

// openAll opens nodes concurrently. The returned function waits until all of them are open.
func (x *testCluster) openAll(nodes ...*testNode) (wait func()) {
	var wg sync.WaitGroup
	for _, m := range nodes {
		if m.port == nil {
			m.listen()
		}
		wg.Go(func() {
			if err := m.open(time.Minute); err != nil {
				x.t.Errorf("%s: %v", m.name, err)
			}
		})
	}

	return wg.Wait
}

// sameFlags gives every node the addresses of all nodes, as the manual does.
func (x *testCluster) sameFlags() {
	var addresses []string
	for _, m := range x.nodes {
		addresses = append(addresses, m.addr)
	}

	for _, m := range x.nodes {
		m.config.Join = addresses
	}
}

// tryInit does what seqd init does, and returns the error.
func (m *testNode) tryInit() error {
	_, err := Create(m.cluster.t.Context(), m.config)
	return err
}

// init does what seqd init does.
func (m *testNode) init() {
	m.cluster.t.Helper()
	must(m.cluster.t, m.tryInit())
}

// snapshotDisk returns a copy of the node's data directory that passes for the original, like a snapshot of its disk.
func (m *testNode) snapshotDisk() string {
	t := m.cluster.t
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(m.config.DataDir)))
	must(t, os.Remove(filepath.Join(dir, "original")))
	return dir
}

// stop shuts a node down cleanly, or simulates a crash.
func (m *testNode) stop(clean bool) {
	n := m.node.Swap(nil)
	if n == nil {
		return
	}

	if clean {
		closeNode(m.cluster.t, n)
	} else {
		kill(m.cluster.t, n)
	}

	if err := m.port.Close(); err != nil {
		m.cluster.t.Error(err)
	}

	m.port = nil
}

func (x *testCluster) running() (list []*Node) {
	for _, m := range x.nodes {
		if n := m.node.Load(); n != nil {
			list = append(list, n)
		}
	}
	return list
}

// leader waits for a serving leader that is not one of the given nodes.
func (x *testCluster) leader(but ...*testNode) *testNode {
	x.t.Helper()
	var found *testNode
	eventually(x.t, "a leader", func() bool {
		for _, m := range x.nodes {
			if n := m.node.Load(); n != nil && n.Serving() && !slices.Contains(but, m) {
				found = m
				return true
			}
		}
		return false
	})

	return found
}

// handOver transfers leadership and returns the previous leader. It retries, because a transfer can time out on a
// busy machine.
func (x *testCluster) handOver() (from *testNode) {
	x.t.Helper()
	eventually(x.t, "a transfer", func() bool {
		from = x.leader()
		n := from.node.Load()
		return n != nil && n.Admin().Transfer(x.t.Context(), "") == nil
	})

	return from
}

func (x *testCluster) voters(want int) {
	x.t.Helper()

	eventually(x.t, fmt.Sprint(want, " voters"), func() bool {
		for _, n := range x.running() {
			voters := 0
			for _, s := range n.servers() {
				if s.Suffrage == raft.Voter {
					voters++
				}
			}

			if voters != want {
				return false
			}
		}

		return true
	})
}

// allocation is one successful nextval call.
type allocation struct {
	begun, ended time.Duration
	value        int64
}

// allocations is the history of values that clients received.
type allocations struct {
	mu    sync.Mutex
	start time.Time
	list  []allocation
}

func (d *allocations) add(begun time.Duration, value int64) {
	x := allocation{begun, time.Since(d.start), value}
	d.mu.Lock()
	d.list = append(d.list, x)
	d.mu.Unlock()
}

// awaitMore waits until clients have received count more values.
func (d *allocations) awaitMore(t *testing.T, count int) {
	t.Helper()

	received := func() int {
		d.mu.Lock()
		defer d.mu.Unlock()
		return len(d.list)
	}

	want := received() + count
	eventually(t, fmt.Sprint(count, " more values"), func() bool { return received() >= want })
}

// violation describes the first value that is a duplicate, or that is smaller than a value returned before it was
// requested. It returns "" if there is none.
func (d *allocations) violation() string {
	d.mu.Lock()
	defer d.mu.Unlock()

	seen := map[int64]bool{}
	for _, x := range d.list {
		if seen[x.value] {
			return fmt.Sprintf("value %d came twice", x.value)
		}
		seen[x.value] = true
	}

	byBegin := slices.Clone(d.list)
	byEnd := slices.Clone(d.list)
	slices.SortFunc(byBegin, func(a, b allocation) int { return cmp.Compare(a.begun, b.begun) })
	slices.SortFunc(byEnd, func(a, b allocation) int { return cmp.Compare(a.ended, b.ended) })
	var greatest int64
	for _, x := range byBegin {
		for len(byEnd) > 0 && byEnd[0].ended < x.begun {
			greatest = max(greatest, byEnd[0].value)
			byEnd = byEnd[1:]
		}
		if x.value <= greatest {
			return fmt.Sprintf("value %d was asked for after %d had been returned", x.value, greatest)
		}
	}

	return ""
}

// longestGap returns the longest interval in which no value was returned.
func (d *allocations) longestGap() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()

	ends := make([]time.Duration, 0, len(d.list))
	for _, x := range d.list {
		ends = append(ends, x.ended)
	}

	slices.Sort(ends)
	var gap time.Duration
	for i := 1; i < len(ends); i++ {
		gap = max(gap, ends[i]-ends[i-1])
	}

	return gap
}

// clients starts count clients that call nextval on whichever node is serving, until stop is called.
func (x *testCluster) clients(count int, id engine.SequenceID, d *allocations) (stop func()) {
	return allocateFrom(x.running, count, id, d)
}

// allocateDuringShutdown is like clients, but keeps using the given nodes while they shut down.
func (x *testCluster) allocateDuringShutdown(nodes []*Node, id engine.SequenceID, d *allocations) (stop func()) {
	return allocateFrom(func() []*Node { return nodes }, 4, id, d)
}

func allocateFrom(nodes func() []*Node, count int, id engine.SequenceID, d *allocations) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	d.start = time.Now()

	for owner := range count {
		wg.Go(func() {
			for ctx.Err() == nil {
				for _, n := range nodes() {
					if n.Serving() {
						d.from(ctx, n, id, uint64(owner+1))
					}
				}
				time.Sleep(time.Millisecond)
			}
		})
	}

	return func() {
		cancel()
		wg.Wait()
	}
}

// from allocates one value on node n, and reports whether it succeeded.
func (d *allocations) from(ctx context.Context, n *Node, id engine.SequenceID, owner uint64) bool {
	s := n.Sequence(id)
	if s == nil {
		return false
	}

	begun := time.Since(d.start)
	b, _, err := s.Next(ctx, owner)
	if err != nil {
		return false
	}

	d.add(begun, b.First)
	return true
}
