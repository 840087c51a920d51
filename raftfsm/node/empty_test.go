package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seqd/engine"
	"seqd/raftfsm/archive/memstore"
	"seqd/raftfsm/node/storage"
	"seqd/raftfsm/peer"
)

// threeEmpty adds three nodes with the manual's flags.
func (x *testCluster) threeEmpty() []*testNode {
	nodes := []*testNode{x.add(), x.add(), x.add()}
	x.sameFlags()
	return nodes
}

// wantWaiting starts nodes together, and checks that each is still waiting after six seconds. Its server log, its
// health and the message for its clients must have the given text. None may ever report that it could serve.
func (x *testCluster) wantWaiting(why string, nodes ...*testNode) {
	const period = 6 * time.Second
	t := x.t
	t.Helper()

	var all sync.WaitGroup
	for _, m := range nodes {
		log, told := &logBuffer{}, &logBuffer{}
		m.config.Logger = log.logger()
		m.config.Waiting = func(what string) { _, _ = told.Write([]byte(what)) }
		if m.port == nil {
			m.listen()
		}

		all.Go(func() {
			if m.open(period+time.Second) == nil {
				t.Errorf("%s has started", m.name)
			}
		})
		all.Go(func() {
			operator := x.operator("operator-of-" + m.addr)
			defer operator.Close()

			var health peer.Health
			for range period / time.Second {
				time.Sleep(time.Second)
				s, err := operator.Admin(m.addr).StatusBrief(t.Context())
				if err != nil || s.Health.OK() {
					t.Errorf("%s is not waiting: %v", m.name, err)
					return
				}
				health = *s.Health
			}

			texts := map[string]string{"server log": log.String(), "clients": told.String(), "health": health.Detail}
			for what, text := range texts {
				if !strings.Contains(text, why) {
					t.Errorf("%s, %s: want %q in %q", m.name, what, why, text)
				}
			}
		})
	}

	all.Wait()
}

// operator returns the transport of a command such as seqd health. The caller must close it.
func (x *testCluster) operator(addr string) *peer.Transport {
	port, err := peer.Listen(peer.Config{
		Listen:   addr,
		Network:  x.network.Boot(addr),
		Identity: func() peer.Identity { return peer.Identity{} },
	})
	must(x.t, err)
	return port
}

// healthAt returns what the node at an address says about its health, even while it starts.
func (x *testCluster) healthAt(addr string) string {
	operator := x.operator("operator:5533")
	defer operator.Close()

	s, err := operator.Admin(addr).StatusBrief(x.t.Context())
	must(x.t, err)
	return s.Health.Detail
}

// markCreatedByServer makes a stopped node's data directory look as if release 1.1.0 had created its cluster.
func (m *testNode) markCreatedByServer() { markCreatedByServer(m.cluster.t, m.config.DataDir) }

func markCreatedByServer(t *testing.T, dir string) {
	path := filepath.Join(dir, "identity.json")
	b, err := os.ReadFile(path)
	must(t, err)

	var id storage.Identity
	must(t, json.Unmarshal(b, &id))
	id.Initialized = false
	b, err = json.Marshal(id)
	must(t, err)
	must(t, os.WriteFile(path, b, 0o600))
	must(t, os.Remove(filepath.Join(dir, "original")))
}

func TestEmptyNodeCreatesNoCluster(t *testing.T) {
	inVirtualTime(t, Config{InitCommand: "seqd init --flag"}, func(t *testing.T, x *testCluster) {
		x.config.InitialState = func(context.Context) (*State, error) {
			t.Error("a server has prepared a new cluster")
			return nil, context.Canceled
		}

		m := x.add()
		x.wantWaiting("the data directory "+m.config.DataDir+" is empty", m)

		store := memstore.New("unused")
		m.config.Archive.Store = store
		x.wantWaiting("create the cluster: seqd init --flag", m)

		x.add()
		x.add()
		x.sameFlags()
		for _, m := range x.nodes {
			m.config.BootstrapExpect = 3
		}
		x.wantWaiting("create the cluster on one node only: seqd init --flag", x.nodes...)

		for _, m := range x.nodes {
			if storage.HoldsCluster(m.config.DataDir) || len(store.Rows()) > 0 {
				t.Errorf("%s has written a cluster", m.name)
			}
		}
	})
}

func TestEphemeralNodesWithJoinCreateNoCluster(t *testing.T) {
	inVirtualTime(t, Config{Ephemeral: true}, func(t *testing.T, x *testCluster) {
		x.wantWaiting("start one ephemeral node without --join", x.threeEmpty()...)

		x.nodes[0].config.Join = nil
		x.openAll(x.nodes...)()
		x.voters(3)
	})
}

