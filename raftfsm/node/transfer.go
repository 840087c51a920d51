package node

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/node/transfer"
	"seqd/raftfsm/node/transport"
)

// This file connects a node to package transfer. For the transfers that a leader starts by itself, see
// transfer_unfit.go.

func (n *Node) newTransfers() *transfer.Manager {
	return transfer.New(transfer.Config{
		Node:      n.identity.Node,
		Election:  n.timing.Election,
		Down:      n.life.down(),
		Servers:   n.servers,
		Leads:     n.leads,
		Differs:   n.guard.Differs,
		IsSlow:    n.disks.IsSlow,
		LastIndex: func() uint64 { return n.raft.LastIndex() },
		Progress:  func(term uint64, id raft.ServerID) transport.Progress { return n.trans.Progress(term, id) },
		TimeoutNow: func(to raft.Server) error {
			request := &raft.TimeoutNowRequest{
				RPCHeader: n.trans.Header(raft.ServerID(n.identity.Node), n.trans.LocalAddr()),
			}
			return n.trans.TimeoutNow(to.ID, to.Address, request, &raft.TimeoutNowResponse{})
		},
	})
}

// handOver performs a complete leadership transfer. It stops serving, commits the exact position of every sequence,
// releases the leader lease, and makes the voter with the given ID the leader. If the ID is empty, package
// transfer picks one. If the transfer fails, this node resumes serving.
func (n *Node) handOver(ctx context.Context, to string) error {
	if to == "" {
		n.findCutOffVoters()
	}
	if term := n.leadsBut(forArchive); term != 0 {
		return n.transfer(term, to)
	}
	if !n.Serving() {
		return n.notLeader()
	}
	if _, err := n.transfers.Target(n.gate.role.Load().term, to); err != nil {
		return err // Fail early, before clients are interrupted.
	}

	term := n.becomePaused(forTransfer)
	n.awaitProposals(ctx)
	over := n.release(term)

	err := n.transfer(term, to)
	if err != nil && n.leads(term) {
		select {
		case <-over:
			n.prepare(term)
		case <-n.life.leaving():
		}
	}

	return err
}

// transfer makes another voter the leader. The node must not be serving.
func (n *Node) transfer(term uint64, to string) error {
	if err := n.transfers.Transfer(term, to); err != nil {
		return err
	}

	n.awaitSuccessor()
	return nil
}

// awaitSuccessor waits up to one election timeout for this node to learn who the new leader is. The wait is needed
// because the old leader steps down before the election has finished.
func (n *Node) awaitSuccessor() {
	end := time.After(n.timing.Election)
	for {
		changed := n.LeaderChanged()
		if id, _, _ := n.Leader(); id != "" { // It is this node again if the successor was outvoted.
			return
		}

		select {
		case <-changed:
		case <-end:
			return
		case <-n.life.down():
			return
		}
	}
}

// Successor returns the cluster address of the node that took over as leader when this node was closed. It returns
// "" if Close did not transfer leadership.
func (n *Node) Successor() string { return n.transfers.Successor() }
