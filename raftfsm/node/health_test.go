package node

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/forward"
	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/lease"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/transport"
	"seqd/raftfsm/peer"
)

// These tests run in virtual time with the default timing, so their limits are those that clients rely on.
const (
	reportedWithin = 3 * time.Second
	failedWithin   = 4 * time.Second
)

// healthTrial is a cluster with one sequence, in which every nextval needs a write. Node A is the leader.
type healthTrial struct {
	*testCluster
	id  engine.SequenceID
	log logBuffer
}

func withHealthTrial(t *testing.T, size int, c Config, test func(*testing.T, *healthTrial)) {
	x := &healthTrial{}
	c.Timing, c.Logger = defaultTiming, slog.New(slog.NewTextHandler(&x.log, nil))
	inVirtualTime(t, c, func(t *testing.T, cluster *testCluster) {
		cluster.portLog = c.Logger
		x.testCluster = cluster.start(size)
		x.id = create(t, x.leader().node.Load(), "s", nil)

		for _, m := range x.nodes {
			n := m.node.Load()
			port := m.port
			m.backend = forward.New(forward.Config{
				Node: n,
				Dial: func(addr string) forward.Client { return port.Client(addr, peer.StreamRPC) },
			})
			forward.NewServer(n).Register(port)
			t.Cleanup(m.backend.Close)
			m.backend.StartInitialSync()
			must(t, m.backend.CatchUp(t.Context()))
		}

		time.Sleep(time.Second)
		x.awaitRecovery()
		test(t, x)
	})
}

func (x *healthTrial) nextval(m *testNode) error {
	if err := m.backend.AwaitCurrent(x.t.Context()); err != nil {
		return err
	}
	_, _, err := nextForwarded(x.t.Context(), m.backend.Sequence(x.id), 1)
	return err
}

// awaitRecovery waits until all nodes are healthy, and checks that they can allocate values.
func (x *healthTrial) awaitRecovery() {
	x.t.Helper()
	for _, m := range x.nodes {
		eventually(x.t, "node "+m.name+" is healthy", func() bool { return m.node.Load().Health().OK() })
	}

	for _, m := range x.nodes {
		must(x.t, x.nextval(m))
	}
}

// block applies a rule to the connections from each of the given nodes to m.
func (x *healthTrial) block(rule rafttest.DialRule, m *testNode, from ...*testNode) {
	for _, other := range from {
		x.network.Cut(rule, other.addr, m.addr)
	}
}

func (x *healthTrial) isolate(m *testNode) {
	for _, other := range x.nodes {
		x.block(rafttest.DialHangs, m, other)
		x.block(rafttest.DialHangs, other, m)
	}
}

// hangDisk blocks the node's writes until the returned function is called.
func (m *testNode) hangDisk() (release func()) {
	held := make(chan struct{})
	m.disk.hold.Store(&held)
	return func() {
		m.disk.hold.Store(nil)
		close(held)
	}
}

