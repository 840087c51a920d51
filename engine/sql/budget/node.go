// Package budget limits how much of a node's shared resources SQL statements can use: memory (Account) and CPU time
// (TimeSlice).
package budget

import (
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"
	"weak"

	"seqd/protocol/sqlstate"
)

// Node holds the memory and CPU limits that all statements of a node share. A nil Node has no limits.
type Node struct {
	statement, all int64        // Memory limits in bytes, per statement and in total.
	used           atomic.Int64 // Bytes counted against the total limit.
	gate           gate
	alone          bool // Whether there is only one CPU.

	mu      sync.Mutex
	long    []longValue
	longAll atomic.Int64 // Total bytes of the values in long; included in used.
	// collecting is held while a statement that ran out of memory forces a garbage collection. begun counts these
	// collections.
	collecting sync.Mutex
	begun      atomic.Int64
}

// NewNode returns a Node with the given memory limits in bytes, per statement and for all statements together.
// processors is the number of CPUs.
func NewNode(statement, all int64, processors int) *Node {
	return &Node{statement: statement, all: all, gate: newGate(processors), alone: processors == 1}
}

// Used returns the number of bytes that are counted against the limit for all statements.
func (n *Node) Used() int64 {
	n.forget()
	return n.used.Load()
}

// Long is the size in bytes at which a value counts as large and is tracked individually. The result of a function
// may end up in a row, a group or a plan, or be discarded, so a large value stays charged until the garbage
// collector frees it.
const Long = 16 << 10

// longValue tracks a large value that a statement has created.
type longValue struct {
	data weak.Pointer[byte]
	size int64
	of   *atomic.Int64 // The owning account's byte counter for large values.
}

// Hold charges the node for an object that outlives its statement, such as a prepared statement, until the garbage
// collector frees the object. Objects smaller than Long are not charged.
func Hold[T any](n *Node, p *T, size int64) error {
	if n == nil || size < Long {
		return nil
	}
	n.track(unsafe.Pointer(p), size, new(atomic.Int64))
	return n.fit(0)
}

func (n *Node) track(data unsafe.Pointer, size int64, of *atomic.Int64) {
	l := longValue{weak.Make((*byte)(data)), size, of}
	of.Add(size)
	n.used.Add(size)
	n.longAll.Add(size)
	n.mu.Lock()
	n.long = append(n.long, l)
	n.mu.Unlock()
}

// forget releases the charges for large values that have been garbage collected.
func (n *Node) forget() {
	n.mu.Lock()
	defer n.mu.Unlock()
	kept := n.long[:0]
	for _, l := range n.long {
		if l.data.Value() != nil {
			kept = append(kept, l)
			continue
		}
		l.of.Add(-l.size)
		n.used.Add(-l.size)
		n.longAll.Add(-l.size)
	}
	clear(n.long[len(kept):])
	n.long = kept
}

// makeRoom frees unreachable large values and returns the result of fits. Concurrent callers share one garbage
// collection.
func (n *Node) makeRoom(fits func() bool) bool {
	asked := n.begun.Load()
	n.collecting.Lock()
	defer n.collecting.Unlock()
	if n.forget(); fits() || n.begun.Load() > asked { // Another caller has collected in the meantime.
		return fits()
	}
	n.begun.Add(1)
	runtime.GC()
	n.forget()
	return fits()
}

func errStatement(limit int64) error {
	return sqlstate.New(sqlstate.OutOfMemory, "out of memory").
		WithDetail("The statement exceeded the per-statement memory limit of %s.", Size(limit)).
		WithHint("Process fewer rows at a time: filter, use LIMIT, or aggregate earlier. The server's --statement-memory option sets this limit.")
}

func errNode(limit int64) error {
	return sqlstate.New(sqlstate.OutOfMemory, "out of memory").
		WithDetail("The running statements have reached the server's total query memory limit of %s.", Size(limit)).
		WithHint("Retry when other statements have finished, or process fewer rows at a time. The server's --query-memory option sets this limit.")
}
