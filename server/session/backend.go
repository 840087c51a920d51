package session

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Backend is a session's interface to the replicated engine. In all methods, owner is the session's process ID. A
// session never blocks on its own locks.
//
// A session reuses its context for the next statement, so ctx.Err can revert to nil. A Backend must use the context
// only on the calling goroutine, and must not derive another context from it.
//
// All errors are of type *sqlstate.Error. The code 40003 (statement_completion_unknown) means that the change may
// or may not have been committed. Any other error means that nothing was changed.
type Backend interface {
	// Catalog returns the newest catalog that this node has applied. It is cheap. Every change produces a new
	// pointer, so cached plans can compare pointers to detect changes.
	Catalog() *engine.Catalog
	// Contents returns a consistent snapshot of the newest catalog and the rows of its tables. It is cheap.
	Contents() *engine.Contents
	// Sequence returns a handle for a sequence, or nil if the sequence does not exist. A handle never becomes
	// invalid. After the sequence is dropped, its methods return 42P01 (undefined_table).
	Sequence(id engine.SequenceID) Sequence
	// AllocateOID returns an OID that has never been used.
	AllocateOID(ctx context.Context) (engine.OID, error)
	// Commit atomically makes a transaction's changes durable and visible. It fails with 40001
	// (serialization_failure) if the session has lost any lock, as do CreateDatabase, DropDatabase and
	// Sequence.SetVal. If c is nil, Commit only checks the locks.
	Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error)
	// CreateDatabase creates a database as a branch of a template. Each of its sequences starts at the exact
	// position of the template's sequence. The backend looks these positions up, so the caller leaves c.Exact
	// unset.
	CreateDatabase(ctx context.Context, owner uint64, c *engine.CreateDatabase) error
	// DropDatabase drops a database and all objects in it.
	DropDatabase(ctx context.Context, owner uint64, c *engine.DropDatabase) error
	// MayNotify returns an error if any cluster member might run a release that does not support notifications in a
	// commit.
	MayNotify() error
	// Lock prevents other sessions from using the sequence until Unlock, and returns its exact position. While the
	// lock is held, only owner can change the position. Lock waits if another session holds the lock, and returns
	// immediately if owner already holds it. In a deadlock, one of the sessions gets 40P01 (deadlock_detected).
	Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error)
	// Unlock releases all sequence locks that owner holds.
	Unlock(owner uint64)
	// Silence returns the time since this node last heard from the leader, or 0 on the leader. The node's catalog
	// may be stale by that much. It is cheap.
	Silence() time.Duration
	// Leads reports whether this node is the leader and is ready to serve requests. It is cheap.
	Leads() bool
	// LockKey acquires an exclusive or shared lock on an arbitrary key, such as that of an advisory lock. It waits
	// for the lock unless try is set, in which case it returns false if the lock is unavailable. If the lock is
	// later lost because the leader is down or unreachable, lost is called on another goroutine.
	LockKey(ctx context.Context, owner uint64, key engine.LockKey, exclusive, try bool, lost func()) (bool, error)
	// UnlockKey releases a lock acquired with LockKey.
	UnlockKey(owner uint64, key engine.LockKey, exclusive bool)
	// LocksRows reports whether all cluster members support row locks. LockRows, RowNumbers and UnlockRows can be
	// used only if it returns true.
	LocksRows() bool
	// LockRows locks a table, row, unique key or name for owner's transaction. It waits as LockKey does. When it
	// returns, Contents includes the commits of the lock's previous holders. Locking a table also has the effect of
	// CatchUp. If locks are lost, a later call or Commit fails with 40001 (serialization_failure).
	LockRows(ctx context.Context, owner uint64, key engine.LockKey, modes engine.LockModes, try bool) (bool, error)
	// RowNumbers allocates n consecutive row numbers in a table that the transaction has locked, and returns the
	// first.
	RowNumbers(ctx context.Context, owner uint64, table engine.LockKey, n uint32) (uint32, error)
	// UnlockRows releases locks acquired with LockRows. kept is the number of locks to keep, counted from the
	// oldest. A transaction that has called LockRows must call UnlockRows with kept set to 0 when it ends.
	UnlockRows(owner uint64, kept int)
	// Locks returns the held and awaited locks of the sessions on all nodes. Only the leader has this information;
	// other nodes return an empty list. An owner that does not fit in 32 bits is a session on another node.
	Locks() []engine.LockState
	// CatchUp waits until this node's catalog is as new as the leader's was at the time of the call. A session
	// calls it before reporting that an object does not exist, because the object may just have been created on
	// another node. It returns an error if no leader is available before a timeout.
	CatchUp(ctx context.Context) error
	// Current reports whether this node is known to have applied all acknowledged DDL, and all
	// acknowledged changes of Sequence.Epoch. It is cheap.
	Current() bool
	// TryCurrent is like AwaitCurrent, but it returns false quickly if the node cannot reach the leader.
	TryCurrent(ctx context.Context) bool
	// AwaitCurrent waits until the node is current (see Current). A nil result means that the node was current at
	// some point during the call. It returns an error if no leader is available before a timeout.
	AwaitCurrent(ctx context.Context) error
	// Workers leases, renews, releases or lists the worker IDs of a database.
	Workers(ctx context.Context, database engine.OID, q engine.WorkerRequest) ([]engine.LeasedID, error)
	// SequenceUses returns usage statistics for the recently used sequences of a database.
	SequenceUses(ctx context.Context, database engine.OID) ([]engine.SequenceUse, error)
	// Replicated returns a sequence's replicated position, which is the position stored in the Raft log.
	Replicated(id engine.SequenceID) (engine.Position, bool)
	// Checkpoint compacts the Raft log. The next nextval on each sequence then makes a new reservation, as it does
	// after CHECKPOINT in PostgreSQL. See scenarios/log_cnt.txt.
	Checkpoint(ctx context.Context) error
}