// TestFaultyNodeSaysSo checks that a faulty node reports the reason and releases its clients in time, that the other
// nodes serve without an error, and that the report ends with the fault.
func TestFaultyNodeSaysSo(t *testing.T) {
	partition := func(x *healthTrial, m *testNode) func() {
		x.isolate(m)
		return x.network.Heal
	}

	hungDisk := func(_ *healthTrial, m *testNode) func() { return m.hangDisk() }
	for _, c := range []struct {
		name   string
		node   int
		inject func(*healthTrial, *testNode) (undo func())
		want   peer.Reason
	}{
		{"partitioned leader", 0, partition, peer.ReasonNoLeader},
		{"partitioned follower", 1, partition, peer.ReasonNoLeader},
		{"hung leader", 0, hungDisk, peer.ReasonDiskHung},
		{"closed port of a follower", 1, func(x *healthTrial, m *testNode) func() {
			x.block(rafttest.DialIsRefused, m, x.nodes...)
			return x.network.Heal
		}, peer.ReasonNoLeader},
		{"follower that cannot connect", 1, func(x *healthTrial, m *testNode) func() {
			x.block(rafttest.DialHangs, x.nodes[0], m)
			return x.network.Heal
		}, peer.ReasonLeaderUnreachable},
	} {
		t.Run(c.name, func(t *testing.T) {
			withHealthTrial(t, 3, Config{}, func(t *testing.T, x *healthTrial) {
				m, good, term := x.nodes[c.node], x.nodes[2], x.nodes[2].node.Load().Term()
				undo := c.inject(x, m)
				began := time.Now()
				served := make(chan error, 1)
				failed := make(chan error, 1)
				go func() { served <- x.nextval(good) }()

				go func() {
					for time.Since(began) < failedWithin {
						if err := x.nextval(m); err != nil {
							failed <- err
							return
						}
						time.Sleep(100 * time.Millisecond)
					}
				}()

				time.Sleep(reportedWithin)
				if got := m.node.Load().Health(); got.Reason != c.want {
					t.Errorf("health %+v, want %s", got, c.want)
				}

				time.Sleep(failedWithin - reportedWithin)
				select {
				case err := <-failed:
					wantCode(t, err, sqlstate.CannotConnectNow)
					if !strings.Contains(sqlstate.From(err).Hint, "target_session_attrs=read-write") {
						t.Errorf("the hint of %v does not name the option", err)
					}
				default:
					t.Error("nextval on the faulty node has not failed")
				}

				asked := time.Now()
				m.backend.TryCurrent(t.Context())
				if time.Since(asked) > 500*time.Millisecond {
					t.Errorf("a login would wait for %v", time.Since(asked))
				}

				must(t, <-served)
				time.Sleep(3 * time.Second)
				if n := good.node.Load(); !n.Health().OK() || (c.node != 0 && n.Term() != term) {
					t.Errorf("another node has the health %+v in term %d; the term was %d", n.Health(), n.Term(), term)
				}

				undo()
				x.awaitRecovery()
				log := x.log.String()
				if !strings.Contains(log, "code="+string(c.want)) || !strings.Contains(log, "cluster available again") {
					t.Errorf("the server log does not show both changes:\n%s", log)
				}
			})
		})
	}
}

// TestUnreachableLeaderHandsOver closes the leader's port while its own connections keep working.
func TestUnreachableLeaderHandsOver(t *testing.T) {
	for _, rule := range []rafttest.DialRule{rafttest.DialIsRefused, rafttest.DialHangs} {
		withHealthTrial(t, 3, Config{}, func(t *testing.T, x *healthTrial) {
			old := x.nodes[0]
			began := time.Now()
			x.block(rule, old, x.nodes...)
			must(t, x.nextval(x.nodes[1]))
			must(t, x.nextval(x.nodes[2]))

			if took := time.Since(began); took > failedWithin {
				t.Errorf("the followers served again after %v", took)
			}

			time.Sleep(time.Second) // The old leader learns the result of the election by asking the voters.
			if old.node.Load().Health().OK() {
				t.Error("the old leader would still attract clients")
			}

			leader := x.leader(old).node.Load()
			term := leader.Term()
			time.Sleep(3 * time.Second)

			if leader.Term() != term || !leader.Health().OK() || !old.node.Load().Stranded() {
				t.Errorf("term %d after %d; new leader: %+v; old leader: %+v",
					leader.Term(), term, leader.Health(), old.node.Load().Health())
			}

			x.network.Heal()
		})
	}
}

// TestHungDiskKeepsOutcomesApart checks that only a change that has reached the Raft log has an unknown outcome, and
// that the cluster status shows the node's health.
func TestHungDiskKeepsOutcomesApart(t *testing.T) {
	for _, size := range []int{1, 3} {
		withHealthTrial(t, size, Config{}, func(t *testing.T, x *healthTrial) {
			m := x.nodes[0]
			release := m.hangDisk()
			s := m.backend.Sequence(x.id)
			_, err := s.SetVal(t.Context(), 1, sequence.State{LastValue: 100}, 0)
			wantCode(t, err, sqlstate.StatementCompletionUnknown)
			_, err = s.SetVal(t.Context(), 2, sequence.State{LastValue: 5000}, 0)
			wantCode(t, err, sqlstate.CannotConnectNow)
			wantCode(t, x.nextval(m), sqlstate.CannotConnectNow)
			via := x.nodes[size-1]
			status, err := via.port.Admin(via.addr).Status(t.Context())
			must(t, err)

			if size == 1 {
				via.port.PollNodes(t.Context(), &status)
			}
			if h := status.Nodes[0].Health; h == nil || h.Reason != peer.ReasonDiskHung {
				t.Errorf("the status shows the health %+v", h)
			}

			release()
			x.awaitRecovery()
			if p, err := s.Position(t.Context()); err != nil || p.State.LastValue >= 5000 {
				t.Errorf("position %+v, %v: the rejected setval must have no effect", p, err)
			}
		})
	}
}

