package session

import (
	"context"
	"time"

	"seqd/engine"
	keyset "seqd/engine/counters"
	"seqd/engine/sequence"
	"seqd/protocol/sqlstate"
)

// Backend is a session's interface to the replicated engine. In all methods, the parameter named owner is the
// process ID of the calling session. A session never blocks on its own locks.
//
// A session reuses its context for the next statement, so ctx.Err can revert to nil. A Backend must therefore use
// the context only on the calling goroutine, and must not derive another context from it.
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
	// Commit atomically makes a transaction's changes durable and visible. If the session has lost one of its
	// locks, Commit fails with 40001 (serialization_failure). CreateDatabase, DropDatabase and Sequence.SetVal fail
	// in the same way. If c is nil, Commit only checks for lost locks.
	Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error)
	// CreateDatabase creates a database from a template. Each new sequence continues from the last value that was
	// allocated from the corresponding sequence in the template. The backend looks these values up itself, so the
	// caller leaves c.Exact unset.
	CreateDatabase(ctx context.Context, owner uint64, c *engine.CreateDatabase) error
	// DropDatabase drops a database and all objects in it.
	DropDatabase(ctx context.Context, owner uint64, c *engine.DropDatabase) error
	// MayNotify checks that NOTIFY can be used. It returns an error if some cluster member might be running a seqd
	// release that does not support notifications.
	MayNotify() error
	// RequireFormat returns an error unless all cluster members support the given log format version.
	RequireFormat(ctx context.Context, format uint64) error
	// Lock prevents other sessions from using the sequence until Unlock is called, and returns the sequence's
	// current position. While the lock is held, only the calling session can change the position. Lock waits if
	// another session holds the lock, and returns immediately if the calling session already holds it. In a
	// deadlock, one of the sessions gets 40P01 (deadlock_detected).
	Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error)
	// Unlock releases all sequence locks that the session holds.
	Unlock(owner uint64)
	// Silence returns the time since this node last heard from the leader, or 0 on the leader. The node's catalog
	// may be stale by that much. It is cheap.
	Silence() time.Duration
	// Leads reports whether this node is the leader and is ready to serve requests. It is cheap.
	Leads() bool
	// LockKey acquires an exclusive or shared lock on an arbitrary key, such as the key of an advisory lock. If the
	// lock is unavailable, LockKey waits. If the parameter "try" is true, it returns false without waiting.
	//
	// A lock can be lost later if the leader is down or unreachable. The callback "lost" then runs on another
	// goroutine.
	LockKey(ctx context.Context, owner uint64, key engine.LockKey, exclusive, try bool, lost func()) (bool, error)
	// UnlockKey releases a lock acquired with LockKey.
	UnlockKey(owner uint64, key engine.LockKey, exclusive bool)
	// LocksRows reports whether all cluster members support row locks. LockRows, RowNumbers and UnlockRows can be
	// used only if it returns true.
	LocksRows() bool
	// LockRows locks a table, row, unique key or name for the session's transaction. It waits as LockKey does.
	// After it returns, Contents includes all changes that the lock's previous holders committed. Locking a table
	// also brings this node up to date, as CatchUp does. If locks are lost, a later LockRows or Commit fails with
	// 40001 (serialization_failure).
	LockRows(ctx context.Context, owner uint64, key engine.LockKey, modes engine.LockModes, try bool) (bool, error)
	// RowNumbers allocates n consecutive row numbers in a table that the transaction has locked, and returns the
	// first.
	RowNumbers(ctx context.Context, owner uint64, table engine.LockKey, n uint32) (uint32, error)
	// UnlockRows releases locks that LockRows acquired, newest first. The parameter "kept" is the number of oldest
	// locks to keep. A transaction that has called LockRows must call UnlockRows(owner, 0) when it ends.
	UnlockRows(owner uint64, kept int)
	// Locks returns the locks that sessions on any node hold or are waiting for. Only the leader has this
	// information; other nodes return an empty list. An Owner value that does not fit in 32 bits identifies a
	// session on another node.
	Locks() []engine.LockState
	// CatchUp waits until this node's catalog is as new as the leader's was at the time of the call. A session
	// calls it before reporting that an object does not exist, because the object may just have been created on
	// another node. It returns an error if no leader is available before a timeout.
	CatchUp(ctx context.Context) error
	// Current reports whether this node is known to be up to date. The call is cheap. A node is up to date if it
	// has applied every DDL statement that has been acknowledged to a client. It must also have applied every
	// acknowledged command that invalidates cached values, such as setval.
	Current() bool
	// TryCurrent is like AwaitCurrent, but it returns false quickly if the node cannot reach the leader. It does not
	// wait at all while ServesOffline is true.
	TryCurrent(ctx context.Context) bool
	// AwaitCurrent waits until this node is up to date, as defined by Current. A nil result means that the node was
	// up to date at some point during the call. It returns an error if no leader is available before a timeout.
	AwaitCurrent(ctx context.Context) error
	// ServesOffline reports whether Sequence.Offline is true for any sequence. It is cheap.
	ServesOffline() bool
	// AwaitOffline waits until no node can return values of an offline sequence that the session's commands have
	// invalidated since the previous call. It is cheap if there were no such commands. If the wait is long, it calls
	// notify with a notice for the client, on the calling goroutine. The commands are committed even if it fails.
	AwaitOffline(ctx context.Context, owner uint64, notify func(*sqlstate.Error)) error
	// Allocate executes the keyed calls in order, in one Raft log entry, and returns one result per call. Canceling
	// ctx withdraws the calls only if they have not been proposed. Otherwise Allocate waits for their outcome. The
	// backend may keep the keys of the calls, so the caller must not modify them.
	Allocate(ctx context.Context, owner uint64, calls []engine.KeyCall) ([]engine.KeyResult, error)
	// StartAllocate is like Allocate, but does not wait for the log entry. It calls wake as Sequence.StartBlock does.
	// The caller must not modify the calls until it has waited for the result.
	StartAllocate(ctx context.Context, owner uint64, calls []engine.KeyCall, wake func()) (PendingKeys, error)
	// CatchUpKeys is like CatchUp, but also waits for every allocation from a key that has been acknowledged.
	CatchUpKeys(ctx context.Context) error
	// Counters returns the keys and requests of a sequence as this node has applied them. Call CatchUpKeys first.
	Counters(ctx context.Context, id engine.SequenceID) (*keyset.Set, error)
	// Workers leases, renews, releases or lists the worker IDs of a database.
	Workers(ctx context.Context, database engine.OID, q engine.WorkerRequest) ([]engine.LeasedID, error)
	// SequenceUses returns usage statistics for the recently used sequences of a database.
	SequenceUses(ctx context.Context, database engine.OID) ([]engine.SequenceUse, error)
	// Replicated returns the position that the Raft log stores for a sequence. The sequence resumes from there
	// after a crash.
	Replicated(id engine.SequenceID) (engine.Position, bool)
	// WallTime returns the time that time-ordered sequences follow, in milliseconds since 1970. It is this node's
	// clock, limited by the clocks of the other voters. The call may have to wait for their answers.
	WallTime(ctx context.Context) (int64, error)
	// Checkpoint compacts the Raft log. The next nextval on each sequence then has to log a new range of values, as
	// it does after CHECKPOINT in PostgreSQL. See scenarios/log_cnt.txt.
	Checkpoint(ctx context.Context) error
}

