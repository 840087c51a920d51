// Package lease implements two kinds of lease:
//   - The leader lease lets the leader serve requests from memory (see Holder and Waiter).
//   - A cache lease lets any node use its catalog and cached values (see CacheLeases).
//
// The package starts no goroutines and does not depend on Raft. Callers supply the clock.
//
// To get the leader lease, a leader reads its clock (call that time T). It then proposes a Raft log entry that
// claims the lease for a duration D. Once the entry is applied, the leader serves from memory until T + 0.8 D. A
// new leader on another node waits until D has passed since it received the last lease entry. Until then it serves
// nothing and proposes no lease of its own.
//
// The leader chooses D for each entry (see Holder.NextDuration). A shorter lease does not end an earlier, longer
// one, so a new leader waits for the lease that expires last.
//
// Invariant: two leaders never serve at the same time, even if a paused or partitioned leader does not know that it
// has been deposed.
//
// The assumptions are as follows:
//   - Uniqueness and durability do not depend on clocks. Reservations and Raft terms guarantee them. The leader
//     lease only guarantees the order of values.
//   - Clocks drift by at most 10%. A holder with a slow clock serves for at most 0.8 D / 0.9. A new leader with a
//     fast clock waits at least D / 1.1, which is longer. Clock offsets and jumps of the wall clock do not matter,
//     because readings from different machines are never compared.
//   - The holder's clock must keep running while the machine is suspended (see BootClock).
//   - A hypervisor must not stop the guest's clocks.
//
// The protocols are model-checked in model_test.go and cache_lease_model_test.go.
package lease

import (
	"sync"
	"sync/atomic"
	"time"
)

// Timing of the leader lease.
const (
	// Duration is the longest duration of a leader lease. The shortest is half as long. Duration is also the
	// duration of every cache lease. A node assumes that no other node uses more, so it must never be changed.
	Duration = 1200 * time.Millisecond
	// RenewEvery is the interval at which a lease of the longest duration is renewed while it is in use.
	RenewEvery = 400 * time.Millisecond
	// WarmFor is how long a lease continues to be renewed after its last use.
	WarmFor = 10 * time.Second
)

const (
	// commitsPerLease is the duration of a leader lease as a multiple of the commit latency. About half of the
	// duration is left for the commit of a renewal, so that commit may take three times as long as the slowest
	// recent one.
	commitsPerLease = 6
	// latencyWindow is the minimum time for which a slow commit lengthens the leader lease.
	latencyWindow = 10 * time.Second
)

// UsableFor returns how long the holder may use a lease of duration d, which is 0.8 d. The remainder is a margin
// for clock drift.
func UsableFor(d time.Duration) time.Duration { return d * 8 / 10 }

// Record is a leader lease as stored in the Raft log.
type Record struct {
	Holder string // Node ID of the holder; "" if no lease was ever taken.
	Boot   string // Boot ID of the holder's machine, or an ID of the holder's process if there is no boot ID.
	Term   uint64 // Raft term in which the holder was the leader.
	// Millis is the duration in milliseconds. Zero means that the holder released the lease.
	Millis uint64
}

// Duration returns how long other nodes must wait before they serve.
func (r Record) Duration() time.Duration { return time.Duration(r.Millis) * time.Millisecond }

// Holder tracks the leader lease on the leader, and reports whether the node may serve from memory.
type Holder struct {
	now    func() time.Duration
	exempt atomic.Bool
	until  atomic.Int64 // Clock reading at which the lease expires; 0 if there is no lease.
	used   atomic.Bool  // The lease has been used since the InUse method was last called.

	mu       sync.Mutex
	term     uint64        // Current term as leader; 0 if not the leader.
	asked    time.Duration // Time at which the latest lease was requested.
	lastUsed time.Duration
	duration time.Duration // Duration of the last applied lease.

	// The highest commit latencies of lease entries in the current and the previous window. They are kept across
	// terms and idle periods.
	slowest     [2]time.Duration
	windowBegan time.Duration
}

