package node

import (
	"context"
	"log/slog"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/peer"
)

// If the leader's process exits while its machine keeps running, the followers elect a new leader without waiting
// for the election timeout. An early election has three steps:
//
//  1. A follower observes the exit: all Raft connections from the leader have closed, and a new connection to the
//     leader is refused. A slow, paused or unreachable leader causes neither, so load never starts an early
//     election.
//  2. The follower asks the other voters whether they have observed the same. It continues only if a quorum has,
//     and no voter that responds disagrees. A follower that alone is cut off therefore cannot depose the leader.
//  3. The voter with the most up-to-date log starts the election, and the lowest node ID breaks a tie. The logs
//     no longer change, so all voters choose the same candidate, and every one of them can vote for it.
//
// The candidate sends itself a TimeoutNow request, as in a leadership transfer. It then skips the pre-vote, which
// step 2 replaces, and the other nodes vote although they still know a leader. If any step fails, the election timeout
// applies as usual.
//
// Safety does not depend on these observations. The new leader still waits for the previous leader's lease to
// expire (see Node.prepare).

// These constants are the limits of the exponential backoff between attempts of steps 1 and 2.
const (
	exitRetryMin = time.Millisecond
	exitRetryMax = 32 * time.Millisecond
)

// earlyElection runs the early elections of one node.
type earlyElection struct {
	node    string
	timeout time.Duration // The election timeout.
	raft    *raft.Raft
	port    *peer.Transport
	life    *lifeCycle
	logger  *slog.Logger

	isVoter  func() bool
	differs  func(id string) bool // See containment.Guard.Differs.
	campaign func()

	exited atomic.Pointer[leaderContact] // The last contact with the latest leader that appeared to have exited.
}

func (n *Node) newEarlyElection() *earlyElection {
	return &earlyElection{
		node:     n.identity.Node,
		timeout:  n.timing.Election,
		raft:     n.raft.Raft,
		port:     n.config.Peer,
		life:     n.life,
		logger:   n.config.Logger,
		isVoter:  n.IsVoter,
		differs:  n.guard.Differs,
		campaign: n.campaign,
	}
}

// leaderContact identifies the latest message that a follower has received from a leader.
type leaderContact struct {
	term  uint64
	id    raft.ServerID
	addr  raft.ServerAddress
	heard time.Time
}

func (e *earlyElection) leaderContact() leaderContact {
	c := leaderContact{term: e.raft.CurrentTerm(), heard: e.raft.LastContact()}
	c.addr, c.id = e.raft.LeaderWithID()
	return c
}

// disconnectedSince reports whether this node still follows the leader of c, has received nothing since c, and has no
// Raft connection from that leader. It is false on a node that is shutting down. If such a node helped to elect a
// leader, that leader would lose its quorum when the node exits, and the values that it had reserved would be skipped.
func (e *earlyElection) disconnectedSince(c leaderContact) bool {
	followsLeader := c.id != "" && e.raft.State() == raft.Follower
	if !followsLeader || e.life.reached(stageClosing) {
		return false
	}

	connected, _ := e.port.RaftConnected(string(c.id))
	return !connected && e.leaderContact() == c
}

// watchLeader attempts an early election whenever the last Raft connection from the leader closes, if this node is a
// voter. It runs until Raft shuts down.
func (e *earlyElection) watchLeader() {
	for {
		_, closed := e.port.RaftConnected("")
		if c := e.leaderContact(); e.disconnectedSince(c) && e.isVoter() {
			e.electEarly(c)
		}

		select {
		case <-closed:
		case <-e.life.down():
			return
		}
	}
}

// electEarly performs the steps of an early election. It returns when the election has started on any node, when
// the leader has reconnected, or when the election timeout has expired.
func (e *earlyElection) electEarly(c leaderContact) {
	// The kernel may close the listener slightly after the connections, so one attempt is not enough.
	refuses := func() bool { return e.port.Refuses(string(c.addr), e.timeout) }
	if !e.retryWhileDisconnected(c, refuses) {
		return
	}

	e.exited.Store(&c)
	chosen := func() bool { return e.isChosen(c) }
	if !e.retryWhileDisconnected(c, chosen) {
		return
	}

	e.logger.Warn("leader refuses connections: starting an election", "previous_leader", c.id, "address", c.addr)
	e.campaign()
}