// PendingBlock and PendingKeys are requests that have been started. The caller must call Wait exactly once, with the
// context that started the request. Starting and then waiting has the same results as the blocking method. Wait calls
// ctx.Done only if it is about to block.
type (
	PendingBlock = interface {
		Wait(ctx context.Context) (block sequence.Block, epoch uint64, err error)
	}
	PendingKeys = interface {
		Wait(ctx context.Context) ([]engine.KeyResult, error)
	}
)

// Sequence is a handle for one sequence in a Backend.
type Sequence interface {
	// NextBlock allocates approximately n values, and at least one. Values are allocated in whole multiples of
	// CACHE, except at the sequence's limit. The values have already been reserved in the Raft log, so a crash
	// cannot repeat them. NextBlock waits while another session has the sequence locked.
	NextBlock(ctx context.Context, owner, n uint64) (block sequence.Block, epoch uint64, err error)
	// StartBlock is like NextBlock, but returns a pending request instead of waiting for the Raft log, the leader or a
	// lock. It may still block in unusual cases. If pending is nil, the other results are final, and wake is not
	// called. Otherwise the backend calls wake when the request has finished or needs a retry. That call can come from
	// any goroutine, even before StartBlock returns, and must not block. If wake is nil, the caller will call Wait
	// at once.
	StartBlock(ctx context.Context, owner, n uint64, wake func()) (block sequence.Block, epoch uint64, pending PendingBlock, err error)
	// NextRange allocates n consecutive values regardless of CACHE, or fewer if the sequence reaches its limit.
	// Otherwise it behaves like NextBlock.
	NextRange(ctx context.Context, owner, n uint64) (block sequence.Block, epoch uint64, err error)
	// SetVal sets the sequence's position. The change is committed before SetVal returns.
	SetVal(ctx context.Context, owner uint64, state sequence.State) (epoch uint64, err error)
	// Replaced returns the position that the sequence had just before a setval call. The audit log records this
	// position. To identify the setval call, pass the epoch that SetVal returned. The second result is false if the
	// position is unknown.
	Replaced(epoch uint64) (sequence.State, bool)
	// Unused tells the usage statistics to count the values in b as skipped. A session calls this method when it
	// discards values that never reached its client. The parameter "counted" says whether the statistics had
	// counted the values as allocated. Pass false if they came from an uncommitted version of the sequence.
	Unused(session uint32, b sequence.Block, why engine.SkipReason, counted bool)
	// Took adds an audit record saying that the values in b were allocated to the given session. This method is
	// called only for sequences that have the option audit=blocks.
	Took(session uint32, b sequence.Block)
	// Position returns the sequence's current position, as shown by SELECT * FROM seq. It does not wait for locks.
	Position(ctx context.Context) (engine.Position, error)
	// Epoch returns a counter that changes whenever cached values of the sequence become invalid, for example after
	// setval. It costs one atomic load.
	Epoch() uint64
	// Offline reports whether the sequence has the option offline, and this node's offline lease covers it now. The
	// sequence's name, epoch and cached values can then be used as if the node were current. It is cheap.
	Offline() bool
	// Free reports whether the sequence is known not to be locked by another session. If the result is false, the
	// calling session must not return any of the sequence's values, not even cached ones. The call is cheap.
	//
	// To validate cached values, call Backend.AwaitCurrent (or Offline), Free and Epoch, in that order.
	Free(owner uint64) bool
	// AwaitFree waits until no other session has the sequence locked. Afterward, the caller must repeat its calls
	// of Backend.AwaitCurrent and Sequence.Free.
	AwaitFree(ctx context.Context, owner uint64) error
}
