package node

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"seqd/cmd/e2e/harness/testskip"
	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

func TestRepeatedLeaderCrashes(t *testing.T) {
	inVirtualTime(t, Config{PrelogMax: 5000}, func(t *testing.T, x *testCluster) {
		x.start(3)
		id := create(t, x.leader().node.Load(), "s", nil)
		var d allocations
		stop := x.clients(6, id, &d)

		rounds := testskip.Size(t, 2, 4)
		var took []time.Duration
		for range rounds {
			time.Sleep(200 * time.Millisecond)
			dead := x.leader()
			begin := time.Now()
			dead.stop(false)
			x.leader()
			took = append(took, time.Since(begin))
			time.Sleep(100 * time.Millisecond)
			dead.start()
		}

		stop()
		if v := d.violation(); v != "" {
			t.Error(v)
		}

		t.Logf("%d values; without a leader for %v with election timeout %v and lease %v",
			len(d.list), took, fastTiming.Election, fastTiming.Lease)
	})
}

// TestTransferSkipsNoValues checks that no values are skipped when leadership moves, either on request or because
// the leader shuts down.
func TestTransferSkipsNoValues(t *testing.T) {
	t.Parallel()

	x := newTestCluster(t, Config{PrelogMax: 5000, Timing: stableTiming}).start(3)
	id := create(t, x.leader().node.Load(), "s", nil)
	var d allocations
	stop := x.clients(6, id, &d)

	var took []time.Duration
	for range 5 {
		time.Sleep(100 * time.Millisecond)
		begin := time.Now()
		x.leader(x.handOver())
		took = append(took, time.Since(begin))
	}

	for range 2 {
		time.Sleep(100 * time.Millisecond)
		old := x.leader()
		begin := time.Now()
		old.stop(true)
		x.leader()
		took = append(took, time.Since(begin))
		old.start()
	}

	stop()
	if v := d.violation(); v != "" {
		t.Error(v)
	}

	var greatest int64
	for _, v := range d.list {
		greatest = max(greatest, v.value)
	}

	if greatest != int64(len(d.list)) {
		t.Errorf("%d values were returned and the largest is %d, want no gaps", len(d.list), greatest)
	}

	t.Logf("%d values; leadership transfers took %v; longest gap between values %v", len(d.list), took, d.longestGap())
	slices.Sort(took)
	if took[len(took)/2] > stableTiming.Lease {
		t.Error("the median leadership transfer took longer than the leader lease")
	}
}

func TestTransferToANamedNode(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		old := x.leader()
		for _, to := range x.nodes {
			if to == old {
				continue
			}

			// An administrator may send the request to a follower.
			if err := to.port.Admin(to.addr).Transfer(t.Context(), to.name); err != nil {
				t.Fatal(err)
			}
			if got := x.leader(); got != to {
				t.Errorf("the leader is %s, want %s", got.name, to.name)
			}
		}

		if err := old.port.Admin(old.addr).Transfer(t.Context(), "nobody"); err == nil {
			t.Error("Transfer to an unknown node succeeded, want an error")
		}

		x.leader()
	})
}

// pausedLeader blocks a leader's Raft loop and partitions it while it keeps serving sessions, so the other nodes
// elect a new leader. It returns the allocated values.
func pausedLeader(t *testing.T, x *testCluster) *allocations {
	t.Helper()

	old := x.leader()
	n := old.node.Load()
	id := create(t, n, "s", nil)
	s := n.Sequence(id)
	for range 20_000 { // Grow the reservation.
		next(t, s)
	}

	held := make(chan struct{})
	old.disk.hold.Store(&held)
	for _, m := range x.nodes {
		x.cuts.Store(old.name+">"+m.name, true)
		x.cuts.Store(m.name+">"+old.name, true)
	}

	ctx, cancel := context.WithCancel(t.Context())
	setval := make(chan error, 1)
	go func() { // This blocks raft's main loop on the disk.
		_, err := n.Propose(context.Background(), &engine.SetVal{ID: engine.SequenceID{Database: 5, Sequence: 1}})
		setval <- err
	}()

	d := &allocations{start: time.Now()}
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			call, end := context.WithTimeout(ctx, 20*time.Millisecond)
			d.from(call, n, id, 1)
			end()
			time.Sleep(time.Millisecond)
		}
	})

	successor := x.leader(old).node.Load()
	if n.lease.holder.Holds() {
		t.Error("two nodes hold a lease")
	}

	for range 50 {
		d.from(ctx, successor, id, 2)
		time.Sleep(2 * time.Millisecond)
	}

	cancel()
	wg.Wait()
	old.disk.hold.Store(nil)
	close(held)
	x.cuts.Clear()

	if err := <-setval; err == nil {
		t.Error("a command of a deposed leader was committed")
	}

	return d
}

