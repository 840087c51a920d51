package node

import (
	"context"
	"errors"
	"math"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/raftfsm/internal/seams"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/node/recovery"
	"seqd/raftfsm/node/transport"
	"seqd/raftfsm/peer"
)

// entryLimit drops the requests that would take the log of node A beyond an index. Heartbeats still arrive.
type entryLimit struct {
	transport.Network
	last *atomic.Uint64
}

func (l entryLimit) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse,
) error {
	if last := l.last.Load(); id == "A" && a.PrevLogEntry <= last && a.PrevLogEntry+uint64(len(a.Entries)) > last {
		return errors.New("dropped")
	}
	return l.Network.AppendEntries(id, to, a, r)
}

// rejoinTrial is a cluster whose founder A has lost its data. It can copy only entries that name it as the only voter.
// It begins to rejoin under its old ID, as an earlier release does.
type rejoinTrial struct {
	*testCluster
	id   engine.SequenceID
	last atomic.Uint64 // See entryLimit.
}

// foundersValues is the number of values that the founder allocates alone, each with its own log entry. The first batch
// of entries then brings it close enough to the leader for a promotion.
const foundersValues = 70

func withRejoinTrial(t *testing.T, test func(*testing.T, *rejoinTrial, *testNode)) {
	x := &rejoinTrial{}
	x.last.Store(math.MaxUint64)
	limit := func(t transport.Network) transport.Network { return entryLimit{t, &x.last} }

	inVirtualTime(t, Config{
		Timing: defaultTiming,
		Seams:  seams.Node{WrapNetwork: limit},
	}, func(t *testing.T, cluster *testCluster) {
		x.testCluster = cluster.start(1)
		a := x.nodes[0]
		x.id = create(t, a.node.Load(), "s", nil)
		for range foundersValues {
			next(t, a.node.Load().Sequence(x.id))
		}

		b := x.add()
		c := x.add()
		x.sameFlags()
		x.openAll(b, c)()
		a.stop(false)
		must(t, os.RemoveAll(a.config.DataDir))
		a.config.nameAsID = true
		x.leader()
		x.last.Store(foundersValues)
		test(t, x, a)
	})
}

// status asks a node for its status, which works while Open has not returned.
func (x *rejoinTrial) status(m *testNode) peer.Status {
	s, err := x.nodes[1].port.Admin(m.addr).StatusBrief(x.t.Context())
	must(x.t, err)
	return s
}

func TestRejoiningFounderIgnoresItsHistory(t *testing.T) {
	withRejoinTrial(t, func(t *testing.T, x *rejoinTrial, a *testNode) {
		leader := x.leader().node.Load()
		term := leader.Term()
		for _, run := range []string{"first start", "restart"} {
			opened := make(chan error)
			go func() { opened <- a.open(10 * time.Second) }()
			time.Sleep(3 * time.Second)
			x.cuts.Store(peer.NameOf(leader.identity.Node)+">A", true)
			time.Sleep(5 * time.Second)
			x.cuts.Clear()

			header := leader.trans.Header("A", raft.ServerAddress(a.addr))
			to := raft.ServerAddress(a.addr)
			var vote raft.RequestVoteResponse
			_ = leader.trans.RequestVote("A", to, &raft.RequestVoteRequest{
				RPCHeader:          header,
				Term:               term + 1,
				LastLogTerm:        term,
				LeadershipTransfer: true,
			}, &vote)
			_ = leader.trans.TimeoutNow("A", to, &raft.TimeoutNowRequest{RPCHeader: header}, &raft.TimeoutNowResponse{})
			time.Sleep(time.Second)

			if s := x.status(a); vote.Granted || s.Term != term || s.Health.OK() || len(s.Nodes) != 1 {
				t.Errorf("%s: voted: %v; status %+v, want the old members in term %d", run, vote.Granted, s, term)
			}
			if applied := x.status(a).Applied; applied != 0 && applied+maxPromotionLag >= leader.Applied() {
				t.Errorf("%s: the node reports the index %d, at which a leader of an earlier release would promote it",
					run, applied)
			}
			if voters := leader.otherVoters(); len(voters) != 1 {
				t.Errorf("%s: the leader counts on the voters %v", run, voters)
			}
			if err := <-opened; err == nil {
				t.Fatalf("%s: the node became ready with its old history", run)
			}

			a.config.nameAsID = false // The node is upgraded in the middle of its join.
		}

		x.last.Store(math.MaxUint64)
		a.config.Join, a.config.BootstrapExpect = nil, 0 // The heartbeats are enough to find the leader.
		must(t, a.open(time.Minute))
		must(t, leader.Admin().Transfer(t.Context(), "A"))

		if got := next(t, x.leader().node.Load().Sequence(x.id)); got != foundersValues+1 {
			t.Errorf("nextval returned %d after %d", got, foundersValues)
		}
	})
}