// Sequence is a handle for one sequence in a Backend.
type Sequence interface {
	// NextBlock allocates approximately n values, and at least one. Values are allocated in whole multiples of
	// CACHE, except at the sequence's limit. All returned values are covered by a committed reservation. NextBlock
	// waits while another session has the sequence locked.
	NextBlock(ctx context.Context, owner, n uint64) (block sequence.Block, epoch uint64, err error)
	// NextRange allocates n consecutive values regardless of CACHE, or fewer if the sequence reaches its limit.
	// Otherwise it behaves like NextBlock.
	NextRange(ctx context.Context, owner, n uint64) (block sequence.Block, epoch uint64, err error)
	// SetVal sets the sequence's position. The change is committed before SetVal returns.
	SetVal(ctx context.Context, owner uint64, state sequence.State) (epoch uint64, err error)
	// Replaced returns the sequence's exact position just before the setval that started the given epoch, for the
	// audit log. It returns false if that position is unknown.
	Replaced(epoch uint64) (sequence.State, bool)
	// Unused reports to the usage statistics that allocated values were discarded without being returned to a
	// client. counted is false if the values came from a transaction's private position, which the statistics do
	// not cover.
	Unused(session uint32, b sequence.Block, why engine.SkipReason, counted bool)
	// Took adds an allocation record saying that the session was allocated b. It is called only for sequences with
	// audit=blocks.
	Took(session uint32, b sequence.Block)
	// Position returns the exact position (SELECT * FROM seq). It does not wait for locks.
	Position(ctx context.Context) (engine.Position, error)
	// Epoch returns the current epoch. Values cached in a different epoch are invalid. It costs one atomic load.
	Epoch() uint64
	// Free returns false if a session other than owner may have the sequence locked. In that case owner must not
	// return any values, even cached ones. Call AwaitCurrent before Free, and Epoch after it. It is cheap.
	Free(owner uint64) bool
	// AwaitFree waits until no other session has the sequence locked. Afterward, the caller must call AwaitCurrent
	// and Free again.
	AwaitFree(ctx context.Context, owner uint64) error
}