func TestPausedLeaderReturnsNoStaleValues(t *testing.T) {
	t.Parallel()

	long := fastTiming
	long.Election = time.Second  // A busy machine must not depose the leader before the pause.
	long.Lease = 5 * time.Second // The lease outlasts an election.
	d := pausedLeader(t, newTestCluster(t, Config{PrelogMax: 1 << 20, Timing: long}).start(3))
	if v := d.violation(); v != "" {
		t.Error(v)
	}
	if len(d.list) < 60 {
		t.Errorf("got %d values, want at least 60: the paused leader should serve until its lease expires", len(d.list))
	}
}

func TestFullClusterRestart(t *testing.T) {
	inVirtualTime(t, Config{PrelogMax: 1000}, func(t *testing.T, x *testCluster) {
		x.start(3)
		id := create(t, x.leader().node.Load(), "s", nil)
		var d allocations
		for _, clean := range []bool{true, false, true} {
			stop := x.clients(4, id, &d)

			// Every round must allocate values. Otherwise the gap from the crash would count against the
			// next clean stop.
			d.awaitMore(t, 500)
			stop()
			last := x.leader()
			for _, m := range x.nodes {
				if m != last {
					m.stop(clean)
				}
			}

			last.stop(clean)
			for _, m := range x.nodes {
				m.config.Join = nil // A restart needs no join list.
				m.start()
			}

			at := state(t, x.leader().node.Load().Sequence(id)).LastValue
			greatest := slices.MaxFunc(d.list, func(a, b allocation) int { return int(a.value - b.value) }).value
			if lost := at - greatest; lost < 0 || lost > 1000+32 || (clean && lost > 0) {
				t.Errorf("clean shutdown: %v; %d values were skipped, which is outside the allowed range", clean, lost)
			}
		}

		slices.SortFunc(d.list, func(a, b allocation) int { return int(a.value - b.value) })
		for i := 1; i < len(d.list); i++ {
			if d.list[i].value == d.list[i-1].value {
				t.Errorf("duplicate value %d", d.list[i].value)
			}
		}
	})
}

