// Package locktable is the leader's lock manager. It has the advisory locks and the locks on tables, rows, unique keys
// and names. It also detects deadlocks, and assigns row numbers. It allocates no sequence value, does not depend on
// Raft, and does no I/O. An owner is the number that identifies a session, on any node.
//
// Package allocator keeps the locks of sequences, because they control allocation. A deadlock can include locks of
// both kinds, so the two packages share one wait-for graph (see Table.Block) and one mutex (see Config).
//
// # Invariants
//
//   - Locks exist only in the leader's memory. A lock is reported as granted only after Config.Confirm has succeeded.
//   - Two sessions never hold a lock in conflicting modes.
//   - A lock that a command relies on is not released until the command has finished (see Table.Pin).
//   - A new leader lets a session reacquire a lock only if no other session can have held it in a conflicting mode in
//     between (see reclaim.go).
//   - The next holder of a transaction's lock learns which log index its node must apply to see the changes of earlier
//     holders (see RowAnswer).
//   - A session executes one statement at a time, so it waits for at most one lock.
//   - The wait-for graph has no cycle. A request that would complete one fails, unless granting a table lock out of
//     order resolves the cycle (see deadlock.go).
package locktable

import (
	"context"
	"sync"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
)

// Config holds the dependencies of a Table. All fields are required. The table may call any function except Confirm
// with Mutex held.
type Config struct {
	// Mutex guards the table. The caller guards the holders of sequence locks with it too, so that a search for a
	// deadlock sees one consistent state. Hold it when calling a method whose name ends in Locked, and for no other.
	Mutex *sync.Mutex
	// HoldsSequence reports whether a session holds the lock of any sequence.
	HoldsSequence func(owner uint64) bool
	// Waiting is called when a session begins to wait for a lock of any kind.
	Waiting func(owner uint64)

	// Serving reports whether this node is serving as the leader. It must return false before ResetLocked is called.
	Serving func() bool
	// Confirm returns nil only if no newer leader had started serving when it was called. It may block.
	Confirm func(context.Context) error
	// Now reads a monotonic clock.
	Now func() time.Duration

	// Canceled returns the error for a request whose context has been canceled.
	Canceled func(context.Context) *sqlstate.Error
	// ErrNotServing is the error for a request that must be retried, here or on another node.
	ErrNotServing *sqlstate.Error
}

// Table records the holders of all locks that have an engine.LockTag, and the wait-for graph. It lives as long as the
// node, and is safe for concurrent use.
type Table struct {
	config Config

	mu     *sync.Mutex     // Config.Mutex.
	waits  map[uint64]Wait // The lock request that each session is blocked on.
	tagged map[engine.LockTag]*taggedLock
	owned  map[uint64]map[*taggedLock]struct{} // For each session, the locks that it holds.
	txs    map[uint64]*txLocks                 // For each session, the table and row locks of its current transaction.
	// Hash table indexed by lock tag. Each slot has the log index of the last commit made under that lock; see
	// changedAt.
	changed  [1024]uint64
	reclaims reclaims
	// visited counts the blockers that deadlock searches have examined. Only tests read it.
	visited uint64
}

// New returns an empty Table.
func New(c Config) *Table {
	return &Table{
		config: c,
		mu:     c.Mutex,
		waits:  map[uint64]Wait{},
		tagged: map[engine.LockTag]*taggedLock{},
		owned:  map[uint64]map[*taggedLock]struct{}{},
		txs:    map[uint64]*txLocks{},
	}
}