// The old history must not become a standalone server either.
func TestUnfinishedJoinDoesNotRunAlone(t *testing.T) {
	withRejoinTrial(t, func(t *testing.T, _ *rejoinTrial, a *testNode) {
		if err := a.open(3 * time.Second); err == nil {
			t.Fatal("the join was not interrupted")
		}
		if _, err := Open(t.Context(), Config{DataDir: a.config.DataDir}); err == nil ||
			!strings.Contains(err.Error(), "has not finished joining") {
			t.Fatalf("start without a cluster port: %v", err)
		}

		s, err := recovery.OpenSurvivor(a.config.DataDir)
		must(t, err)
		defer s.Close()

		if _, err := s.Recover(recovery.Options{}); err == nil || !strings.Contains(err.Error(), "--skip") {
			t.Fatalf("recovery with the default skip: %v", err)
		}

		_, err = s.Recover(recovery.Options{Skip: new(uint64(1000))})
		must(t, err)
	})
}

func TestRejoiningNodeRejectsEarlierLeader(t *testing.T) {
	withRejoinTrial(t, func(t *testing.T, x *rejoinTrial, a *testNode) {
		leader := x.leader()
		x.cuts.Store(leader.name+">A", true)
		wait := x.openAll(a)
		time.Sleep(3 * time.Second)

		if got, want := x.status(a).Term, leader.node.Load().Term(); got != want {
			t.Errorf("before the first heartbeat, the node has the term %d, want %d", got, want)
		}

		x.cuts.Clear()
		x.last.Store(math.MaxUint64)
		wait()
	})
}

// A follower that has missed the promotion would not vote for the new voter.
func TestJoinWaitsUntilOthersKnowTheVoter(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.start(3).add()
		m.config.Join = []string{x.nodes[0].addr}
		x.cuts.Store("entries A>B", true)
		wait := x.openAll(m)
		time.Sleep(3 * time.Second)

		if m.node.Load() != nil {
			t.Error("the node is ready, but B does not know it")
		}

		x.nodes[1].stop(false) // A voter that is down does not delay the join.
		wait()
	})
}

func TestRestartedNodeIsReadyOnceReplicatedTo(t *testing.T) {
	for _, nonVoter := range []bool{false, true} {
		inVirtualTime(t, Config{Timing: defaultTiming}, func(t *testing.T, x *testCluster) {
			m := x.start(2).add()
			m.config.Join = []string{x.nodes[0].addr}
			m.config.NonVoter = nonVoter
			m.start()
			m.stop(true)
			x.cuts.Store("entries A>C", true) // A leader of an older release does this during its backoff.
			m.start()
			n := m.node.Load()
			time.Sleep(2 * time.Second)

			if n.Health().Reason != peer.ReasonStarting || !n.Available() {
				t.Errorf("with heartbeats only: health %+v, available: %v", n.Health(), n.Available())
			}

			x.cuts.Clear()
			eventually(t, "readiness", func() bool { return n.Health().OK() })
			x.cuts.Store("entries A>C", true)
			time.Sleep(5 * time.Second)

			if !n.Health().OK() {
				t.Errorf("health %+v; lag alone must not matter after the start", n.Health())
			}

			x.cuts.Clear()
		})
	}
}

func TestReplicationResumesAtOnceAfterOutage(t *testing.T) {
	inVirtualTime(t, Config{Timing: defaultTiming}, func(t *testing.T, x *testCluster) {
		leader := x.start(3).leader().node.Load()
		m := x.nodes[1]
		for _, outage := range []time.Duration{22 * time.Second, 27 * time.Second} {
			m.stop(true)
			id := create(t, leader, outage.String(), nil)
			time.Sleep(outage)
			m.start()
			time.Sleep(time.Second)
			if !m.node.Load().Health().OK() || m.node.Load().Sequence(id) == nil {
				t.Errorf("one second after an outage of %v: health %+v", outage, m.node.Load().Health())
			}
		}
	})
}

