package forward

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/archive"
	"seqd/raftfsm/node"
	"seqd/raftfsm/peer"
	"seqd/raftfsm/usage"
)

var _ Node = (*node.Node)(nil)

// realNode is a member of a real cluster that runs in this process.
type realNode struct {
	node    *node.Node
	backend *Backend
}

// realCluster starts nodes with real Raft and cluster ports. The first node is the leader.
func realCluster(t *testing.T, size int, store archive.Store) []*realNode {
	// With a shorter election timeout, a busy machine causes spurious elections and statements fail.
	timing := node.Timing{
		Election: 2 * time.Second,
		Commit:   5 * time.Millisecond,
		Lease:    5 * time.Second,
		Renew:    500 * time.Millisecond,
	}
	var members []*realNode
	var join []string
	for i := range size {
		var id atomic.Pointer[peer.Identity]
		id.Store(&peer.Identity{NodeID: fmt.Sprint("n", i)})

		port, err := peer.Listen(peer.Config{
			Listen:   "127.0.0.1:0",
			Identity: func() peer.Identity { return *id.Load() },
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = port.Close() })

		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()

		counted := usage.New()
		n, err := node.Open(ctx, node.Config{
			Ephemeral:  true,
			NodeID:     fmt.Sprint("n", i),
			PrelogMax:  1 << 16,
			Peer:       port,
			Join:       join,
			Timing:     timing,
			Archive:    archive.Options{Store: store},
			Usage:      counted,
			KeyMemory:  1 << 20,
			Fatal:      func(err error) { t.Error(err) },
			Identified: func(x peer.Identity) { id.Store(&x) },
		})
		if err != nil {
			t.Fatal(err)
		}

		join = append(join, port.Addr())
		m := &realNode{
			node: n,
			backend: New(Config{
				Node:      n,
				Usage:     counted,
				Name:      fmt.Sprint("n", i),
				Retention: Retention{Size: 1 << 20},
				Dial:      func(addr string) Client { return port.Client(addr, peer.StreamRPC) },
			}),
		}
		server := NewServer(n)
		server.SetBackend(m.backend)
		server.Register(port)
		members = append(members, m)
		t.Cleanup(func() {
			m.backend.Close()
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			_ = n.Close(ctx) // The last nodes have no quorum for a leadership transfer.
		})
	}

	// A node becomes a voter only once it has caught up, which it may never do while the test's load starves it.
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		s, err := members[0].node.Admin().Status(t.Context())
		if err == nil && len(s.Nodes) == size &&
			!slices.ContainsFunc(s.Nodes, func(n peer.NodeStatus) bool { return !n.Voter }) {
			return members
		}
		if time.Now().After(deadline) {
			t.Fatalf("not all nodes have become voters: %+v, %v", s.Nodes, err)
		}
	}
}

// TestRealCluster runs nextval, setval and CREATE SEQUENCE on three nodes during leadership transfers. There must
// be no errors, no duplicates and no values out of order.
func TestRealCluster(t *testing.T) {
	members := realCluster(t, 3, nil)
	ctx := t.Context()

	create := func(m *realNode, name string) *Sequence {
		f := &fakeNode{backend: m.backend}
		return f.create(t, name, nil)
	}

	first := create(members[2], "s")
	a := newAuditor(t, engine.OrderStrict)
	var stop atomic.Bool

	var longest, created atomic.Int64
	var wg sync.WaitGroup
	for i, m := range members {
		if err := m.backend.CatchUp(ctx); err != nil {
			t.Fatal(err)
		}

		s := m.backend.Sequence(first.id)
		for j := range 4 {
			wg.Go(func() {
				for k := int64(0); !stop.Load(); k++ {
					begun := time.Now()
					owner := uint64(i<<8 + j + 1)
					var err error
					switch {
					case k%300 == 299 && j == 0:
						err = a.setval(ctx, s, owner, k*1000+int64(i))
					case k%200 == 199 && j == 1:
						create(m, fmt.Sprint("t", i, k))
						created.Add(1)
					case k%100 == 99 && j == 2:
						_, err = m.backend.Lock(ctx, owner, s.id)
						if err == nil {
							err = a.next(ctx, s, owner)
						}
						m.backend.Unlock(owner)
					case k%50 == 49 && j == 3:
						err = a.allocate(ctx, rangesOf(s), owner, 500)
					default:
						err = a.next(ctx, s, owner)
					}

					if err != nil {
						t.Errorf("node %d: %v", i, err)
					}
					if d := int64(time.Since(begun)); d > longest.Load() {
						longest.Store(d)
					}
				}
			})
		}
	}

	moved := 0
	for deadline := time.Now().Add(time.Minute); moved < 4 && time.Now().Before(deadline); {
		time.Sleep(250 * time.Millisecond)
		for _, m := range members {
			if m.node.Serving() {
				if err := m.node.Admin().Transfer(ctx, ""); err == nil {
					moved++
				} else {
					t.Log(err)
				}
				break
			}
		}
	}

	stop.Store(true)
	wg.Wait()
	var calls int64
	for _, m := range members {
		calls += m.backend.calls.Load()
	}

	t.Logf("%d values, %d sequences created, %d requests, leadership moved %d times, longest wait %v",
		a.took.Load(), created.Load(), calls, moved, time.Duration(longest.Load()))
	if moved == 0 || a.took.Load() < 100 {
		t.Error("the run had too few values or leader changes for a meaningful test")
	}

	// Another node's cached values become invalid as soon as it has applied a setval.
	s := members[0].backend.Sequence(first.id)
	other := members[1].backend.Sequence(first.id)
	epoch, err := s.SetVal(ctx, 1, sequence.State{LastValue: 1}, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := members[1].backend.CatchUp(ctx); err != nil || other.Epoch() != epoch {
		t.Error(err, other.Epoch(), epoch)
	}
	if p, err := other.Position(ctx); err != nil || p.State != (sequence.State{LastValue: 1}) {
		t.Error(p, err)
	}
	if members[1].backend.Sequence(engine.SequenceID{Database: first.id.Database, Sequence: 1}) != nil {
		t.Error("Sequence returned a handle for a nonexistent sequence, want nil")
	}
}
