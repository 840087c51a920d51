// Package offline contains the rules for sequences with the label option "offline", which nodes keep serving from their
// node caches while the cluster has no leader:
//   - Leader decides which nodes receive an offline lease, and which nodes a change must wait for.
//   - Demand sizes a node cache for the allocation rate of the whole cluster.
//   - Lag describes a wait to the client.
//
// See lease.OfflineLeases for the protocol. The package starts no goroutines and does no I/O. Package node connects it
// to Raft, and package forward sends the requests and fills the caches.
package offline

import (
	"math"
	"slices"
	"time"

	"seqd/raftfsm/codec"
	"seqd/raftfsm/lease"
)

// State provides read access to the replicated state; see raftfsm.FSM.
type State interface {
	Members() []codec.Member
	Offline() codec.OfflineState
}

// Request is a node's request for an offline lease.
type Request struct {
	Node    string // Node ID of the sender.
	Ticket  uint64 // Ticket from the leader's previous reply.
	Applied uint64 // Log index that the sender has applied.
	Release bool   // The sender is shutting down, and gives up its lease instead of requesting one.
	// Uses counts the values that the sender has returned during the last Window. Window is 0 if the request carries
	// no measurement.
	Uses   []Use
	Window time.Duration
}

// Reply is the leader's reply to a Request.
type Reply struct {
	Ticket  uint64
	Granted bool
	Index   uint64 // Log index that the node must apply before it uses the lease or asks again.
	Rates   []Rate // Allocation rates of the whole cluster; set only if the request carried a measurement.
}

// Leader is the leader's side of offline leases. It does not check that this node is the leader. The caller must
// confirm that after each call, before it acts on the result.
type Leader struct {
	self   string
	state  State
	now    func() time.Duration
	leases *lease.OfflineLeases
	rates  rates
}

// NewLeader returns the Leader of the node with the given ID.
func NewLeader(self string, state State, now func() time.Duration) *Leader {
	return &Leader{self: self, state: state, now: now, leases: lease.NewOfflineLeases(now)}
}

// Open must be called before this node starts to serve in a term, and after the previous leader's lease has expired.
// From then on, the leader assumes that every member has just received a lease from an earlier leader.
func (l *Leader) Open(term uint64) { l.leases.Open(term, l.now()) }

// Request grants, denies or releases a lease, and records the sender's measurement of its allocation rates. It grants a
// lease only to a member that sends its last ticket and has applied codec.OfflineState.Latest. The Reply is empty after
// a release, and if the sender is not a member or its ID has an unconfirmed removal. Request never sets Reply.Index.
func (l *Leader) Request(q Request) (r Reply) {
	// A new node can join with the ID of a removed member that is still running. The new node's reports must not count
	// for the removed member.
	if l.hasUnconfirmedRemoval(q.Node) {
		return r
	}
	if q.Release {
		l.leases.Release(q.Node, q.Ticket)
		return r
	}
	if !l.isMember(q.Node) {
		return r
	}

	// The table calls admit under its lock. The node may have been removed by then, so admit checks the members again.
	admit := func() bool { return l.isMember(q.Node) && q.Applied >= l.state.Offline().Latest }
	r.Ticket, r.Granted = l.leases.Request(q.Node, q.Ticket, q.Applied, admit)

	if q.Window > 0 {
		r.Rates = l.rates.report(q, l.now())
	}

	return r
}

// hasUnconfirmedRemoval reports whether a member with the given ID was removed, and may still hold a lease.
func (l *Leader) hasUnconfirmedRemoval(node string) bool {
	changes := l.state.Offline().Unconfirmed
	return slices.ContainsFunc(changes, func(c codec.OfflineChange) bool { return c.Node == node })
}

func (l *Leader) isMember(node string) bool {
	return slices.ContainsFunc(l.state.Members(), func(m codec.Member) bool { return m.ID == node })
}

// holders returns the nodes that can hold an offline lease, and the unconfirmed changes. Those nodes are the other
// members, and the removed members whose removal is not yet confirmed.
func (l *Leader) holders() (nodes []string, changes []codec.OfflineChange) {
	// Read the members first. A member that is removed in between is then found in both lists instead of in neither.
	for _, m := range l.state.Members() {
		if m.ID != l.self {
			nodes = append(nodes, m.ID)
		}
	}

	changes = l.state.Offline().Unconfirmed
	for _, c := range changes {
		if c.IsRemoval() && !slices.Contains(nodes, c.Node) {
			nodes = append(nodes, c.Node)
		}
	}

	return nodes, changes
}

// Lag returns the nodes that may still return values that a change has invalidated. This node must have applied the
// change. The channel is closed when the result may have changed, other than by the expiry of a lease. It is nil if no
// change of a sequence is unconfirmed.
func (l *Leader) Lag(w codec.OfflineWait) (lag Lag, changed <-chan struct{}) {
	nodes, changes := l.holders()
	if Settled(changes) {
		return lag, nil
	}
	lag.Nodes, lag.Left, changed = l.leases.Lagging(nodes, w.Index, Period(w.Seconds))
	return lag, changed
}

// Confirmable returns the log indexes of the changes that no longer have to wait for any node. The leader deletes
// their records with codec.Entry.OfflineConfirmed.
func (l *Leader) Confirmable() (indexes []uint64) {
	nodes, changes := l.holders()
	for len(changes) > 0 {
		// The records of one log entry are adjacent, and are deleted together.
		c := changes[0]
		for len(changes) > 0 && changes[0].Index == c.Index {
			c.Seconds = max(c.Seconds, changes[0].Seconds)
			changes = changes[1:]
		}

		holders := nodes
		index := c.Index
		if c.IsRemoval() {
			// A removal waits only for the removed member, until it can no longer hold a lease.
			holders = []string{c.Node}
			index = math.MaxUint64
		}

		lagging, _, _ := l.leases.Lagging(holders, index, Period(c.Seconds))
		if len(lagging) == 0 {
			indexes = append(indexes, c.Index)
		}
	}

	return indexes
}

// Settled reports whether the unconfirmed changes include no change of a sequence. Every command that had been applied
// when the list was read has then taken effect on all nodes.
func Settled(changes []codec.OfflineChange) bool {
	return !slices.ContainsFunc(changes, func(c codec.OfflineChange) bool { return !c.IsRemoval() })
}

// Period converts the value of the option "offline" to a duration.
func Period(seconds uint32) time.Duration { return time.Duration(seconds) * time.Second }