// retryWhileDisconnected calls try until it succeeds. It returns false as soon as disconnectedSince does.
func (e *earlyElection) retryWhileDisconnected(c leaderContact, try func() bool) bool {
	for pause := exitRetryMin; e.disconnectedSince(c); pause = min(2*pause, exitRetryMax) {
		if try() {
			return e.disconnectedSince(c)
		}
		select {
		case <-time.After(pause):
		case <-e.life.down():
			return false
		}
	}

	return false
}

// isChosen asks the other voters whether the leader of c has exited, and reports whether this node is to start the
// election. That requires that a quorum has observed the exit, and that no voter that responds disagrees or outranks
// this node.
func (e *earlyElection) isChosen(c leaderContact) bool {
	ctx, cancel := context.WithTimeout(context.Background(), e.timeout)
	defer cancel()

	servers := e.raft.GetConfiguration().Configuration().Servers
	began := time.Now()
	own := e.leaderExit()

	replies := make(chan *peer.LeaderExit, len(servers)) // Receives nil for a voter that does not respond.
	voters := 0
	pending := 0
	for _, x := range servers {
		if x.Suffrage != raft.Voter {
			continue
		}
		voters++
		if x.ID != c.id && string(x.ID) != e.node {
			pending++
			go func() { replies <- e.askLeaderExit(ctx, x) }()
		}
	}

	quorum := peer.Quorum(voters)
	agreed := 1 // This node has observed the exit.
	for ; pending > 0; pending-- {
		reply := <-replies
		if reply == nil {
			continue
		}
		if reply.Term != c.term || outranks(*reply, own) {
			return false
		}

		agreed++
		if agreed == quorum {
			// A voter that has not responded yet may outrank this node, and two candidates could split the vote.
			// Wait for it, but only briefly, because it may be down.
			time.AfterFunc(max(time.Since(began), e.timeout/4), cancel)
		}
	}

	return agreed >= quorum
}

// askLeaderExit returns the reply of the voter x, or nil if x does not respond.
func (e *earlyElection) askLeaderExit(ctx context.Context, x raft.Server) *peer.LeaderExit {
	reply, err := e.port.Admin(string(x.Address)).LeaderExit(ctx)
	if err != nil || reply.Node != string(x.ID) {
		return nil
	}
	return &reply
}

// outranks reports whether a is a better candidate than b: its log is more up to date, or its node ID breaks a tie.
func outranks(a, b peer.LeaderExit) bool {
	if a.LastTerm != b.LastTerm {
		return a.LastTerm > b.LastTerm
	}
	if a.LastIndex != b.LastIndex {
		return a.LastIndex > b.LastIndex
	}
	return a.Node < b.Node
}

// LeaderExit tells another voter whether this node has observed the exit of its leader.
func (a admin) LeaderExit(context.Context) (peer.LeaderExit, error) {
	if !a.n.life.reached(stageStarted) {
		return peer.LeaderExit{Node: a.n.callers.published.Load().NodeID}, nil
	}
	return a.n.election.leaderExit(), nil
}

// leaderExit returns what this node has observed. The term is 0 unless its leader still appears to have exited.
func (e *earlyElection) leaderExit() peer.LeaderExit {
	reply := peer.LeaderExit{Node: e.node}
	if c := e.exited.Load(); c != nil && e.disconnectedSince(*c) {
		reply.Term = c.term
		if !e.differs(e.node) { // Otherwise the node cannot campaign, so it must outrank no other.
			reply.LastTerm, reply.LastIndex = lastEntry(e.raft)
		}
	}

	return reply
}

// lastEntry returns the term and the index that the raft library compares when it votes. Only its statistics
// expose the term.
func lastEntry(r *raft.Raft) (term, index uint64) {
	stats := raftStats(r.Stats())
	if stats.number("last_snapshot_index") > stats.number("last_log_index") {
		return stats.number("last_snapshot_term"), stats.number("last_snapshot_index")
	}
	return stats.number("last_log_term"), stats.number("last_log_index")
}

// raftStats is the result of raft.Raft.Stats.
type raftStats map[string]string

func (s raftStats) number(key string) uint64 {
	x, _ := strconv.ParseUint(s[key], 10, 64)
	return x
}
