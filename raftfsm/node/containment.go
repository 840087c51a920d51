package node

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"seqd/raftfsm/allocator"
	"seqd/raftfsm/containment"
	"seqd/raftfsm/peer"
)

// This file connects a node to package containment.

func (n *Node) newGuard() *containment.Guard {
	return containment.New(containment.Config{
		Node:     n.identity.Node,
		Election: n.timing.Election,
		Replica:  replica{n},
		FSM:      n.fsm,
		Report:   n.checker.Report,
		Changed:  n.health.recheck,
		Record:   n.store.WriteVerdict,
		Recorded: n.store.ReadVerdict(),
		Ask: func(ctx context.Context, addr string, r peer.CompareRequest) (peer.CompareReply, error) {
			return n.config.Peer.Admin(addr).Compare(ctx, r)
		},
		Disconnect: func(addr string) { n.config.Peer.Client(addr, peer.StreamAdmin).Disconnect() },
	})
}

// replica implements containment.Replica.
type replica struct{ n *Node }

func (r replica) Term() uint64                          { return r.n.Term() }
func (r replica) Leads(term uint64) bool                { return r.n.leads(term) }
func (r replica) Servers() []raft.Server                { return r.n.servers() }
func (r replica) Entry(index uint64, l *raft.Log) error { return r.n.raftLog.Stored(index, l) }
func (r replica) LastIndex() (uint64, error)            { return r.n.raftLog.LastIndex() }

func (r replica) Handled() (last containment.EntryID, snapshot uint64) {
	number := raftStats(r.n.raft.Stats()).number
	return containment.EntryID{
		Index: number("last_log_index"),
		Term:  number("last_log_term"),
	}, number("last_snapshot_index")
}

func (r replica) CommitTerm() uint64 {
	_, term := r.n.raftLog.Committed()
	return term
}

func (r replica) Snapshot() (raft.SnapshotMeta, error) {
	list, err := r.n.store.Snapshots.List()
	if err != nil || len(list) == 0 {
		return raft.SnapshotMeta{}, err
	}
	return *list[0], nil
}

var errUnconfirmed = errors.New("no quorum has confirmed this node's data")

// confirmState waits until a quorum has confirmed this leader's state, and reports whether it has. If not, the node
// steps down, because another one may reach more voters or have the right state.
func (n *Node) confirmState(barrier containment.EntryID) bool {
	ctx, cancel := context.WithTimeoutCause(untilClosed(n.life.leaving()),
		resignAfter*n.timing.Election+n.DiskDelay(), errUnconfirmed)
	defer cancel()

	err := n.guard.Confirm(ctx, barrier)
	if outvoted, ok := errors.AsType[containment.Outvoted](err); ok {
		n.transfers.AwaitTarget(n.Term(), outvoted.By)
		_ = n.transfer(barrier.Term, outvoted.By) // If this fails, the others hold an election.
	}
	if err != nil && !errors.Is(err, context.Canceled) && n.leads(barrier.Term) {
		n.resign(barrier.Term, err.Error())
	}

	return err == nil
}

// mayCampaign returns an error if this node must not ask for votes.
func (n *Node) mayCampaign() error {
	if !n.life.reached(stageStarted) {
		return allocator.ErrNotServing
	}
	return n.guard.MayCampaign()
}

// Compare implements peer.Admin.
func (a admin) Compare(ctx context.Context, r peer.CompareRequest) (peer.CompareReply, error) {
	if !a.n.life.reached(stageStarted) {
		return peer.CompareReply{}, allocator.ErrNotServing
	}
	return a.n.guard.Answer(ctx, r), nil
}
