package lease

import (
	"sync"
	"time"
)

// Waiter computes how long a new leader must wait for the previous leader's lease to expire. Every node has a
// Waiter and notifies it of every applied lease entry, including during replay of the Raft log.
type Waiter struct {
	now  func() time.Duration
	node string
	boot string

	mu     sync.Mutex
	record Record
	until  time.Duration // Local time by which the last applied lease has certainly expired.
}

// NewWaiter returns the Waiter for a node. The "boot" parameter identifies the current boot of the machine. The
// clock function may be any monotonic clock. A clock that stops while the machine is suspended is safe here,
// because it only makes a new leader wait longer.
func NewWaiter(node, boot string, now func() time.Duration) *Waiter {
	return &Waiter{now: now, node: node, boot: boot}
}

// Applied records a lease entry and the time at which this node received it. Entries must be passed in log order.
// An entry that releases the lease cancels only earlier entries, not later ones.
func (w *Waiter) Applied(r Record, received time.Duration) { w.add(r, received+r.Duration()) }

// Restored records the lease of a restored snapshot, as if the lease had just been requested. A snapshot contains
// only the last lease entry, but the holder may still be using an earlier and longer lease. Restored therefore
// assumes the longest duration that any leader uses.
func (w *Waiter) Restored(r Record, longest time.Duration) {
	w.add(r, w.now()+max(r.Duration(), longest))
}

// add records a lease that expires at the given time. If the entry releases the lease, add clears the expiry time
// instead.
func (w *Waiter) add(r Record, until time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()

	switch {
	case r.Millis == 0:
		until = 0
	case r.Holder == w.record.Holder && r.Boot == w.record.Boot:
		// If a holder renews its lease with a shorter duration, its earlier lease may still be running, so keep the
		// later expiry time.
		until = max(until, w.until)
	}

	w.record = r
	w.until = until
}

// Delay returns how much longer a new leader must wait before it may serve. It does not block.
//
// A node does not wait for its own lease, because nobody can still be using that lease. There are two possible
// holders:
//   - This process, which has already stopped serving under the old lease.
//   - An earlier process since the machine last booted. That process must have exited, because this one holds the
//     lock on the data directory.
func (w *Waiter) Delay() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.releasedOrOwn() {
		return 0
	}

	return max(0, w.until-w.now())
}

// Ended returns the latest time at which the previous leader can have stopped serving, on the local clock. Normally
// this is the expiry time of the last lease. If that lease was released or was this node's own, it is the current time.
// The result is never in the future, so it is valid only once Delay returns 0.
func (w *Waiter) Ended() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()

	now := w.now()
	if w.releasedOrOwn() {
		return now
	}

	return min(w.until, now)
}

// releasedOrOwn reports whether the last lease was released, or was taken by this node since the machine last booted.
// w.mu must be held.
func (w *Waiter) releasedOrOwn() bool {
	own := w.record.Holder == w.node && w.record.Boot == w.boot
	return w.record.Millis == 0 || own
}

// Record returns the last applied lease entry.
func (w *Waiter) Record() Record {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.record
}

// Left returns an upper bound for how much longer the last lease holder may serve. The holder may be this node.
func (w *Waiter) Left() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(0, w.until-w.now())
}
