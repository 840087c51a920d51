package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/forward"
	"seqd/raftfsm/internal/bubble"
	"seqd/raftfsm/node/internal/rafttest"
	"seqd/raftfsm/peer"
)

// adminTrial is a cluster with the nodes A, B and C, and a sequence whose values must keep increasing.
type adminTrial struct {
	*virtualCluster
	ctx  context.Context // Has a deadline.
	id   engine.SequenceID
	last int64
}

func withAdminTrial(t *testing.T, test func(*adminTrial)) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		x := &adminTrial{virtualCluster: newVirtualCluster(t, 3), ctx: ctx}
		x.id = create(t, x.nodes[0], "s", nil)
		x.take()
		test(x)
	})
}

func (x *adminTrial) leader() *Node {
	x.t.Helper()
	var i int
	eventually(x.t, "a leader", func() bool {
		i = slices.IndexFunc(x.nodes, (*Node).Serving)
		return i >= 0
	})

	return x.nodes[i]
}

// take calls nextval, and returns the number of values that were skipped.
func (x *adminTrial) take() (skipped int64) {
	x.t.Helper()
	v := next(x.t, x.leader().Sequence(x.id))
	skipped = v - x.last - 1
	if skipped < 0 {
		x.t.Errorf("nextval returned %d after %d", v, x.last)
	}

	x.last = v
	return skipped
}

// handOver transfers the leadership between A and B.
func (x *adminTrial) handOver() {
	x.t.Helper()
	from, to := x.leader(), "A"
	if from == x.nodes[0] {
		to = "B"
	}

	must(x.t, from.Admin().Transfer(x.ctx, to))
	eventually(x.t, "the new leader hears from the old one", func() bool {
		n := x.leader()
		return n.transfers.Stays(n.Term(), raft.ServerID(from.identity.Node))
	})
}

// adminCase sends one kind of request and checks the reply.
type adminCase struct {
	send func(*adminTrial, *peer.AdminClient) error
	// fails is the error of every delivery, and failsAgain that of all but the first; "" means success.
	fails, failsAgain sqlstate.Code
	skips             int64 // Number of values that each delivery skips.
	removes           bool  // C is no longer a member afterward.
}

var errWrongReply = errors.New("wrong reply")

func wantReply(ok bool, err error) error {
	if err == nil && !ok {
		return errWrongReply
	}
	return err
}

var adminCases = map[byte]adminCase{
	peer.AdminStatus: {send: func(x *adminTrial, c *peer.AdminClient) error {
		s, err := c.StatusHere(x.ctx)
		return wantReply(s.Leader == x.leader().identity.Node, err)
	}},
	peer.AdminIndex: {send: func(x *adminTrial, c *peer.AdminClient) error {
		applied := x.leader().Applied()
		index, err := c.Index(x.ctx)
		return wantReply(index >= applied, err)
	}},
	peer.AdminProbe: {send: func(x *adminTrial, c *peer.AdminClient) error {
		r, err := c.Probe(x.ctx, peer.ProbeRequest{})
		return wantReply(r.Complaint == "", err)
	}},
	peer.AdminLeaderExit: {send: func(x *adminTrial, c *peer.AdminClient) error {
		exit, err := c.LeaderExit(x.ctx)
		return wantReply(exit.Term == 0, err)
	}},
	peer.AdminDigest: {send: func(x *adminTrial, c *peer.AdminClient) error {
		r, err := c.Digest(x.ctx, peer.DigestRequest{After: 1})
		return wantReply(r.Node == "A" && r.Index > 0, err)
	}},
	peer.AdminSnapshot: {send: func(x *adminTrial, c *peer.AdminClient) error { return c.Snapshot(x.ctx) }},
	// C has joined and is a voter, so these are late copies of its request.
	peer.AdminJoin: {fails: sqlstate.ObjectInUse, send: func(x *adminTrial, c *peer.AdminClient) error {
		_, err := c.Join(x.ctx, peer.JoinRequest{ID: "C", Addr: "C", Version: engine.NewestFormat})
		return err
	}},
	peer.AdminAnnounce: {send: func(x *adminTrial, c *peer.AdminClient) error {
		return c.Announce(x.ctx, x.nodes[2].self())
	}},
	peer.AdminLeave: {send: func(x *adminTrial, c *peer.AdminClient) error { return c.Leave(x.ctx, "C") }},
	peer.AdminRemove: {
		removes:    true,
		failsAgain: sqlstate.UndefinedObject,
		send: func(x *adminTrial, c *peer.AdminClient) error {
			x.Cut(rafttest.DialIsRefused, "C", "A", "B") // C would exit if it learned of its removal.
			x.Cut(rafttest.DialIsRefused, "A", "C")
			x.Cut(rafttest.DialIsRefused, "B", "C")
			return c.Remove(x.ctx, "C")
		},
	},
	peer.AdminTransfer: {send: func(x *adminTrial, c *peer.AdminClient) error {
		err := c.Transfer(x.ctx, "B")
		return wantReply(x.leader() == x.nodes[1], err)
	}},
	peer.AdminSkip: {skips: 1000, send: func(x *adminTrial, c *peer.AdminClient) error {
		_, err := c.Skip(x.ctx, peer.SkipRequest{Steps: new(uint64(1000))})
		return err
	}},
	peer.AdminBackup: {send: func(x *adminTrial, c *peer.AdminClient) error {
		part, err := c.Backup(x.ctx, peer.BackupRequest{})
		if err != nil {
			return err
		}

		_, _, store, _, err := codec.ReadBackup(bytes.NewReader(part.Data))
		if err != nil {
			return err
		}

		p, _ := store.Position(x.id)
		return wantReply(p.State.LastValue >= x.last, nil)
	}},
	// A has left this term, so it must not let the sender judge it.
	peer.AdminCompare: {send: func(x *adminTrial, c *peer.AdminClient) error {
		reply, err := c.Compare(x.ctx, peer.CompareRequest{
			Leader:    "B",
			Term:      1,
			Index:     1,
			Hash:      1,
			Confirmed: true,
		})
		return wantReply(reply.Fingerprint == nil && !reply.Differs, err)
	}},
	// The cluster has no archive. What matters is that the request is not resent.
	peer.AdminDetach: {
		fails: sqlstate.ObjectNotInPrerequisiteState,
		send: func(x *adminTrial, c *peer.AdminClient) error {
			_, err := c.Detach(x.ctx)
			return err
		},
	},
	// A has joined a cluster and holds data, so these are late copies.
	peer.AdminEnter: {fails: sqlstate.ObjectInUse, send: func(x *adminTrial, c *peer.AdminClient) error {
		_, err := c.Enter(x.ctx, peer.EnterRequest{Addr: "C"})
		return err
	}},
}