// TestIdleNodeChecksItsDisk fills the disk of an idle server, and then makes its file system hang.
func TestIdleNodeChecksItsDisk(t *testing.T) {
	var full, hangs atomic.Bool
	withHealthTrial(t, 1, Config{FreeSpace: func() (uint64, uint64, error) {
		for hangs.Load() {
			time.Sleep(100 * time.Millisecond)
		}
		if full.Load() {
			return 0, 1 << 40, nil
		}
		return 1 << 39, 1 << 40, nil
	}}, func(t *testing.T, x *healthTrial) {
		n := x.nodes[0].node.Load()
		for fault, want := range map[*atomic.Bool]peer.Reason{&full: peer.ReasonDiskFull, &hangs: peer.ReasonDiskHung} {
			fault.Store(true)
			time.Sleep(failedWithin)
			if status, err := n.Admin().Status(context.Background()); err != nil || status.Health.Reason != want {
				t.Errorf("health %+v, %v; want %s", status.Health, err, want)
			}
			fault.Store(false)
			x.awaitRecovery()
		}

		n.ReportStopping()
		if n.Health().Reason != peer.ReasonStopping {
			t.Errorf("health %+v during the shutdown", n.Health())
		}
	})
}

// TestRequestsOutlastASlowElection checks that a request keeps waiting if no other node could serve it either.
func TestRequestsOutlastASlowElection(t *testing.T) {
	withHealthTrial(t, 3, Config{}, func(t *testing.T, x *healthTrial) {
		x.isolate(x.nodes[0])
		x.cuts.Store("B>C", true) // This drops only Raft's messages.
		x.cuts.Store("C>B", true)
		m := x.nodes[1]

		time.AfterFunc(4*time.Second, func() {
			if got := m.node.Load().Health(); got.Reason != peer.ReasonNoLeader {
				t.Errorf("health %+v during the election", got)
			}
			x.cuts.Clear()
		})

		other := make(chan error, 1)
		go func() { other <- x.nextval(x.nodes[2]) }()
		must(t, errors.Join(x.nextval(m), <-other))
		x.network.Heal()
	})
}

// watch runs nextval on a node for the given time. It fails unless the node stays healthy and every call succeeds.
func (x *healthTrial) watch(m *testNode, d time.Duration) {
	x.t.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(200 * time.Millisecond) {
		must(x.t, x.nextval(m))
		if h := m.node.Load().Health(); !h.OK() {
			x.t.Fatalf("health %+v after %v", h, time.Since(began))
		}
	}
}

// TestFollowerThatCannotCatchUp drops the log entries for a follower, but not the heartbeats.
func TestFollowerThatCannotCatchUp(t *testing.T) {
	var drop atomic.Bool
	inspect := func(t transport.Network) transport.Network { return entryDropper{t, &drop} }
	withHealthTrial(t, 3, Config{Seams: seams.Node{WrapNetwork: inspect}}, func(t *testing.T, x *healthTrial) {
		m := x.nodes[1]
		drop.Store(true)
		x.watch(m, failedWithin)  // Lag alone does no harm.
		time.Sleep(lease.WarmFor) // The node must notice the fault without a client.
		began := time.Now()
		create(t, x.nodes[0].node.Load(), "other", nil)
		time.Sleep(failedWithin - time.Since(began))

		for range 3 {
			if h := m.node.Load().Health(); h.Reason != peer.ReasonBehind {
				t.Fatalf("health %+v", h)
			}
			asked := time.Now()
			wantCode(t, x.nextval(m), sqlstate.CannotConnectNow)
			if time.Since(asked) > time.Second {
				t.Errorf("nextval waited for %v", time.Since(asked))
			}
		}

		drop.Store(false)
		x.awaitRecovery()
	})
}

