package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"seqd/protocol/sqlstate"
)

// A clean stop skips no value, even if all nodes of a cluster are stopped, one after the other or
// at the same moment. The leader can give back the values that it has reserved ahead only while a
// majority takes log entries. If a node stops and leaves no majority, these values are lost. So a
// node that is about to stop asks the leader. If the cluster can go on without the node, it may
// stop at once. If not, the leader stops serving, commits the exact positions with the node's
// help, and then lets it go.
//
// A leader that is stopped itself first serves on for a moment. Nodes that are stopped with it use
// that time to give back what they have in stock, and to say that they leave. Then the leader
// commits the exact positions. If enough nodes stay, it hands over to one of them. If not, it lets
// all others go.

// departures notes which nodes have told this one that they are about to stop, and when.
type departures struct {
	mu    sync.Mutex
	since map[raft.ServerID]time.Time
	over  chan struct{} // closed when this node has stopped leading and nothing is left to commit
	heir  bool          // set before over is closed: another node is to lead now
}

func (d *departures) add(id raft.ServerID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.since[id] = time.Now()
}

func (d *departures) of(id raft.ServerID) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.since[id]
}

// end answers the nodes that have asked this one for leave while it was being stopped itself.
func (d *departures) end(heir bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.heir = heir
	close(d.over)
}

// askToLeave asks the leader whether this node may stop, and returns when it may. It also returns
// when there is no leader that could lose values by that, or when ctx ends. If this node leads, it
// waits for a moment for others that are being stopped, too.
func (n *Node) askToLeave(ctx context.Context) {
	if n.config.Peer == nil || !n.isVoter() {
		return
	}
	nobody := time.Now() // since when there is nobody to be asked
	for ctx.Err() == nil {
		changed := n.LeaderChanged()
		id, addr, self := n.Leader()
		if self {
			n.hearOthers(ctx)
			return
		}
		if time.Since(nobody) > 2*n.timing.Election || (id == "" && n.Silence() > 3*n.timing.Election) {
			return
		}
		if id != "" {
			ask, cancel := context.WithTimeout(ctx, leaveTimeout)
			err := n.config.Peer.Admin(addr).Leave(ask, n.identity.Node)
			cancel()
			if err == nil || sqlstate.CodeOf(err) == sqlstate.FeatureNotSupported {
				return // the release before lets everybody go
			}
			if missing, voters := n.missing(); voters-len(missing) <= voters/2 {
				return // without a majority there is nothing to be lost any more
			}
			if errors.Is(ask.Err(), context.DeadlineExceeded) {
				nobody = time.Now() // it is there, and has much to do
			}
		}
		select {
		case <-changed:
		case <-time.After(leaveRetry):
		case <-ctx.Done():
			n.config.Logger.Warn("this node stops without the leave of the leader: values reserved ahead may be lost", "leader", id)
		}
	}
}

// hearOthers gives those who are stopped at the same moment the time to say so.
func (n *Node) hearOthers(ctx context.Context) {
	if n.onlyVoter() {
		return
	}
	select {
	case <-time.After(n.timing.Election / 2):
	case <-ctx.Done():
	}
}

const (
	leaveTimeout = 3 * time.Second
	leaveRetry   = 20 * time.Millisecond
)

func (n *Node) isVoter() bool {
	for _, x := range n.servers() {
		if string(x.ID) == n.identity.Node {
			return x.Suffrage == raft.Voter
		}
	}
	return false
}

// Leave implements peer.Admin.
func (a admin) Leave(ctx context.Context, id string) error {
	n := a.n
	if !n.started.Load() {
		return n.notLeader()
	}
	err := n.order(ctx, func() error { return n.letGo(ctx, raft.ServerID(id)) })
	if !errors.Is(err, raft.ErrRaftShutdown) {
		return err
	}
	// This node is stopped, too.
	n.departures.add(raft.ServerID(id))
	select {
	case <-n.departures.over:
		if !n.departures.heir {
			return nil
		}
	case <-ctx.Done():
	case <-n.down:
	}
	return n.notLeader()
}

// letGo decides, on the leader, whether a node may stop; nil means that it may. If the cluster has
// no majority without the node, this leader stops serving first. letGo runs on the leadership
// goroutine.
func (n *Node) letGo(ctx context.Context, id raft.ServerID) error {
	term := n.raft.CurrentTerm()
	switch {
	case n.leadership == nil && n.paused == term && n.leads(term):
		n.departures.add(id)
		return nil // this leader has stopped serving, and all is committed
	case n.leadership == nil:
		return n.notLeader()
	case n.quorumWithout(n.leadership.term, id, false):
		n.departures.add(id)
		return nil
	}
	n.config.Logger.Info("a node stops without which the cluster has no majority: exact positions are committed before", "node", id)
	term = n.stopServing()
	n.awaitProposals(ctx)
	over := n.release(term)
	n.paused = term
	n.departures.add(id)
	go n.resume(term, id, over)
	return nil
}

// quorumWithout tells whether the cluster keeps a majority of its voters without node id. Only
// voters that answer, and are not about to stop, count. self means that this node stops, too.
func (n *Node) quorumWithout(term uint64, id raft.ServerID, self bool) bool {
	voters, stay := 0, 0
	for _, x := range n.servers() {
		if x.Suffrage != raft.Voter {
			continue
		}
		voters++
		switch {
		case x.ID == id:
		case string(x.ID) == n.identity.Node:
			if !self {
				stay++
			}
		case n.stays(term, x.ID):
			stay++
		}
	}
	return stay > voters/2
}

// stays tells whether a node answers, and has not said that it is about to stop since it was
// started.
func (n *Node) stays(term uint64, id raft.ServerID) bool {
	r := n.trans.reach.of(term, id)
	return time.Since(r.heard) < n.timing.Election && r.since.After(n.departures.of(id))
}

// othersStay tells whether the others are a majority without this node. A node that has led for a
// short time only may not have heard all others yet, so it waits for them for a moment.
func (n *Node) othersStay(term uint64) bool {
	silent := func(x raft.Server) bool {
		return string(x.ID) != n.identity.Node && !n.stays(term, x.ID) && n.departures.of(x.ID).IsZero()
	}
	for end := time.Now().Add(n.timing.Election / 2); n.leads(term); time.Sleep(transferLook) {
		if n.quorumWithout(term, "", true) {
			return true
		}
		if time.Now().After(end) || !slices.ContainsFunc(n.servers(), silent) {
			break
		}
	}
	return false
}

// resume makes this node serve again after letGo has stopped it, if it still leads. It waits until
// node id has come back, or until it is likely that the node has not left at all. over is the
// result of release.
func (n *Node) resume(term uint64, id raft.ServerID, over <-chan struct{}) {
	<-over
	for end := time.Now().Add(3 * n.timing.Election); time.Now().Before(end) && n.leads(term) && !n.stays(term, id); {
		select {
		case <-time.After(n.timing.Election / 10):
		case <-n.left:
			return
		}
	}
	_ = n.order(context.Background(), func() error { // an error: this node stops
		if n.paused == term && n.leadership == nil && n.leads(term) {
			n.paused = 0
			n.serve()
		}
		return nil
	})
}

// stopLeading ends a leadership because this node stops. It commits the exact positions, and hands
// over to another node if enough of them stay.
func (n *Node) stopLeading(term uint64) {
	n.release(term)
	heir := !n.onlyVoter() && n.othersStay(term)
	if heir {
		if err := n.transfer(term, ""); err != nil {
			n.config.Logger.Warn("the others will elect a leader by themselves", "error", err)
		}
	}
	n.departures.end(heir)
}