// TestEveryAdminRequestIsSafe delivers each kind of administrative request three times: with a lost reply, again, and
// after a change of leader. It fails if a kind has no row in forward.Requests, or no case.
func TestEveryAdminRequestIsSafe(t *testing.T) {
	var kinds []byte
	for number := range 256 {
		kind := byte(number)
		rule, listed := forward.Requests[forward.Kind{Stream: peer.StreamAdmin, Number: kind}]
		_, tested := adminCases[kind]
		if handled := isAdminKind(kind); listed != handled || listed != tested || (listed && rule.Why == "") {
			t.Errorf("kind %d: handler: %v, row in forward.Requests: %v, test case: %v; want all or none",
				kind, handled, listed, tested)
		} else if listed && kind != peer.AdminRemove {
			kinds = append(kinds, kind)
		}
	}

	withAdminTrial(t, func(x *adminTrial) {
		for _, n := range x.nodes {
			n.config.Enter = func(peer.EnterRequest) { x.t.Error("a member was told to join another cluster") }
		}

		for _, kind := range append(kinds, peer.AdminRemove) { // The other cases need all three nodes.
			x.run(kind, adminCases[kind])
			if x.leader() != x.nodes[0] {
				x.handOver()
			}
		}
	})
}

// TestAdminRequestsBeforeRaftStarts sends each kind of request to a node that is still looking for its cluster, as one
// is after it has lost its volume. The node must survive them.
func TestAdminRequestsBeforeRaftStarts(t *testing.T) {
	withAdminTrial(t, func(x *adminTrial) {
		listen := func(name, id string) *peer.Transport {
			port, err := peer.Listen(peer.Config{
				Listen:   name,
				Network:  x.Boot(name),
				Identity: func() peer.Identity { return peer.Identity{NodeID: id} },
			})
			must(x.t, err)
			return port
		}

		port := listen("D", "D")
		tool := listen("tool", "")
		opened := make(chan error)
		defer port.Close()
		defer tool.Close()

		x.Cut(rafttest.DialIsRefused, "D", "A")
		ctx, cancel := context.WithCancel(x.ctx)
		go func() {
			_, err := Open(ctx, Config{Ephemeral: true, NodeID: "D", Peer: port, Join: []string{"A"}})
			opened <- err
		}()

		time.Sleep(time.Second)
		for kind, c := range adminCases {
			if kind != peer.AdminRemove && errors.Is(c.send(x, tool.Admin("D")), peer.ErrLost) {
				x.t.Errorf("kind %d got no reply", kind)
			}
		}

		cancel()
		if <-opened == nil {
			x.t.Error("the node has joined, so the requests came too late")
		}
	})
}

// isAdminKind reports whether the handler knows a kind. A known kind rejects the empty body or calls the nil Admin.
func isAdminKind(kind byte) (known bool) {
	defer func() { known = recover() != nil || known }()
	_, err := peer.AdminHandler(nil)(context.Background(), peer.Identity{}, kind, nil)
	return sqlstate.CodeOf(err) != sqlstate.FeatureNotSupported
}