func TestWaitingNodeContinuesAfterCreate(t *testing.T) {
	for _, size := range []int{1, 3} {
		inVirtualTime(t, Config{ListenFirst: true}, func(t *testing.T, x *testCluster) {
			log := &logBuffer{}
			x.config.Logger = log.logger()
			x.config.Settings = func() []byte { return []byte("settings") }
			for range size {
				x.add()
			}
			if size > 1 {
				x.sameFlags()
			}

			m := x.nodes[size-1]
			wait := x.openAll(x.nodes...)
			defer wait()
			time.Sleep(10 * time.Second)
			if settings, _ := storage.Waiting(m.config.DataDir); !bytes.Equal(settings, m.config.Settings()) {
				t.Errorf("the waiting node offers the settings %q", settings)
			}

			created, err := Create(t.Context(), m.config)
			must(t, err)
			began := time.Now()
			wait()
			x.voters(size)

			n := x.leader().node.Load()
			if n.ClusterID() != created.Cluster || m.id() != created.Node || n.Format() != engine.NewestFormat {
				t.Errorf("%s runs in cluster %s with format %d, want %+v", m.id(), n.ClusterID(), n.Format(), created)
			}
			time.Sleep(2 * surveyPauseMin) // The node reports that the others have joined.
			if _, waits := storage.Waiting(m.config.DataDir); waits || time.Since(began) > 3*time.Second {
				t.Errorf("the node has continued after %v; still waiting: %t", time.Since(began), waits)
			}
			if strings.Contains(log.String(), "ERROR") {
				t.Error(log)
			}
			next(t, n.Sequence(create(t, n, "s", nil)))
		})
	}
}

func TestBlankClusterOfEarlierReleaseCountsAsEmpty(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		blank, full := x.ranAlone(false), x.ranAlone(true)
		blank.markCreatedByServer()
		full.markCreatedByServer()

		x.wantWaiting("is empty", blank)
		must(t, full.open(time.Minute))
		blank.config.Join = []string{full.addr}
		blank.start()
		x.voters(2)
	})
}

// joinHook is a node that calls a function before it handles a request to join.
type joinHook struct {
	admin
	before func()
}

func (h joinHook) Join(ctx context.Context, r peer.JoinRequest) (peer.JoinReply, error) {
	h.before()
	return h.admin.Join(ctx, r)
}

func (m *testNode) beforeJoin(f func()) {
	m.port.Handle(peer.StreamAdmin, peer.AdminHandler(joinHook{admin{n: m.node.Load()}, f}))
}

func TestJoinRequestLocksTheDirectory(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		leader, m := x.start(1).nodes[0], x.add()
		m.config.Join = []string{leader.addr}

		results := make(chan error, 100)
		leader.beforeJoin(func() { results <- m.tryInit() })
		m.start()

		wantError(t, <-results, "is in use by another seqd")
		x.voters(2)
	})
}

func TestNoJoinRequestDuringCreate(t *testing.T) {
	for _, failure := range []error{nil, errors.New("the script has failed")} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			leader, m := x.start(1).nodes[0], x.add()
			create(t, leader.node.Load(), "s", nil)
			m.config.Join = []string{leader.addr}

			var requests atomic.Int32
			leader.beforeJoin(func() { requests.Add(1) })

			opened := make(chan error, 1)
			m.config.InitialState = func(context.Context) (*State, error) {
				go func() { opened <- m.open(time.Minute) }()
				time.Sleep(10 * time.Second)
				if requests.Load() > 0 {
					t.Error("the node has asked to join while its directory was locked")
				}
				return NewState(engine.NewStore()), failure
			}
			if err := m.tryInit(); !errors.Is(err, failure) {
				t.Errorf("Create returned %v, want %v", err, failure)
			}

			if failure != nil {
				must(t, <-opened)
				x.voters(2)
				return
			}

			wantError(t, <-opened, "belongs to another cluster")
			if requests.Load() > 0 {
				t.Error("the node has asked to join after it had received a cluster")
			}
		})
	}
}

func TestEnterOnWaitingNode(t *testing.T) {
	for _, nonVoter := range []bool{false, true} {
		inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
			leader, m, other := x.start(1).nodes[0], x.add(), x.add()
			m.config.Enter = func(peer.EnterRequest) { t.Error("an empty node needs no restart") }
			wait := x.openAll(m, other)
			defer wait()
			time.Sleep(5 * time.Second)

			operator := x.operator("operator:5533")
			defer operator.Close()
			enter := func(m, to *testNode) (peer.EnterReply, error) {
				return operator.Admin(m.addr).Enter(t.Context(), peer.EnterRequest{Addr: to.addr, NonVoter: nonVoter})
			}

			_, err := enter(m, m)
			wantError(t, err, "belongs to this node")
			_, err = enter(m, other)
			wantError(t, err, "does not belong to a cluster")

			reply, err := enter(m, leader)
			must(t, err)
			_, err = enter(other, leader)
			must(t, err)
			wait()

			n := m.node.Load()
			if reply.Node != m.id() || reply.Cluster != n.ClusterID() || n.IsVoter() == nonVoter {
				t.Errorf("the reply is %+v, and the members are %v", reply, n.servers())
			}
		})
	}
}