func TestNodeDoesNotCountTwice(t *testing.T) {
	withHealthTrial(t, 5, Config{}, func(t *testing.T, x *healthTrial) {
		a := x.nodes[0]
		b := x.nodes[1]
		e := x.nodes[4]
		e.stop(false)
		x.network.Redirect(a.addr, e.addr, b.addr)
		x.watch(a, 2*time.Second)
		x.nodes[2].stop(false)
		x.nodes[3].stop(false)

		if err := x.nextval(a); err == nil {
			t.Error("two nodes of five have committed")
		}
		if log := x.log.String(); strings.Count(log, "another node answers at a member's address") != 1 {
			t.Errorf("want one warning in the server log:\n%s", log)
		}
	})
}

func TestFollowerNoticesWrongNodeAtLeadersAddress(t *testing.T) {
	withHealthTrial(t, 3, Config{}, func(t *testing.T, x *healthTrial) {
		a, b, c := x.nodes[0], x.nodes[1], x.nodes[2]
		x.network.Redirect(b.addr, a.addr, c.addr)
		x.block(rafttest.DialConnects, a, b)
		time.Sleep(reportedWithin)

		if b.node.Load().Health().Reason != peer.ReasonLeaderUnreachable {
			t.Errorf("health %+v", b.node.Load().Health())
		}

		x.network.Heal() // This leaves open connections alone, as a corrected DNS record does.
		x.awaitRecovery()
	})
}

func TestCommandsNameTheLostQuorum(t *testing.T) {
	withHealthTrial(t, 3, Config{}, func(t *testing.T, x *healthTrial) {
		x.nodes[1].stop(false)
		x.nodes[2].stop(false)
		time.Sleep(2 * time.Second)
		tool, err := x.nodes[0].port.Anonymous()
		must(t, err)
		defer tool.Close()

		ctx := context.Background()
		admin := tool.Admin(x.nodes[0].addr)
		_, backup := admin.Backup(ctx, peer.BackupRequest{})
		_, skip := admin.Skip(ctx, peer.SkipRequest{})
		for _, err := range []error{backup, skip, admin.Remove(ctx, "B"), admin.Transfer(ctx, "")} {
			if err == nil || !strings.Contains(err.Error(), "no quorum: 2 of 3 voters unreachable") {
				t.Errorf("got %v, want the lost quorum", err)
			}
		}
	})
}

// An operator may stop the first node as soon as all three are ready.
func TestReadyNodesSurviveLossOfLeader(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		first := x.add()
		first.start()
		first.disk.delay.Store(int64(20 * time.Millisecond)) // Catching up is faster than the promotion.
		second := x.add()
		third := x.add()
		second.config.Join = []string{first.addr}
		third.config.Join = []string{first.addr}
		x.openAll(second, third)()

		for _, m := range []*testNode{second, third} {
			if n := m.node.Load(); n == nil || !n.IsVoter() {
				t.Fatalf("%s is ready, but is not a voter", m.name)
			}
		}

		first.stop(false)
		x.leader()
	})
}

// interruptJoin returns a node that the cluster has added, but that stopped before it received any log entry.
func (x *testCluster) interruptJoin() *testNode {
	m := x.add()
	m.config.Join = []string{x.nodes[1].addr} // A follower.
	x.cuts.Store("A>"+m.name, true)
	defer x.cuts.Clear()

	if err := m.open(time.Second); err == nil || x.nodes[0].node.Load().addressOf(m.id()) == "" {
		x.t.Fatalf("the join was not interrupted halfway: %v", err)
	}

	return m
}

func TestInterruptedJoinContinuesAtNewAddress(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.start(3).interruptJoin()
		m.addr = ""
		must(t, m.open(time.Minute))
		x.voters(4)
	})
}

func TestInterruptedJoinEndsAfterRemoval(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.start(3).interruptJoin()
		fatal := make(chan error, 1)
		must(t, x.nodes[0].node.Load().Admin().Remove(t.Context(), m.name))
		m.config.Fatal = func(err error) { fatal <- err }
		if err := m.open(time.Minute); err == nil || len(fatal) == 0 || !errors.Is(<-fatal, ErrRemoved) {
			t.Errorf("the node did not report its removal; Open returned %v", err)
		}
	})
}