func (x *adminTrial) run(kind byte, c adminCase) {
	t := x.t
	a := x.nodes[0]
	name := forward.Requests[forward.Kind{Stream: peer.StreamAdmin, Number: kind}].Name
	tool, err := peer.Listen(peer.Config{
		Listen:   "tool",
		Network:  x.Boot("tool"),
		Identity: func() peer.Identity { return peer.Identity{} },
	})
	must(t, err)
	defer tool.Close()

	var delivered atomic.Int64
	a.config.Peer.Handle(peer.StreamAdmin, func(
		ctx context.Context, from peer.Identity, k byte, body []byte,
	) ([]byte, error) {
		reply, err := peer.AdminHandler(a.Admin())(ctx, from, k, body)
		if from.NodeID == "" && k == kind && delivered.Add(1) == 1 {
			x.Cut(rafttest.DialConnects, "tool", "A")
		}
		return reply, err
	})

	check := func(when string) {
		t.Helper()

		if skipped := x.take(); skipped < c.skips || (c.skips == 0 && skipped > 0) {
			t.Errorf("%s, %s: %d values were skipped, want %d", name, when, skipped, c.skips)
		}

		want := []peer.NodeStatus{{ID: "A"}, {ID: "B"}, {ID: "C"}}
		if c.removes {
			want = want[:2]
		}

		got := x.leader().nodes()
		if !slices.EqualFunc(got, want,
			func(g, w peer.NodeStatus) bool { return g.ID == w.ID && g.Addr == w.ID && g.Voter }) {
			t.Errorf("%s, %s: the members are %+v", name, when, got)
		}
	}

	if err := c.send(x, tool.Admin("A")); !errors.Is(err, peer.ErrLost) || delivered.Load() != 1 {
		t.Errorf("%s, lost reply: got %v after %d deliveries, want ErrLost after one", name, err, delivered.Load())
	}

	check("lost reply")
	for _, when := range []string{"second delivery", "new leader"} {
		if when == "new leader" {
			x.handOver()
		}
		want := cmp.Or(c.fails, c.failsAgain, sqlstate.CodeOf(nil))
		if err := c.send(x, tool.Admin("A")); sqlstate.CodeOf(err) != want {
			t.Errorf("%s, %s: got %v, want SQLSTATE %s", name, when, err, want)
		}
		check(when)
	}
}

// TestRaftRequestsAreSafe delivers copies of Raft's requests to a follower, in the same term and in a later one, and
// breaks the connections in between.
func TestRaftRequestsAreSafe(t *testing.T) {
	if _, listed := forward.Requests[forward.Kind{Stream: peer.StreamRaft}]; !listed {
		t.Error("Raft's requests have no row in forward.Requests")
	}

	withAdminTrial(t, func(x *adminTrial) {
		a := x.nodes[0]
		c := x.nodes[2]
		header := a.trans.Header("A", "A")
		term := a.Term()
		index := a.raft.LastIndex()
		var last raft.Log
		must(x.t, a.raftLog.Stored(index, &last))

		// The follower's log has moved on since this request, and must not be truncated.
		entries := &raft.AppendEntriesRequest{
			RPCHeader:         header,
			Term:              term,
			PrevLogEntry:      index - 1,
			PrevLogTerm:       term,
			LeaderCommitIndex: index,
			Entries:           []*raft.Log{&last},
		}
		vote := &raft.RequestVoteRequest{RPCHeader: header, Term: term, LastLogIndex: index, LastLogTerm: term}
		for round := range 3 {
			if round == 2 {
				x.handOver()
			}

			create(x.t, x.leader(), string(rune('a'+round)), nil)
			x.take()
			must(x.t, c.WaitApplied(x.ctx, x.leader().Applied()))
			before := c.raft.LastIndex()
			wire := a.trans.Network
			var appended raft.AppendEntriesResponse
			var voted raft.RequestVoteResponse
			must(x.t, resend(func() error {
				return wire.AppendEntries("C", peer.RaftTarget("C", "C"), entries, &appended)
			}))
			must(x.t, resend(func() error { return wire.RequestVote("C", peer.RaftTarget("C", "C"), vote, &voted) }))

			if appended.Success != (round < 2) || voted.Granted || c.raft.LastIndex() < before {
				x.t.Errorf("round %d: appended: %v, voted: %v, last index %d after %d",
					round, appended.Success, voted.Granted, c.raft.LastIndex(), before)
			}

			x.Cut(rafttest.DialConnects, "A", "C")
		}

		term = c.Term()
		err := resend(func() error {
			return a.trans.Network.TimeoutNow("C", peer.RaftTarget("C", "C"),
				&raft.TimeoutNowRequest{RPCHeader: header}, &raft.TimeoutNowResponse{})
		})

		time.Sleep(5 * time.Second)
		if err == nil || c.Term() != term {
			x.t.Errorf("a former leader's request to campaign returned %v, and the term went from %d to %d",
				err, term, c.Term())
		}

		x.take()
	})
}

// resend repeats a request that fails, because the three pooled connections to a node may all have been closed.
func resend(send func() error) (err error) {
	for range 4 {
		err = send()
		if err == nil {
			break
		}
	}

	return err
}
