package node

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"seqd/protocol/sqlstate"
)

// seqd does not use the LeadershipTransfer method of hashicorp/raft, because that method may never return if the
// target node hangs. The process would then reject all proposals whenever it is the leader again (hashicorp/raft
// issue 696).
//
// This file implements the same three steps as that method. First, becomePaused blocks new proposals. Then awaitLog
// waits until the target has the entire log. Finally, electOther sends the TimeoutNow request, which makes the
// target start an election.

// transferLimit is the timeout for an automatic leadership transfer, which a leader starts when it is unfit
// for the role.
const transferLimit = 5 * time.Second

// handOver performs a complete leadership transfer. It stops serving, commits the exact position of every sequence,
// releases the leader lease, and makes the voter with the given ID the leader. If the ID is empty, the method
// successor picks one. If the transfer fails, this node resumes serving.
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
	if _, err := n.successor(n.gate.role.Load().term, to); err != nil {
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

// awaitTarget waits briefly for the target of a leadership transfer to respond. A recently elected leader may not
// have heard from all voters yet.
func (n *Node) awaitTarget(to string) {
	term := n.Term()
	for end := time.Now().Add(n.timing.Election / 2); n.leads(term) && time.Now().Before(end); time.Sleep(transferPoll) {
		if _, err := n.successor(term, to); err == nil {
			return
		}
	}
}

// successor returns the target of a leadership transfer, which is the voter with the given ID. If the ID is empty,
// the target is the reachable voter with the longest log, preferably one whose disk and archive work.
func (n *Node) successor(term uint64, to string) (s raft.Server, err error) {
	err = errors.New("no other voter is reachable")
	if to != "" {
		err = fmt.Errorf("node %s is unreachable", n.name(to))
	}
	farthest := uint64(0)
	for _, x := range n.servers() {
		if x.Suffrage != raft.Voter || string(x.ID) == n.identity.Node || (to != "" && string(x.ID) != to) {
			continue
		}
		if n.guard.Differs(string(x.ID)) {
			if err != nil {
				err = sqlstate.Errorf(sqlstate.ObjectNotInPrerequisiteState, "the data of node %s differs from the leader's", n.name(string(x.ID)))
			}
			continue
		}
		has := n.trans.Progress(term, x.ID).Index
		if disk, _ := n.diskOf(string(x.ID)); disk.Slow > 0 || n.succession.isCutOff(string(x.ID)) {
			has = 0 // Choose this node only if there is no other.
		}
		if n.stays(term, x.ID) && (err != nil || has > farthest) {
			s, farthest, err = x, has, nil
		}
	}
	return s, err
}

// seal keeps all entries out of the log during a transfer, including those that the leader appends without passing its
// gate. The successor would lose its election if another voter had a later entry.
type seal struct{ transfers, appends atomic.Int32 }

// unlessSet calls a function that appends an entry and waits for it, unless a transfer is in progress.
func (s *seal) unlessSet(appendEntry func() error) error {
	s.appends.Add(1)
	defer s.appends.Add(-1)
	if s.transfers.Load() > 0 {
		return raft.ErrLeadershipTransferInProgress
	}
	return appendEntry()
}

// set rejects appends until the result is called. It waits for earlier ones only briefly, because the disk may hang.
func (s *seal) set(wait time.Duration) (lift func()) {
	s.transfers.Add(1)
	for end := time.Now().Add(wait); s.appends.Load() > 0 && time.Now().Before(end); {
		time.Sleep(transferPoll)
	}
	return func() { s.transfers.Add(-1) }
}

// transfer makes another voter the leader. The node must not be serving.
func (n *Node) transfer(term uint64, to string) error {
	lift := n.seal.set(n.timing.Election / 10)
	s, err := n.successor(term, to)
	if err == nil {
		err = n.awaitLog(term, s.ID)
	}
	if err == nil {
		err = n.electOther(term, s)
	}
	lift()
	if err != nil {
		return fmt.Errorf("could not transfer leadership: %w", err)
	}
	n.succession.successor.Store(&s.Address)
	n.awaitSuccessor()
	return nil
}

// transferPoll is the interval at which the progress of a leadership transfer is polled.
const transferPoll = time.Millisecond

// awaitLog waits until the target of a leadership transfer has this node's entire log. Without the entire log, the
// target could not win the election.
func (n *Node) awaitLog(term uint64, id raft.ServerID) error {
	for end := time.Now().Add(2 * n.timing.Election); n.trans.Progress(term, id).Index < n.raft.LastIndex(); {
		if !n.leads(term) || time.Now().After(end) {
			return fmt.Errorf("node %s has not caught up with the leader's Raft log", n.name(string(id)))
		}
		time.Sleep(transferPoll)
	}
	return nil
}

// electOther makes node s start an election immediately, and waits until this node is no longer the leader.
func (n *Node) electOther(term uint64, s raft.Server) error {
	sent := make(chan error, 1)
	go func() {
		request := &raft.TimeoutNowRequest{RPCHeader: n.trans.Header(raft.ServerID(n.identity.Node), n.trans.LocalAddr())}
		sent <- n.trans.TimeoutNow(s.ID, s.Address, request, &raft.TimeoutNowResponse{})
	}()
	for end := time.Now().Add(2 * n.timing.Election); n.leads(term); {
		select {
		case err := <-sent:
			if err != nil {
				return err
			}
			sent = nil
		case <-time.After(transferPoll):
		case <-n.life.down():
			return raft.ErrRaftShutdown
		}
		if time.Now().After(end) {
			return fmt.Errorf("node %s was not elected leader in time", n.name(string(s.ID)))
		}
	}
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
