package lease

import (
	"math"
	"sync"
	"time"
)

// OfflineLeases is the leader's table of offline leases.
//
// A sequence with the label option "offline" lets a node return cached values while the node has no contact with a
// leader. The cache lease (see CacheLeases) is too short for that, so each member also holds one offline lease,
// which covers all such sequences. The lease has a start but no duration of its own. A node that requested it at
// time T may return cached values of a sequence until T + P, where P is the sequence's period in the node's own
// catalog. The leader assumes that the lease lasts for 1.25 P from the time at which it registered the request. The
// difference is the margin for clock drift.
//
// Invariant: after the leader has acknowledged a change that invalidates a sequence's cached values, no call that
// begins later returns one of those values.
//
// The replicated state supports the protocol with two items (see codec.OfflineState):
//
//   - Latest is the log index of the last entry that invalidated an offline sequence or removed a member.
//   - Each such entry leaves a record until the leader confirms it. A sequence's record holds the longest period
//     that a node may still be using. Later changes of the sequence inherit that period, even if the option has been
//     reduced or removed. A removed member's record keeps that node among the possible holders of a lease.
//
// A node obtains its lease as follows:
//
//   - The node reads its clock (T). It sends its applied log index and the ticket from the leader's previous reply.
//   - The leader calls Request. It admits only a member that has applied Latest. A lagging node therefore can
//     neither use old values under a new lease nor prolong a wait.
//   - The leader confirms that it is still the leader, in the same term as before Request. Only then does it reply.
//     Every lease therefore starts before the leader lease ends, and thus before the next leader calls Open.
//   - For each call, a session checks the lease first and reads the sequence's epoch afterward. The node publishes
//     a new epoch before a new period, because a longer period can make an expired lease valid again.
//
// The leader acknowledges a change as follows:
//
//   - It applies the change, and then calls Lagging until no possible holder is left. Each holder has then either
//     reported the change or reached the end of its lease. The wait lasts at most 1.25 P from the time at which the
//     leader applied the change or began to serve.
//   - It confirms that it is still the leader, in the same term. The table of a deposed leader lacks the leases that
//     its successor has issued.
//
// Tickets make reports trustworthy. A process that restarts may have applied less of the Raft log than its
// predecessor, so a delayed report from the predecessor must not count. Every request receives a new ticket, and only
// a request with the node's last ticket has any other effect. No later process of the node can have reached this
// leader before such a request.
//
// A node can join with the ID of a removed member that is still running. The caller must not pass requests or
// releases with that ID to the table while the removed member's record exists. After that, the removed member is
// harmless, because it never applies its own removal and so is never admitted.
//
// The protocol is model-checked in offline_model_test.go.
type OfflineLeases struct {
	now func() time.Duration

	mu      sync.Mutex
	ticket  uint64                   // Last ticket issued to any node.
	ended   time.Duration            // Latest possible start of a lease from an earlier term.
	nodes   map[string]offlineHolder // Keyed by node ID. Entries never expire, because a period can be raised.
	changed chan struct{}            // Closed when a report changes; nil if Lagging has not returned it.
}

// offlineHolder is the leader's knowledge of one node in the current term.
type offlineHolder struct {
	ticket  uint64        // Last ticket issued to the node; 0 if there is none.
	granted bool          // The last ticket was issued together with a lease.
	start   time.Duration // Time at which the node's latest lease was registered.
	applied uint64        // Log index that every process with a lease of this node has applied.
}

// ticketBits is the number of low bits of a ticket that count the requests of one term. The other bits hold the
// term, so a ticket from another leader never matches.
const ticketBits = 40

// NewOfflineLeases returns an empty table.
func NewOfflineLeases(now func() time.Duration) *OfflineLeases {
	return &OfflineLeases{now: now, nodes: map[string]offlineHolder{}}
}

// Open starts a term in which this node is the leader. Any member may hold a lease that an earlier leader issued up
// to the time "ended". Open forgets all tickets and reports.
func (t *OfflineLeases) Open(term uint64, ended time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.ticket = term << ticketBits
	t.ended = max(t.ended, ended)
	for _, h := range t.nodes {
		t.ended = max(t.ended, h.start) // A cluster's only voter issues leases without holding a leader lease.
	}

	clear(t.nodes)
	t.notify()
}

// Request handles a node's request for a lease, and returns the ticket for the node's next request. If the given
// ticket is not the node's last one, Request does nothing else, and the node should repeat the request at once.
//
// Otherwise Request records that the node has applied the given log index, and calls admit. It registers a lease if
// admit returns true. The function admit runs under the table's lock, so a change either is visible to admit or
// finds the lease in the table.
func (t *OfflineLeases) Request(node string, ticket, applied uint64, admit func() bool) (next uint64, granted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	h := t.nodes[node]
	switch {
	case ticket == 0 || ticket != h.ticket:
		// The request may come from an earlier process, so it only receives a new ticket.
	case admit():
		granted = true
		h.start = t.now()
		h.applied = applied // The report can decrease here, because the lease may go to a restarted process.
	default:
		h.applied = max(h.applied, applied)
	}

	t.ticket++
	h.ticket = t.ticket
	h.granted = granted
	t.put(node, h)

	return h.ticket, granted
}

// Release records that the node holds no lease, until a later request is granted. The node must already have
// stopped using its lease. Release is ignored unless the ticket is the node's last one and came with a lease.
func (t *OfflineLeases) Release(node string, ticket uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.nodes[node]; h.granted && ticket == h.ticket {
		t.put(node, offlineHolder{start: h.start, applied: math.MaxUint64})
	}
}

// put stores a node's entry, and wakes the waiters if its report has changed. t.mu must be held.
func (t *OfflineLeases) put(node string, h offlineHolder) {
	if h.applied != t.nodes[node].applied {
		t.notify()
	}
	t.nodes[node] = h
}

// notify closes the channel that Lagging has returned. t.mu must be held.
func (t *OfflineLeases) notify() {
	if t.changed != nil {
		close(t.changed)
		t.changed = nil
	}
}

// Lagging returns the nodes in the list that have not reported the given log index, and whose lease may still be
// valid for a sequence with the given period. It also returns the time until the last of these leases expires, and a
// channel that is closed when a report changes, a lease is released or a term starts.
//
// This node must already have applied the index. The index math.MaxUint64 selects every node that may hold a lease.
func (t *OfflineLeases) Lagging(nodes []string, index uint64,
	period time.Duration) (lagging []string, left time.Duration, changed <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()

	now := t.now()
	for _, node := range nodes {
		h := t.nodes[node]
		expiry := max(h.start, t.ended) + WithMargin(period)
		rest := expiry - now
		if h.applied < index && rest > 0 {
			lagging = append(lagging, node)
			left = max(left, rest)
		}
	}

	if t.changed == nil {
		t.changed = make(chan struct{})
	}

	return lagging, left, t.changed
}

// WithMargin returns 1.25 times an offline period. A change waits for an unreachable node for at most that long, and a
// node cache is sized to last that long.
func WithMargin(period time.Duration) time.Duration { return period + period/4 }
