package node

import (
	"context"
	"slices"
	"time"

	"seqd/engine"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/offline"
)

// This file connects the leader's side of offline leases (offline.Leader) to Raft. See lease.OfflineLeases for the
// protocol.

// Offline returns the unconfirmed changes to offline sequences. The caller must not modify the result.
func (n *Node) Offline() codec.OfflineState { return n.fsm.Offline() }

// OfflineSequences returns the sequences that have the label option "offline". The caller must not modify the result.
func (n *Node) OfflineSequences() []engine.SequenceID { return n.fsm.OfflineSequences() }

// Membership returns this node's ID and the number of members of its cluster.
func (n *Node) Membership() (id string, members int) { return n.identity.Node, len(n.fsm.Members()) }

// IssueOfflineLease handles a request for an offline lease, from this node or another one.
func (n *Node) IssueOfflineLease(ctx context.Context, q offline.Request) (offline.Reply, error) {
	term := n.gate.current()
	if term == 0 {
		return offline.Reply{}, allocator.ErrNotServing
	}

	r := n.offline.Request(q)
	r.Index, _ = n.caches.invalidations.last()
	r.Index = max(r.Index, n.fsm.Offline().Latest)
	if r.Index > q.Applied && q.Node != n.identity.Node {
		n.Announce(r.Index)
	}
	if err := n.confirmTerm(ctx, term); err != nil {
		return offline.Reply{}, err
	}

	return r, nil
}

// OfflineLag waits until no node can return values that a committed change has invalidated, but for at most limit. It
// returns the nodes that still can.
func (n *Node) OfflineLag(ctx context.Context, w codec.OfflineWait, limit time.Duration) (offline.Lag, error) {
	term := n.gate.current()
	if term == 0 {
		return offline.Lag{}, allocator.ErrNotServing
	}

	if n.fsm.Applied() < w.Index {
		wait, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		if n.fsm.WaitApplied(wait, w.Index) != nil {
			return offline.Lag{}, allocator.ErrNotServing
		}
	}

	for end := time.Now().Add(limit); ; {
		lag, changed := n.offline.Lag(w)
		if len(lag.Nodes) == 0 {
			// A deposed leader does not know the leases that its successor has issued.
			return lag, n.confirmTerm(ctx, term)
		}
		if !time.Now().Before(end) {
			return lag, nil
		}

		n.Announce(w.Index)
		select {
		case <-changed:
		case <-time.After(min(lag.Left, time.Until(end))):
		case <-n.life.down():
			return lag, allocator.ErrNotServing
		case <-ctx.Done():
			return lag, allocator.Canceled(ctx)
		}
	}
}

// retireRecords is called before the node with the given ID joins, and deletes two kinds of member records:
//   - The record of a node that Raft does not list, which an interrupted join or removal has left behind. No later node
//     has that ID, so every new leader would wait for its offline lease.
//   - The record with the joining node's own ID. An earlier process with that ID may still hold an offline lease, and
//     the new node's reports must not count for it.
func (n *Node) retireRecords(term uint64, id string) error {
	leases := len(n.fsm.OfflineSequences()) > 0 || len(n.fsm.Offline().Unconfirmed) > 0
	for _, m := range n.fsm.Members() {
		if (m.ID == id && leases) || (m.ID != id && n.addressOf(m.ID) == "") {
			if err := n.logRemoval(term, m.ID); err != nil {
				return err
			}
		}
	}

	return nil
}

func (n *Node) hasMemberRecord(id string) bool {
	return slices.ContainsFunc(n.fsm.Members(), func(m codec.Member) bool { return m.ID == id })
}

// logRemoval deletes a member's record. Changes of offline sequences wait for that node until its lease has expired.
func (n *Node) logRemoval(term uint64, id string) error {
	_, err := n.log(codec.Entry{Term: term, Member: &codec.PutMember{ID: id, Gone: true}},
		n.life.leaving())
	return err
}

// confirmOfflineEvery is the interval at which the leader deletes the records of changes that have taken effect on all
// nodes. One log entry covers all of them.
const confirmOfflineEvery = 250 * time.Millisecond

// confirmOfflineChanges runs until this node stops serving as leader.
func (n *Node) confirmOfflineChanges(l *leadership) {
	tick := time.NewTicker(confirmOfflineEvery)
	defer tick.Stop()

	for {
		select {
		case <-tick.C:
		case <-l.stop:
			return
		}

		if len(n.fsm.Offline().Unconfirmed) == 0 {
			continue
		}
		if indexes := n.offline.Confirmable(); len(indexes) > 0 {
			// The entry has no effect unless it is logged in this term. After a failure, the next tick retries.
			_, _ = n.log(codec.Entry{Term: l.term, OfflineConfirmed: indexes}, l.stop)
		}
	}
}
