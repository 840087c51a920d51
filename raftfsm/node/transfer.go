package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// Leadership is handed over without raft's own LeadershipTransfer. If the node that is to lead
// hangs, LeadershipTransfer may never end, and then every later leadership of this process refuses
// whatever is proposed (hashicorp/raft issue 696).
//
// LeadershipTransfer keeps proposals out, waits for the other node's log, and sends it one
// message. Here the gate keeps proposals out, awaitLog looks at the other node's log from outside
// (reach), and electOther sends the message.

// transferLimit bounds a hand-over that nobody else bounds.
const transferLimit = 5 * time.Second

// handOver stops serving, commits the exact positions, gives the lease back, and makes another
// voter lead. If to is "" that is the voter with the longest log. If the transfer fails this node
// serves again.
func (n *Node) handOver(ctx context.Context, to string) error {
	if n.leadership == nil {
		return n.notLeader()
	}
	if _, err := n.successor(n.leadership.term, to); err != nil {
		return err // before anybody has to wait for it
	}
	term := n.stopServing()
	n.awaitProposals(ctx)
	over := n.release(term)
	err := n.transfer(term, to)
	if err != nil && n.leads(term) {
		select {
		case <-over:
			n.serve()
		case <-n.leave:
		}
	}
	return err
}

// successor returns the voter that is to lead: the one named to, or the one with the longest log
// among those that answer.
func (n *Node) successor(term uint64, to string) (s raft.Server, err error) {
	err = errors.New("no other node that may lead answers")
	if to != "" {
		err = fmt.Errorf("node %q does not answer", to)
	}
	farthest := uint64(0)
	for _, x := range n.servers() {
		if x.Suffrage != raft.Voter || string(x.ID) == n.identity.Node || (to != "" && string(x.ID) != to) {
			continue
		}
		if has := n.trans.reach.of(term, x.ID).index; n.stays(term, x.ID) && (err != nil || has > farthest) {
			s, farthest, err = x, has, nil
		}
	}
	return s, err
}

// transfer makes another voter lead. Nothing may be proposed meanwhile.
func (n *Node) transfer(term uint64, to string) error {
	s, err := n.successor(term, to)
	if err == nil {
		err = n.awaitLog(term, s.ID)
	}
	if err == nil {
		err = n.electOther(term, s)
	}
	if err != nil {
		return fmt.Errorf("leadership could not be transferred: %w", err)
	}
	n.succession.successor.Store(&s.Address)
	n.awaitSuccessor()
	return nil
}

// transferLook is the time between two looks at how far a transfer is.
const transferLook = time.Millisecond

// awaitLog waits until a node has all of this one's log. Before that nobody would vote for it.
func (n *Node) awaitLog(term uint64, id raft.ServerID) error {
	for end := time.Now().Add(2 * n.timing.Election); n.trans.reach.of(term, id).index < n.raft.LastIndex(); {
		if !n.leads(term) || time.Now().After(end) {
			return fmt.Errorf("node %q has not caught up", id)
		}
		time.Sleep(transferLook)
	}
	return nil
}

// electOther makes a node stand for election now, and waits until this one leads no more.
func (n *Node) electOther(term uint64, s raft.Server) error {
	sent := make(chan error, 1)
	go func() {
		request := &raft.TimeoutNowRequest{RPCHeader: n.trans.header(raft.ServerID(n.identity.Node), n.trans.LocalAddr())}
		sent <- n.trans.TimeoutNow(s.ID, s.Address, request, &raft.TimeoutNowResponse{})
	}()
	for end := time.Now().Add(2 * n.timing.Election); n.leads(term); {
		select {
		case err := <-sent:
			if err != nil {
				return err
			}
			sent = nil
		case <-time.After(transferLook):
		case <-n.down:
			return raft.ErrRaftShutdown
		}
		if time.Now().After(end) {
			return fmt.Errorf("node %q was not elected", s.ID)
		}
	}
	return nil
}

// awaitSuccessor waits for a moment until this node has heard of its successor. raft regards a
// transfer as over when the old leader has stepped down, which is earlier.
func (n *Node) awaitSuccessor() {
	end := time.After(n.timing.Election)
	for {
		changed := n.LeaderChanged()
		if id, _, self := n.Leader(); id != "" && !self {
			return
		}
		select {
		case <-changed:
		case <-end:
			return
		case <-n.down:
			return
		}
	}
}
