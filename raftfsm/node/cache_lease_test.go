package node

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/highwater"
	"seqd/raftfsm/forward"
	"seqd/raftfsm/peer"
)

// cachers runs sessions with CACHE 10 on every node of a cluster, and sessions that keep resetting the sequence
// with setval.
type cachers struct {
	cluster *testCluster
	id      engine.SequenceID

	acknowledged atomic.Uint64 // The newest epoch whose setval has returned.
	values, sets atomic.Int64
	slowest      atomic.Int64 // Duration of the slowest setval.
	stale        atomic.Pointer[string]
	stop         context.CancelFunc
	wg           sync.WaitGroup
}

func startCachers(x *testCluster) *cachers {
	c := &cachers{cluster: x, id: create(x.t, x.leader().node.Load(), "s", func(p *sequence.Params) { p.Cache = 10 })}
	ctx, cancel := context.WithCancel(x.t.Context())
	c.stop = cancel

	for _, m := range x.nodes {
		m.serve()
		for owner := range uint64(2) {
			c.wg.Go(func() { c.allocate(ctx, m, owner+1) })
		}
		c.wg.Go(func() { c.set(ctx, m) })
	}

	return c
}

// serve makes the node accept forwarded requests, and creates the backend that its sessions use. Requests wait up to
// a minute for a leader, because a failover can take many seconds on a busy machine.
func (m *testNode) serve() {
	n := m.node.Load()
	port := m.port
	m.backend = forward.New(forward.Config{
		Node:    n,
		MaxWait: time.Minute,
		Dial:    func(addr string) forward.Client { return port.Client(addr, peer.StreamRPC) },
	})
	server := forward.NewServer(n)
	late := m.cluster.late

	port.Handle(peer.StreamRPC, func(ctx context.Context, _ peer.Identity, kind byte, body []byte) ([]byte, error) {
		answer, err := server.Handle(ctx, kind, body)
		if late > 0 {
			time.Sleep(rand.N(late))
		}
		return answer, err
	})

	m.cluster.t.Cleanup(m.backend.Close)
}

func (c *cachers) end() {
	c.stop()
	c.wg.Wait()
}

// allocate calls nextval repeatedly, caching values as a session does.
func (c *cachers) allocate(ctx context.Context, m *testNode, owner uint64) {
	var block sequence.Block
	var epoch uint64
	cached := false
	for ctx.Err() == nil {
		time.Sleep(4 * time.Millisecond)
		s := m.backend.Sequence(c.id)
		if s == nil {
			continue
		}

		before := c.acknowledged.Load()
		if cached && m.backend.AwaitCurrent(ctx) != nil {
			continue
		}

		if !cached || epoch != s.Epoch() {
			var err error
			block, epoch, err = nextForwarded(ctx, s, owner)
			if err != nil {
				cached = false
				continue
			}
		}

		cached = block.First != block.Last
		if epoch < before {
			found := fmt.Sprintf("%s handed out a value of epoch %d after setval %d was acknowledged",
				m.name, epoch, before)
			c.stale.CompareAndSwap(nil, &found)
		}

		block.First += block.Increment
		c.values.Add(1)
	}
}

func (c *cachers) set(ctx context.Context, m *testNode) {
	for ctx.Err() == nil {
		time.Sleep(20 * time.Millisecond)
		s := m.backend.Sequence(c.id)
		if s == nil {
			continue
		}

		begun := time.Now()
		epoch, err := s.SetVal(ctx, 9, sequence.State{LastValue: 1}, 0)
		if err != nil {
			continue
		}

		highwater.Raise(&c.acknowledged, epoch)
		c.sets.Add(1)
		if d := int64(time.Since(begun)); d > c.slowest.Load() {
			c.slowest.Store(d)
		}
	}
}

func (c *cachers) report(what string) {
	c.cluster.t.Helper()
	c.cluster.t.Logf("%s: %d values, %d setvals, the slowest took %v",
		what, c.values.Load(), c.sets.Load(), time.Duration(c.slowest.Load()))
}

func TestSetvalInvalidatesCachedValues(t *testing.T) {
	inVirtualTime(t, Config{PrelogMax: 5000}, func(t *testing.T, x *testCluster) {
		x.start(3)
		c := startCachers(x)
		time.Sleep(300 * time.Millisecond)
		c.report("quiet")

		for range 2 {
			x.handOver()
			time.Sleep(600 * time.Millisecond)
		}

		c.report("two transfers")
		leader := x.leader()

		behind := x.nodes[0]
		if behind == leader {
			behind = x.nodes[1]
		}

		x.cuts.Store("entries "+leader.name+">"+behind.name, true) // The follower receives no entries for a while.
		time.Sleep(time.Second)
		x.cuts.Clear()
		c.report("a follower is behind")

		leader = x.leader()
		for _, m := range x.nodes {
			if m != leader {
				x.cuts.Store(leader.name+">"+m.name, true)
				x.cuts.Store(m.name+">"+leader.name, true)
			}
		}

		time.Sleep(1500 * time.Millisecond)
		x.cuts.Clear()
		time.Sleep(500 * time.Millisecond)
		eventually(t, "10 setvals and 1000 values", func() bool {
			return c.sets.Load() >= 10 && c.values.Load() >= 1000
		})
		c.end()
		c.report("the leader is cut off")

		if s := c.stale.Load(); s != nil {
			t.Error(*s)
		}
	})
}

// TestTransferSkipsNoValuesOnAnyNode checks that sessions on all nodes see no errors and no gaps during repeated
// leadership transfers.
func TestTransferSkipsNoValuesOnAnyNode(t *testing.T) {
	t.Parallel()

	x := newTestCluster(t, Config{PrelogMax: 5000, Timing: stableTiming}).start(3)
	x.late = 20 * time.Millisecond
	id := create(t, x.leader().node.Load(), "s", nil)
	d := allocations{start: time.Now()}

	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for _, m := range x.nodes {
		m.serve()
		eventually(t, "the sequence", func() bool { return m.backend.Sequence(id) != nil })
		s := m.backend.Sequence(id)
		for owner := range uint64(3) {
			wg.Go(func() {
				for ctx.Err() == nil {
					begun := time.Since(d.start)
					b, _, err := nextForwarded(t.Context(), s, owner+1)
					if err != nil {
						t.Errorf("%s: %v", m.name, err)
						return
					}
					d.add(begun, b.First)
				}
			})
		}
	}

	hands := testskip.Size(t, 5, 20)
	for range hands {
		time.Sleep(30 * time.Millisecond)
		x.handOver()
	}

	stop()
	wg.Wait()
	if v := d.violation(); v != "" {
		t.Error(v)
	}

	last := slices.MaxFunc(d.list, func(a, b allocation) int { return cmp.Compare(a.value, b.value) }).value
	t.Logf("%d values, %d leadership transfers, longest gap between values %v", len(d.list), hands, d.longestGap())
	if int(last) != len(d.list) {
		t.Errorf("%d of %d values were skipped, want none", int(last)-len(d.list), last)
	}
}

// nextForwarded makes one nextval call through a node's forward.Backend, and waits for the answer.
func nextForwarded(ctx context.Context, s *forward.Sequence, owner uint64) (sequence.Block, uint64, error) {
	block, epoch, pending, err := s.StartBlock(ctx, owner, 1, nil)
	if pending != nil {
		return pending.Wait(ctx)
	}
	return block, epoch, err
}