// The cluster port answers before the node has a store or any of its other parts.
func TestWaitingNodeAnswersEveryRequest(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		m := x.add()
		wait := x.openAll(m)
		defer wait()
		defer m.init()
		time.Sleep(5 * time.Second)

		operator := x.operator("operator:5533")
		defer operator.Close()
		a, ctx := operator.Admin(m.addr), t.Context()

		for name, err := range map[string]error{
			"Remove":   a.Remove(ctx, "A"),
			"Transfer": a.Transfer(ctx, ""),
			"Snapshot": a.Snapshot(ctx),
			"Announce": a.Announce(ctx, peer.Announcement{}),
			"Leave":    a.Leave(ctx, "B"),
			"Join":     errorOf(a.Join(ctx, peer.JoinRequest{ID: "B", Addr: x.newAddress()})),
			"Skip":     errorOf(a.Skip(ctx, peer.SkipRequest{})),
			"Index":    errorOf(a.Index(ctx)),
			"Backup":   errorOf(a.Backup(ctx, peer.BackupRequest{Token: 1})),
			"Digest":   errorOf(a.Digest(ctx, peer.DigestRequest{})),
			"Detach":   errorOf(a.Detach(ctx)),
			"Compare":  errorOf(a.Compare(ctx, peer.CompareRequest{})),
		} {
			if err == nil {
				t.Errorf("%s has succeeded on an empty node", name)
			}
		}

		must(t, errorOf(a.LeaderExit(ctx)))
		reply, err := a.Probe(ctx, peer.ProbeRequest{})
		if err != nil || !strings.Contains(reply.Complaint, "is empty") {
			t.Errorf("Probe returned %+v, %v", reply, err)
		}
	})
}

func errorOf[T any](_ T, err error) error { return err }

func TestEmptyNodesExplainALostQuorum(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		x.sameFlags()
		for _, m := range x.nodes[1:] {
			m.empty()
		}

		x.wantWaiting("so that it has a quorum", x.nodes[1:]...)
	})
}

func TestRejectedNodeDoesNotBlameTheQuorum(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(3)
		x.sameFlags()
		m := x.nodes[2]
		m.empty()
		m.config.NodeID = x.nodes[1].name

		var all sync.WaitGroup
		defer all.Wait()
		all.Go(func() {
			if m.open(11*time.Second) == nil {
				t.Error("the node has joined with the name of another")
			}
		})

		time.Sleep(10 * time.Second)
		if health := x.healthAt(m.addr); strings.Contains(health, "quorum") {
			t.Errorf("the cluster has a quorum, but the node says: %s", health)
		}
	})
}

// The only server that a removed node knows can be another one. Its state is empty until it has a leader.
func TestRemovedNodeDoesNotCountAsEmpty(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		x.start(2)
		leader, removed := x.nodes[0], x.nodes[1]
		create(t, leader.node.Load(), "s", nil)
		id := removed.id()

		must(t, leader.node.Load().Admin().Remove(t.Context(), removed.name))
		eventually(t, "the node has stored its removal", func() bool { return len(removed.node.Load().servers()) == 1 })
		removed.stop(true)
		leader.stop(true)

		if err := removed.open(time.Minute); err != nil || removed.id() != id {
			t.Fatalf("the node has discarded the last copy of the data: %v", err)
		}
		if removed.node.Load().Unused() {
			t.Error("the node counts as unused")
		}
	})
}

// The archive's objection lets the node choose its cluster before it has served.
func TestNodeWithTheWrongArchiveDoesNotCountAsEmpty(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		store := usedStore(t, x)
		m := x.ranAlone(true)
		m.markCreatedByServer()
		m.config.Archive.Store = store
		m.config.Join = []string{m.addr}

		must(t, m.open(time.Minute))
		if m.node.Load().Blank() {
			t.Error("the node has lost its sequence")
		}
	})
}

// The other node would keep advising seqd init, and then serve a second cluster.
func TestNewClusterWaitsForNodeWithoutJoin(t *testing.T) {
	inVirtualTime(t, Config{}, func(t *testing.T, x *testCluster) {
		a, b := x.add(), x.add()
		x.sameFlags()
		join := b.config.Join
		b.config.Join = nil
		a.init()

		var waiting sync.WaitGroup
		waiting.Go(func() { x.wantWaiting("is empty", b) })
		x.wantWaiting("the node at "+b.addr+" has no --join", a)
		waiting.Wait()

		b.config.Join = join
		x.openAll(a, b)()
		x.voters(2)
	})
}
