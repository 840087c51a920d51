package budget

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
	"weak"

	"seqd/protocol/sqlstate"
)

// Node holds the memory and CPU limits that all sessions of a node share. A nil Node has no limits.
type Node struct {
	statement, all int64        // Configured memory limits in bytes, per statement and in total.
	limit          atomic.Int64 // Effective total limit in bytes. It is below all while the heap is nearly full.
	used           atomic.Int64 // Bytes counted against the total limit.
	cached         atomic.Int64 // Bytes of caches that sessions can rebuild; included in used.
	unallocated    atomic.Int64 // Bytes of requests that are waiting for room; included in used.
	gate           gate
	offers         offers
	nap            func(time.Duration) // Pauses a long-running statement; nil unless there is only one CPU.
	unowned        SessionAccount
	heap           atomic.Pointer[backstop] // Nil until WatchHeap is called.

	// shedding guards sessions, and the fields of each session that describe it as a victim.
	shedding  sync.Mutex
	sessions  map[*SessionAccount]struct{} // Open sessions that have been charged at least once.
	consumers atomic.Int64                 // Length of sessions.
	relieving atomic.Bool                  // A background goroutine is making room.

	rejected, canceled, terminated atomic.Uint64

	mu       sync.Mutex // Guards long and examined. It is never acquired while shedding is held.
	long     map[weak.Pointer[byte]]longValue
	examined uint64       // Number of completed garbage collections when forget last examined long.
	longAll  atomic.Int64 // Total bytes of the values in long; included in used.
	// collecting is held while a statement that ran out of memory forces a garbage collection. begun counts these
	// collections.
	collecting sync.Mutex
	begun      atomic.Int64
	forcing    atomic.Bool               // One of these collections is running.
	runGC      func()                    // runtime.GC, except in tests.
	restUntil  atomic.Pointer[time.Time] // End of the pause after the last of these collections; see resting.
}

// NewNode returns a Node with the given memory limits in bytes, per statement and for all sessions together.
// processors is the number of CPUs.
func NewNode(statement, all int64, processors int) *Node {
	n := &Node{statement: statement, all: all, gate: newGate(processors), runGC: runtime.GC}
	n.offers.yield = yieldThread
	if processors == 1 {
		n.nap = nap
	}

	n.sessions = map[*SessionAccount]struct{}{}
	n.unowned.node = n
	n.long = map[weak.Pointer[byte]]longValue{}
	n.limit.Store(all)
	return n
}

// Used returns the number of bytes that are counted against the limit for all sessions.
func (n *Node) Used() int64 {
	n.forget()
	return n.used.Load()
}

// CheckReleased returns an error if anything is still charged, apart from large values that await the next garbage
// collection. Tests call it after all sessions have closed.
func (n *Node) CheckReleased() error {
	n.mu.Lock()
	defer n.mu.Unlock()

	used := n.used.Load() - n.longAll.Load()
	cached := n.cached.Load()
	open := n.consumers.Load()
	if used != 0 || cached != 0 || open != 0 {
		return fmt.Errorf("%d bytes are still charged (%d for caches), and %d session accounts are open",
			used, cached, open)
	}

	return nil
}

// Stats describes the memory of a node's sessions.
type Stats struct {
	Used, Limit int64 // Bytes charged to all sessions, and the effective limit for them.
	// These fields count the requests that were rejected, the statements that were canceled and the sessions that
	// were terminated because the node was short of memory.
	Rejected, Canceled, Terminated uint64
}

// Stats returns the current memory statistics.
func (n *Node) Stats() Stats {
	return Stats{n.Used(), n.limit.Load(), n.rejected.Load(), n.canceled.Load(), n.terminated.Load()}
}

// Long is the size in bytes at which a value counts as large and is tracked individually. The result of a function
// may end up in a row, a group or a plan, or be discarded, so a large value stays charged until the garbage
// collector frees it.
const Long = 16 << 10

// longValue tracks a large value that a statement has created. It must not keep anything alive that can refer to the
// value, because the value would then never be collected.
type longValue struct {
	size    int64
	of      *atomic.Int64 // The owning account's byte counter for large values.
	session weak.Pointer[SessionAccount]
}

// track charges a large value to a session. A function can return the same memory many times, such as a comment from
// the catalog, so a value that is already charged is skipped.
func (n *Node) track(data unsafe.Pointer, size int64, of *atomic.Int64, s *SessionAccount) {
	key := weak.Make((*byte)(data))
	l := longValue{size, of, weak.Make(s)}
	n.mu.Lock()
	defer n.mu.Unlock()

	if known, ok := n.long[key]; ok {
		if known.size >= size {
			return
		}
		n.charge(known, -known.size)
	}

	n.long[key] = l
	n.charge(l, size)
}

func (n *Node) charge(l longValue, bytes int64) {
	l.of.Add(bytes)
	n.longAll.Add(bytes)

	if s := l.session.Value(); s != nil {
		s.long.Add(bytes)
		s.add(bytes)
	} else {
		n.used.Add(bytes)
	}
}

// forget releases the charges for large values that have been garbage collected. It also releases the charges of
// closed sessions: a value that survives its session belongs to stored data or a cache, which have their own limits.
//
// It examines the values only once per garbage collection. Reading a weak pointer while the collector is marking
// keeps the value alive for that cycle, so frequent calls would prevent the collector from freeing any of them.
func (n *Node) forget() {
	n.mu.Lock()
	defer n.mu.Unlock()

	if len(n.long) == 0 {
		return
	}

	cycles := []metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}}
	metrics.Read(cycles)
	if cycles[0].Value.Uint64() == n.examined {
		return
	}

	n.examined = cycles[0].Value.Uint64()
	for data, l := range n.long {
		if data.Value() != nil {
			if s := l.session.Value(); s != nil && !s.closed.Load() {
				continue
			}
		}
		n.charge(l, -l.size)
		delete(n.long, data)
	}
}

// collect frees unreachable large values and returns the result of fits. Concurrent callers share one garbage
// collection.
func (n *Node) collect(fits func() bool) bool {
	asked := n.begun.Load()
	n.collecting.Lock()
	defer n.collecting.Unlock()

	n.forget()
	if fits() || n.begun.Load() > asked { // Another caller has collected in the meantime.
		return fits()
	}

	n.forcing.Store(true)
	defer n.forcing.Store(false)

	n.begun.Add(1)
	began := time.Now()
	n.runGC()
	n.restUntil.Store(new(time.Now().Add(min(2*time.Since(began), maxRest))))
	n.forget()
	n.adjustLimit()

	return fits()
}

// maxRest is the longest pause between two forced garbage collections.
const maxRest = 250 * time.Millisecond

// resting reports whether it is too early to force another garbage collection. Sessions that keep hitting the limit
// would otherwise run the collector without a break, which delays nextval.
func (n *Node) resting() bool {
	if n.forcing.Load() {
		return true
	}
	until := n.restUntil.Load()
	return until != nil && time.Now().Before(*until)
}

func errStatement(limit int64) error {
	return sqlstate.New(sqlstate.OutOfMemory, "out of memory").
		WithDetail("The statement exceeded the per-statement memory limit of %s.", Size(limit)).
		WithHint("Process fewer rows at a time: filter, use LIMIT, or aggregate earlier. The server's --statement-memory option sets this limit.")
}
