package node

import (
	"cmp"
	"context"
	"strconv"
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
// step 2 replaces, and the other nodes vote although they still know a leader. A node of an older release does not
// count in step 2, but it votes. If any step fails, the election timeout applies as usual.
//
// Safety does not depend on these observations. The new leader still waits for the previous leader's lease to
// expire (see Node.prepare).

// These constants are the limits of the exponential backoff between attempts of steps 1 and 2.
const (
	exitRetryMin = time.Millisecond
	exitRetryMax = 32 * time.Millisecond
)

// leaderContact identifies the latest message that a follower has received from a leader.
type leaderContact struct {
	term  uint64
	id    raft.ServerID
	addr  raft.ServerAddress
	heard time.Time
}

func (n *Node) leaderContact() leaderContact {
	c := leaderContact{term: n.raft.CurrentTerm(), heard: n.raft.LastContact()}
	c.addr, c.id = n.raft.LeaderWithID()
	return c
}

// disconnectedSince reports whether this node still follows the leader of c, has received nothing since c, and has
// no Raft connection from that leader. It is false on a node that is shutting down. Such a node must not help to
// elect a leader, which would lose its quorum and skip the values that it has reserved.
func (n *Node) disconnectedSince(c leaderContact) bool {
	if c.id == "" || n.raft.State() != raft.Follower || n.life.reached(stageClosing) {
		return false
	}
	connected, _ := n.config.Peer.RaftConnected(string(c.id))
	return !connected && n.leaderContact() == c
}

// watchLeader attempts an early election whenever the last Raft connection from the leader closes. It runs until
// Raft shuts down.
func (n *Node) watchLeader() {
	for {
		_, closed := n.config.Peer.RaftConnected("")
		if c := n.leaderContact(); n.disconnectedSince(c) && n.isVoter() {
			n.electEarly(c)
		}
		select {
		case <-closed:
		case <-n.life.down():
			return
		}
	}
}

// electEarly performs the steps of an early election. It returns when the election has started on any node, when
// the leader has reconnected, or when the election timeout has expired.
func (n *Node) electEarly(c leaderContact) {
	// The kernel may close the listener slightly after the connections, so one attempt is not enough.
	refuses := func() bool { return n.config.Peer.Refuses(string(c.addr), n.timing.Election) }
	if !n.retryWhileDisconnected(c, refuses) {
		return
	}
	n.exited.Store(&c)
	if !n.retryWhileDisconnected(c, func() bool { return n.isChosen(c) }) {
		return
	}
	n.config.Logger.Warn("leader refuses connections: starting an election", "previous_leader", c.id, "address", c.addr)
	n.trans.ElectAtOnce(raft.ServerID(n.identity.Node), n.trans.LocalAddr())
}

// retryWhileDisconnected calls try until it succeeds. It returns false as soon as disconnectedSince does.
func (n *Node) retryWhileDisconnected(c leaderContact, try func() bool) bool {
	for pause := exitRetryMin; n.disconnectedSince(c); pause = min(2*pause, exitRetryMax) {
		if try() {
			return n.disconnectedSince(c)
		}
		select {
		case <-time.After(pause):
		case <-n.life.down():
			return false
		}
	}
	return false
}

// isChosen asks the other voters whether the leader of c has exited, and reports whether this node is to start the
// election.
func (n *Node) isChosen(c leaderContact) bool {
	ctx, cancel := context.WithTimeout(context.Background(), n.timing.Election)
	defer cancel()
	servers, began, own := n.servers(), time.Now(), n.leaderExit()
	replies := make(chan *peer.LeaderExit, len(servers)) // Receives nil for a voter that does not respond.
	voters, pending := 0, 0
	for _, x := range servers {
		if x.Suffrage != raft.Voter {
			continue
		}
		voters++
		if x.ID != c.id && string(x.ID) != n.identity.Node {
			pending++
			go func() { replies <- n.askLeaderExit(ctx, x) }()
		}
	}
	agreed, quorum := 1, voters/2+1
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
			time.AfterFunc(max(time.Since(began), n.timing.Election/4), cancel)
		}
	}
	return agreed >= quorum
}

// askLeaderExit returns the reply of the voter x, or nil if x does not respond or runs an older release.
func (n *Node) askLeaderExit(ctx context.Context, x raft.Server) *peer.LeaderExit {
	reply, err := n.config.Peer.Admin(string(x.Address)).LeaderExit(ctx)
	if err != nil || reply.Node != string(x.ID) {
		return nil
	}
	return &reply
}

// outranks reports whether a is a better candidate than b.
func outranks(a, b peer.LeaderExit) bool {
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.LastIndex, b.LastIndex), cmp.Compare(b.Node, a.Node)) > 0
}

// LeaderExit tells another voter whether this node has observed the exit of its leader.
func (a admin) LeaderExit(context.Context) (peer.LeaderExit, error) { return a.n.leaderExit(), nil }

func (n *Node) leaderExit() peer.LeaderExit {
	reply := peer.LeaderExit{Node: n.identity.Node}
	if c := n.exited.Load(); c != nil && n.disconnectedSince(*c) {
		reply.Term = c.term
		if !n.guard.Differs(n.identity.Node) { // Otherwise the node cannot campaign, so it must outrank no other.
			reply.LastTerm, reply.LastIndex = lastEntry(n.raft)
		}
	}
	return reply
}

// lastEntry returns the term and the index that the raft library compares when it votes. Only its statistics
// expose the term.
func lastEntry(r *raft.Raft) (term, index uint64) {
	number := raftStats(r.Stats()).number
	if number("last_snapshot_index") > number("last_log_index") {
		return number("last_snapshot_term"), number("last_snapshot_index")
	}
	return number("last_log_term"), number("last_log_index")
}

// raftStats is the result of raft.Raft.Stats.
type raftStats map[string]string

func (s raftStats) number(key string) uint64 {
	x, _ := strconv.ParseUint(s[key], 10, 64)
	return x
}
