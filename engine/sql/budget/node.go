// Package budget bounds what the statements of a node take from what all its clients
// share: memory (Account) and processors (Turn).
package budget

import (
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"
	"weak"

	"seqd/protocol/sqlstate"
)

// Node is what all statements of a node share. The nil Node sets no bounds.
type Node struct {
	statement, all int64        // bytes, for one statement and for all of them
	used           atomic.Int64 // of all
	gate           gate
	alone          bool // there is one processor

	mu      sync.Mutex
	long    []longValue
	longAll atomic.Int64 // bytes of them, which are part of used
	// collecting is locked by whoever collects garbage because memory has run out. begun counts
	// how often that was.
	collecting sync.Mutex
	begun      atomic.Int64
}

// NewNode gives each statement so many bytes, and all of them together so many, on so many processors.
func NewNode(statement, all int64, processors int) *Node {
	return &Node{statement: statement, all: all, gate: newGate(processors), alone: processors == 1}
}

// Used returns how many bytes statements hold.
func (n *Node) Used() int64 {
	n.forget()
	return n.used.Load()
}

// Long is the size from which on a value is counted by itself. Functions make such values, which
// may end in a row, a group, a plan or nowhere. So a long value counts until the garbage
// collector has found that nobody holds it.
const Long = 16 << 10

// longValue is a value that was made by a statement.
type longValue struct {
	data weak.Pointer[byte]
	size int64
	of   *atomic.Int64 // the account's count of them
}

// Hold counts something that outlives its statement, as a prepared statement does, until the
// garbage collector frees it.
func Hold[T any](n *Node, p *T, size int64) error {
	if n == nil || size < Long {
		return nil
	}
	n.watch(unsafe.Pointer(p), size, new(atomic.Int64))
	return n.fit(0)
}

func (n *Node) watch(data unsafe.Pointer, size int64, of *atomic.Int64) {
	l := longValue{weak.Make((*byte)(data)), size, of}
	of.Add(size)
	n.used.Add(size)
	n.longAll.Add(size)
	n.mu.Lock()
	n.long = append(n.long, l)
	n.mu.Unlock()
}

// forget takes long values out that have been collected.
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

// makeRoom frees memory of long values that nobody holds any more, and tells whether it
// fits then. Of many who ask at once one collects, for all.
func (n *Node) makeRoom(fits func() bool) bool {
	asked := n.begun.Load()
	n.collecting.Lock()
	defer n.collecting.Unlock()
	if n.forget(); fits() || n.begun.Load() > asked { // others had the same wish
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
