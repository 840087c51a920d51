// Package budget limits how much of a node's shared resources sessions can use: memory and CPU time (TimeSlice).
//
// Memory is counted at three levels. An Account holds the memory of one statement. A SessionAccount holds the
// accounts of a session's statements and everything else that the session keeps alive. The Node holds all sessions.
// When the node is short of memory, it sheds (cancels or terminates) the largest consumer (shed.go). A backstop on
// the measured heap covers memory that no account tracks (heap.go).
package budget

import (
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
	alone          bool // Whether there is only one CPU.
	unowned        SessionAccount
	heap           atomic.Pointer[backstop] // Nil until WatchHeap is called.

	// shedding guards sessions, and the fields of each session that describe it as a victim.
	shedding  sync.Mutex
	sessions  map[*SessionAccount]struct{} // Open sessions that have been charged at least once.
	consumers atomic.Int64                 // Length of sessions.
	relieving atomic.Bool                  // A background goroutine is making room.

	rejected, canceled, terminated atomic.Uint64

	mu       sync.Mutex
	long     []longValue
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
	n := &Node{statement: statement, all: all, gate: newGate(processors), alone: processors == 1, runGC: runtime.GC}
	n.sessions, n.unowned.node = map[*SessionAccount]struct{}{}, n
	n.limit.Store(all)
	return n
}

// Used returns the number of bytes that are counted against the limit for all sessions.
func (n *Node) Used() int64 {
	n.forget()
	return n.used.Load()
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

// longValue tracks a large value that a statement has created.
type longValue struct {
	data    weak.Pointer[byte]
	size    int64
	of      *atomic.Int64 // The owning account's byte counter for large values.
	session *SessionAccount
}

func (n *Node) track(data unsafe.Pointer, size int64, of *atomic.Int64, s *SessionAccount) {
	l := longValue{weak.Make((*byte)(data)), size, of, s}
	l.charge(size)
	n.mu.Lock()
	n.long = append(n.long, l)
	n.mu.Unlock()
}

func (l longValue) charge(bytes int64) {
	l.of.Add(bytes)
	l.session.long.Add(bytes)
	l.session.node.longAll.Add(bytes)
	l.session.add(bytes)
}

// forget releases the charges for large values that have been garbage collected.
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
	if metrics.Read(cycles); cycles[0].Value.Uint64() == n.examined {
		return
	}
	n.examined = cycles[0].Value.Uint64()
	kept := n.long[:0]
	for _, l := range n.long {
		if l.data.Value() != nil {
			kept = append(kept, l)
			continue
		}
		l.charge(-l.size)
	}
	clear(n.long[len(kept):])
	n.long = kept
}

// collect frees unreachable large values and returns the result of fits. Concurrent callers share one garbage
// collection.
func (n *Node) collect(fits func() bool) bool {
	asked := n.begun.Load()
	n.collecting.Lock()
	defer n.collecting.Unlock()
	if n.forget(); fits() || n.begun.Load() > asked { // Another caller has collected in the meantime.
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
