package node

import (
	"errors"
	"slices"
	"time"
)

// A leader that cannot commit steps down, because its heartbeats would prevent the followers from electing a
// working leader. The cluster can then recover even if the cause is unknown. Known causes are a network that drops
// large messages, and a stuck Raft state.

// These durations are multiples of the election timeout.
const (
	// resignAfter is how long a leader may commit nothing before it steps down.
	resignAfter = 8
	// lapsedAfter is how long the leader of an attached cluster may go without a quorum before it steps down.
	lapsedAfter = 2
)

// resign makes this node step down as the leader of the given term. From then on, the transport sends no
// AppendEntries requests of that term, not even heartbeats. Raft therefore steps down, and the other nodes elect a
// new leader.
func (n *Node) resign(term uint64, why string) {
	if n.leader.resigned.Swap(term) != term {
		n.config.Logger.Warn("stepping down as leader", "term", term, "reason", why)
	}
}

// errStuck is returned instead of sending AppendEntries while the leader's log store hangs. Otherwise raft would
// keep sending heartbeats, which would prevent the other nodes from electing a leader that can write.
var errStuck = errors.New("a write to this node's Raft log is blocked")

// errResigned is returned instead of sending AppendEntries after the leader has resigned for lack of progress.
// Without heartbeats, the other nodes elect a new leader.
var errResigned = errors.New("this node has stepped down as leader")

// checkLeadOrResign returns an error if this node must not send AppendEntries requests in the given term. It is not
// only a check: if the leader has had no quorum for too long (see hasLapsed), the leader first resigns.
func (n *Node) checkLeadOrResign(term uint64) error {
	if n.hasLapsed(term) {
		n.resign(term, "another node may have been the leader in the meantime")
	}

	switch {
	case n.isStuck():
		return errStuck
	case term <= n.leader.resigned.Load():
		return errResigned
	}

	return nil
}

// isStuck reports whether a write to the Raft log of a cluster member is waiting for space, is hanging, or is taking
// much longer than it would under another leader.
func (n *Node) isStuck() bool {
	return n.config.Peer != nil && (n.stall.isFull() || n.disks.Stuck())
}

// quorumHeard returns the latest time at which a quorum is known to have followed this leader.
func (n *Node) quorumHeard(term uint64) time.Time {
	heard := []time.Time{time.Now()}
	for _, x := range n.otherVoters() {
		heard = append(heard, n.trans.Progress(term, x.ID).Asked)
	}

	// With the latest time first, the elements up to the middle one are a quorum.
	slices.SortFunc(heard, func(a, b time.Time) int { return b.Compare(a) })
	return heard[len(heard)/2]
}
