package budget

import (
	"sync/atomic"
	"time"
)

// The accounts do not cover the catalog, the rows of tables or the Raft log, and their estimates can be too low. The
// backstop therefore compares them with the measured heap after each garbage collection. An idle server does not
// collect garbage, so the backstop costs it nothing.

// Heap gives the backstop access to the process and to the memory that no account covers.
type Heap struct {
	// Limit is the size in bytes that the heap must not exceed, including its garbage.
	Limit int64
	// Live returns the size in bytes of the data that survived the last garbage collection.
	Live func() int64
	// Pinned measures the old row versions that snapshots keep alive, and reports them with SessionAccount.Pin.
	Pinned func()
	// DropCaches discards the caches that all sessions share, and those that keep old versions of the catalog alive.
	DropCaches func()
	// ShedSuspect interrupts the session that is most likely to hold memory for which it is not charged. It returns
	// Spared if there is no such session. Unless the situation is critical, the only suspects are transactions that
	// keep an old version of the catalog alive.
	ShedSuspect func(why Shortage, critical bool) Outcome
}

// leastLimit is the size in bytes below which the backstop does not lower the limit for all sessions.
const leastLimit = 16 << 20

// mostSuspects is the maximum number of sessions that the backstop sheds between two garbage collections.
const mostSuspects = 64

// backstop holds the state of the checks on the measured heap.
type backstop struct {
	Heap
	busy atomic.Bool // A goroutine is running Node.checkHeap.
	// handled is the size of the live heap, in bytes, after the backstop last looked for a suspect. It looks again
	// only if the heap grows, because a large catalog is not the fault of any session.
	handled int64
}

// high returns the size of the live heap, in bytes, that the sessions may fill.
func (b *backstop) high() int64 { return b.Limit / 4 * 3 }

// critical returns the size of the live heap, in bytes, above which any suspect is shed.
func (b *backstop) critical() int64 { return b.Limit / 16 * 13 }

// WatchHeap enables the backstop. The caller must then call Collected after each garbage collection.
func (n *Node) WatchHeap(h Heap) { n.heap.Store(&backstop{Heap: h}) }

// Collected notifies the node that a garbage collection has finished. It does not block.
func (n *Node) Collected() {
	n.forget()
	n.adjustLimit()

	b := n.heap.Load()
	if b == nil || b.Live() < min(n.all, b.Limit/4) || b.busy.Swap(true) {
		return
	}

	go func() {
		defer b.busy.Store(false)
		n.checkHeap(b)
	}()
}

// adjustLimit lowers the limit for all sessions to the room that the rest of the heap leaves for them, or raises it
// again.
func (n *Node) adjustLimit() {
	if b := n.heap.Load(); b != nil {
		// Waiting requests are not on the heap yet, so they must not hide memory that no account covers.
		unaccounted := max(0, b.Live()-max(0, n.used.Load()-n.unallocated.Load()))
		n.limit.Store(min(n.all, max(b.high()-unaccounted, leastLimit)))
	}
}

// checkHeap charges sessions for their snapshots, and sheds sessions if the heap is nearly full.
func (n *Node) checkHeap(b *backstop) {
	defer n.relieveLater()

	b.Pinned()
	n.adjustLimit()

	healthy := func() bool { return b.Live() < b.critical() && n.limit.Load() >= min(n.all, b.Limit/16) }
	if healthy() {
		b.handled = 0
		return
	}
	if b.Live() < b.handled+b.Limit/64 {
		return
	}

	b.DropCaches()
	n.dropCaches(nil)

	// The last measurement includes garbage that was created during the collection, so measure again.
	// Each round takes a garbage collection, so the number of suspects doubles in case many sessions are at fault.
	for suspects := 1; !n.collect(healthy); suspects = min(2*suspects, mostSuspects) {
		if n.excess() > 0 {
			_ = n.relieve(nil, 0) // Without a requester there is no error.
			if n.collect(healthy) {
				break
			}
		}

		if !n.shedSuspects(b, suspects) {
			break
		}

		time.Sleep(maxPause)
	}

	b.handled = b.Live()
}

// shedSuspects sheds up to the given number of suspects. It returns false if there is none.
func (n *Node) shedSuspects(b *backstop, most int) bool {
	for i := range most {
		outcome := b.ShedSuspect(Shortage{Limit: n.limit.Load(), HeapFull: true}, b.Live() >= b.critical())
		if outcome == Spared {
			return i > 0
		}
		n.count(outcome)
	}

	return true
}