// entryDropper drops the requests that carry log entries to node B.
type entryDropper struct {
	transport.Network
	drop *atomic.Bool
}

func (d entryDropper) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse,
) error {
	if peer.NameOf(string(id)) == "B" && len(a.Entries) > 0 && d.drop.Load() {
		return errors.New("dropped")
	}
	return d.Network.AppendEntries(id, to, a, r)
}

// TestFollowerWithSlowDisk checks that a follower serves while its disk is slow, and that the report of a hung disk
// lasts until writes are fast again.
func TestFollowerWithSlowDisk(t *testing.T) {
	withHealthTrial(t, 3, Config{}, func(t *testing.T, x *healthTrial) {
		m := x.nodes[1]
		m.disk.delay.Store(int64(4 * time.Second))
		x.watch(m, 10*time.Second)
		m.disk.delay.Store(int64(7 * time.Second))
		eventually(t, "a hung disk", func() bool { return !m.node.Load().Health().OK() })

		for range 20 {
			if h := m.node.Load().Health(); h.Reason != peer.ReasonDiskHung {
				t.Fatalf("health %+v", h)
			}
			must(t, x.nextval(x.nodes[0]))
			time.Sleep(500 * time.Millisecond)
		}

		m.disk.delay.Store(0)
		x.awaitRecovery()
	})
}

// TestLeaderStaysIfNoOtherCanServe checks that an unreachable leader keeps serving if its followers are not connected
// in both directions, and that a transfer that fails does not make it unavailable.
func TestLeaderStaysIfNoOtherCanServe(t *testing.T) {
	withHealthTrial(t, 3, Config{}, func(t *testing.T, x *healthTrial) {
		a, b, c := x.nodes[0], x.nodes[1], x.nodes[2]
		n := a.node.Load()
		term := n.Term()
		x.block(rafttest.DialHangs, a, b, c)
		x.block(rafttest.DialHangs, b, c)
		x.watch(a, 6*time.Second)

		if n.Term() != term {
			t.Fatalf("term %d, want %d", n.Term(), term)
		}

		x.cuts.Store("B>C", true) // This drops only Raft's messages, so the transfer starts and the election fails.
		x.cuts.Store("C>B", true)
		x.network.Cut(rafttest.DialConnects, c.addr, b.addr)
		eventually(t, "a transfer", func() bool { return n.Term() != term })
		time.Sleep(time.Second)

		if !n.Health().OK() {
			t.Errorf("health %+v during the election", n.Health())
		}

		x.cuts.Clear()
		x.network.Heal()
	})
}

// TestFirstLoginAfterPartition checks that a node that has caught up needs no leader for its first login.
func TestFirstLoginAfterPartition(t *testing.T) {
	withHealthTrial(t, 3, Config{}, func(t *testing.T, x *healthTrial) {
		x.isolate(x.nodes[1])
		must(t, x.nodes[1].backend.AwaitInitialSync(t.Context()))
		x.network.Heal()
	})
}

// Available has a fast path, which must not wait for the next check to notice these changes.
func TestNodeIsUnavailableAtOnce(t *testing.T) {
	for reason, change := range map[peer.Reason]func(*Node){
		peer.ReasonStopping:    (*Node).ReportStopping,
		peer.ReasonStarting:    func(n *Node) { n.startup.undecided.Store(true) },
		peer.ReasonCommitsLost: func(n *Node) { n.config.Claim.lost.Store(new("a proof")) },
	} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			n := x.start(1).leader().node.Load()
			time.Sleep(time.Second)
			before := n.Available()

			change(n)
			if !before || n.Available() || n.Health().Reason != reason {
				t.Errorf("%s: available before: %t, and after: %t; %+v", reason, before, n.Available(), n.Health())
			}
		})
	}
}