// TestJoinFromSnapshot checks that a new node can join through a follower and become a voter after the log has been
// compacted.
func TestJoinFromSnapshot(t *testing.T) {
	inVirtualTime(t, Config{
		TrailingLogs:      10,
		SnapshotThreshold: 20,
		SnapshotInterval:  20 * time.Millisecond,
	}, func(t *testing.T, x *testCluster) {
		x.start(2)
		leader := x.leader()
		n := leader.node.Load()
		id := create(t, n, "s", nil)
		request := codec.Request{Gateway: 77, Counter: 1}
		set := &engine.SetVal{ID: id, State: sequence.State{LastValue: 500, IsCalled: true}}

		first, err := n.Execute(t.Context(), request, allocator.Locks{}, set)
		if err != nil {
			t.Fatal(err)
		}

		for i := range int64(100) {
			_, err := setVal(t.Context(), n, id, sequence.State{LastValue: 1000 + i, IsCalled: true})
			if err != nil {
				t.Fatal(err)
			}
		}

		eventually(t, "a short log", func() bool {
			from, err := n.raftLog.FirstIndex()
			return err == nil && from > 50
		})

		follower := x.nodes[0]
		if follower == leader {
			follower = x.nodes[1]
		}

		late := x.add()
		late.config.Join = []string{follower.addr}
		late.start()
		x.voters(3)
		joined := late.node.Load()

		eventually(t, "the same state", func() bool {
			return joined.Applied() == n.Applied() && bytes.Equal(content(t, joined), content(t, n))
		})

		if members := joined.fsm.Members(); len(members) != 3 || members[2].Address != late.addr {
			t.Errorf("members %+v", members)
		}

		// As leader, the new node still knows which requests have been executed.
		if err := n.Admin().Transfer(t.Context(), late.name); err != nil {
			t.Fatal(err)
		}

		eventually(t, "the new node serves", joined.Serving)
		again, err := joined.Execute(t.Context(), request, allocator.Locks{}, set)
		if err != nil || again.Effects[0] != first.Effects[0] {
			t.Errorf("the retry returned %+v, %v; want the first result %+v", again, err, first)
		}
		if got := next(t, joined.Sequence(id)); got != 1100 {
			t.Errorf("value %d: the setval was executed again", got)
		}
	})
}

func TestNodesFindEachOther(t *testing.T) {
	t.Parallel()

	x := newTestCluster(t, Config{})
	wait := x.openAll(x.threeEmpty()...)
	created, err := Create(t.Context(), x.nodes[1].config)
	wait()
	must(t, err)
	x.voters(3)

	for _, n := range x.running() {
		if n.identity.Cluster != created.Cluster {
			t.Errorf("%s is in cluster %s", n.identity.Node, n.identity.Cluster)
		}
	}
}

func TestRemove(t *testing.T) {
	inVirtualTime(t, Config{PrelogMax: 100}, func(t *testing.T, x *testCluster) {
		x.start(3)
		leader := x.leader()
		n := leader.node.Load()
		s := n.Sequence(create(t, n, "s", nil))
		others := slices.DeleteFunc(slices.Clone(x.nodes), func(m *testNode) bool { return m == leader })
		others[0].stop(false)

		// Send the request to a follower.
		if err := others[1].port.Admin(others[1].addr).Remove(t.Context(), others[0].name); err != nil {
			t.Fatal(err)
		}

		x.voters(2)
		late := x.add() // A new node replaces the removed one.
		late.config.Join = []string{others[1].addr}
		late.start()
		x.voters(3)

		for _, m := range []*testNode{late, others[1]} {
			m.stop(false)
			if err := n.Admin().Remove(t.Context(), m.name); err != nil {
				t.Fatal(err)
			}
		}

		x.voters(1)
		if !n.lease.holder.Exempted() {
			t.Error("the leader still needs a lease although it is the only voter again")
		}

		time.Sleep(2 * fastTiming.Lease)
		next(t, s)
		if members := n.fsm.Members(); len(members) != 1 || members[0].ID != leader.name {
			t.Errorf("members %+v", members)
		}
		if err := n.Admin().Remove(t.Context(), leader.name); err == nil {
			t.Error("the only voter was removed")
		}
		if err := n.Admin().Remove(t.Context(), "nobody"); err == nil {
			t.Error("Remove of an unknown node succeeded, want an error")
		}

		// With a second voter, the leader must hold a lease again.
		again := x.add()
		again.config.Join = []string{leader.addr}
		again.start()
		x.voters(2)

		if n.lease.holder.Exempted() || n.fsm.Lease().Holder != leader.name {
			t.Errorf("the leader of two nodes is exempt from the lease or does not hold it: %+v", n.fsm.Lease())
		}
	})
}