// NewHolder returns a Holder without a lease. The clock function must keep advancing while the machine is
// suspended, as BootClock does.
func NewHolder(now func() time.Duration) *Holder { return &Holder{now: now} }

// Open is called when this node becomes the leader in a term. The "exempt" parameter is true if this node is the
// only voter. Such a leader needs no lease, because no other node can be elected without its vote.
func (h *Holder) Open(term uint64, exempt bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.term = term
	h.asked = 0
	h.lastUsed = h.now()
	h.until.Store(0)
	h.exempt.Store(exempt)
}

// Close is called when this node stops being the leader. Afterward the Holds method returns false, even if a lease
// entry that was already in flight is applied later. Call Close before proposing the log entry that releases the
// lease.
func (h *Holder) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.term = 0
	h.until.Store(0)
	h.exempt.Store(false)
}

// Exempt sets whether the leader may serve without a lease, which is safe only while it is the only voter. Before a
// second voter is added, the leader must give up the exemption and acquire a lease. Exempt has no effect on a node that
// is not the leader.
func (h *Holder) Exempt(exempt bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.exempt.Store(exempt && h.term != 0)
}

// Exempted reports whether the leader may serve without a lease.
func (h *Holder) Exempted() bool { return h.exempt.Load() }

// Applied extends the leader lease after the Raft log entry that renews it has been applied. The "asked" parameter
// is the clock reading from just before the entry was proposed. The method returns false and does nothing if the
// entry releases the lease or belongs to another term.
func (h *Holder) Applied(r Record, asked time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.term == 0 || r.Term != h.term || r.Millis == 0 {
		return false
	}

	h.asked = max(h.asked, asked)
	expiry := asked + UsableFor(r.Duration())
	h.until.Store(max(h.until.Load(), int64(expiry)))
	h.duration = r.Duration()

	// Record the commit latency for NextDuration.
	now := h.now()
	if now-h.windowBegan >= latencyWindow {
		h.slowest = [2]time.Duration{0, h.slowest[0]}
		h.windowBegan = now
	}
	h.slowest[0] = max(h.slowest[0], now-asked)

	return true
}

// NextDuration returns the duration for the next lease entry, between half of longest and longest.
//
// A short lease shortens a failover, because the next leader waits for it. However, requests must wait if a lease
// expires before its renewal is committed. The duration therefore follows the highest recent commit latency.
func (h *Holder) NextDuration(longest time.Duration) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()

	latency := max(h.slowest[0], h.slowest[1])
	shortest := longest / 2
	return min(max(commitsPerLease*latency, shortest), longest)
}

// LastDuration returns the duration of the last lease that this node obtained, or 0 if there was none.
func (h *Holder) LastDuration() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.duration
}

// Holds reports whether the node may serve from memory at this moment. The check must come after the client's
// request has arrived and before a value is returned to the client. Unless the leader is exempt, each call counts as a
// use of the lease, which keeps it being renewed (see InUse).
func (h *Holder) Holds() bool {
	if h.exempt.Load() {
		return true
	}
	if !h.used.Load() {
		h.used.Store(true)
	}

	until := h.until.Load()
	return until != 0 && int64(h.now()) < until
}

// Due reports whether the lease should be renewed now. Its argument is the minimum interval between renewals. A
// lease that is not in use is not renewed. The caller polls Due regularly.
func (h *Holder) Due(every time.Duration) bool {
	inUse := h.InUse()
	h.mu.Lock()
	defer h.mu.Unlock()
	return inUse && h.now()-h.asked >= every
}

// InUse reports whether the leader needs a lease, and has used it within WarmFor.
func (h *Holder) InUse() bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	now := h.now()
	if h.used.Swap(false) {
		h.lastUsed = now
	}

	needsLease := h.term != 0 && !h.exempt.Load()
	return needsLease && now-h.lastUsed < WarmFor
}