// TestCloseAfterRaftStoppedItself checks that Close leaves no goroutine behind if Raft has shut down already, as it
// does in a leader that commits its own removal.
func TestCloseAfterRaftStoppedItself(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.add()
		ended := make(chan error, 1)
		m.config.Fatal = func(err error) { ended <- err }
		m.start()
		n := x.leader().node.Load()
		time.Sleep(time.Second) // Let pending log writes finish. One that fails would close the transport.
		n.raft.Shutdown()

		if err := <-ended; !errors.Is(err, ErrRemoved) {
			t.Errorf("the node ended with %v, want %v", err, ErrRemoved)
		}

		m.stop(false)
	})
}

// TestRemovedNodesExit checks that a running node detects its own removal, whether it is a follower or the leader.
func TestRemovedNodesExit(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		ended := make(chan string, 6)
		for i := range 3 {
			m := x.add()
			m.config.Fatal = func(err error) {
				if !errors.Is(err, ErrRemoved) {
					t.Errorf("%s: %v", m.name, err)
				}
				ended <- m.name
			}

			if i > 0 {
				m.config.Join = []string{x.nodes[0].addr}
			}

			m.start()
		}

		x.voters(3)
		leader := x.leader()

		follower := x.nodes[0]
		if follower == leader {
			follower = x.nodes[1]
		}

		for _, m := range []*testNode{follower, leader} {
			if err := leader.port.Admin(leader.addr).Remove(t.Context(), m.name); err != nil {
				t.Fatal(err)
			}

			select {
			case name := <-ended:
				if name != m.name {
					t.Errorf("node %s exited, want %s", name, m.name)
				}
			case <-time.After(10 * time.Second):
				t.Fatalf("%s does not know that it was removed", m.name)
			}

			m.stop(false)
		}

		x.voters(1)
	})
}

// TestStuckDisk checks that a leader whose disk hangs does not prevent the election of a new leader.
func TestStuckDisk(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		old := x.leader()
		n := old.node.Load()
		id := create(t, n, "s", nil)
		held := make(chan struct{})
		old.disk.hold.Store(&held)

		release := sync.OnceFunc(func() {
			old.disk.hold.Store(nil)
			close(held)
		})
		t.Cleanup(release) // Unblock the disk even if the test fails.

		hung := make(chan error, 1)
		go func() {
			_, _, err := n.Sequence(id).Next(context.Background(), me)
			hung <- err
		}()

		successor := x.leader(old).node.Load()
		next(t, successor.Sequence(id))
		release()

		if err := <-hung; err == nil {
			t.Error("a leader with a stuck disk returned a value, want an error")
		}

		eventually(t, "the old leader follows", func() bool { return n.Applied() == successor.Applied() })
	})
}

func TestJoinIsRejected(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(2)
		admin := x.nodes[0].port.Admin(x.nodes[0].addr)
		unused := x.newAddress()
		for name, r := range map[string]peer.JoinRequest{
			"a voter's ID":              {ID: "B", Addr: unused},
			"a voter's address":         {ID: "Z", Addr: x.nodes[1].addr},
			"an address without a node": {ID: "Z", Addr: unused},
			"no ID":                     {Addr: unused},
		} {
			r.Version = engine.NewestFormat
			if _, err := admin.Join(t.Context(), r); err == nil {
				t.Errorf("%s: Join succeeded, want an error", name)
			} else {
				t.Log(name+":", err)
			}
		}

		s, err := admin.Status(t.Context())
		if err != nil || len(s.Nodes) != 2 || s.Leader == "" || s.Nodes[0].Lag == nil || s.Nodes[1].Lag == nil {
			t.Errorf("status %+v, %v", s, err)
		}
		if _, err := Open(t.Context(), Config{Ephemeral: true, Join: []string{"x"}}); err == nil {
			t.Error("Open with Join but no cluster port succeeded, want an error")
		}

		x.nodes[1].stop(true)
		c := x.nodes[1].config
		c.Peer = nil
		c.Seams.WrapNetwork = nil

		if n, err := Open(t.Context(), c); err == nil {
			t.Error("a member of a multi-node cluster started on its own, want an error")
			_ = n.Close(context.Background())
		}
		if errors.Is(err, ErrRemoved) {
			t.Error(err)
		}
	})
}
