package session

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/engine/sequence"
)

// Backend is the replicated engine as a session sees it. In all methods owner is the session's
// process ID. A session is not stopped by its own locks.
//
// A session reuses its context for the next statement, so Err can return to nil. A Backend must use the
// context only on the calling goroutine, and must not derive another context from it.
//
// Errors are *sqlstate.Error. If it is not known whether a change has happened, the code is 40003.
// Any other error means that nothing has happened.
type Backend interface {
	// Catalog returns the newest catalog that this node has applied. It is cheap. Plans rely on it
	// that a pointer stands for one state: it is another one after every change.
	Catalog() *engine.Catalog
	// Contents returns the newest catalog with the rows of its tables, both of one moment. It is cheap.
	Contents() *engine.Contents
	// Sequence returns the handle of an existing sequence, nil if there is none. A handle stays
	// valid for good. After a DROP its methods return 42P01.
	Sequence(id engine.SequenceID) Sequence
	// AllocateOID returns an OID that no object has or had.
	AllocateOID(ctx context.Context) (engine.OID, error)
	// Commit makes a transaction's changes durable and visible, or none of them. It fails with 40001 if
	// the session has lost any lock; so do CreateDatabase, DropDatabase and Sequence.SetVal. If c is nil,
	// Commit only checks the locks.
	Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error)
	// CreateDatabase makes a database as a branch of another. Every sequence in it goes on exactly
	// where that of the template stands. The backend finds out where that is: c.Exact is not set.
	CreateDatabase(ctx context.Context, owner uint64, c *engine.CreateDatabase) error
	// DropDatabase removes a database with all that it holds.
	DropDatabase(ctx context.Context, owner uint64, c *engine.DropDatabase) error
	// MayNotify refuses as long as a member of the cluster may be there that does not know
	// notifications in a commit.
	MayNotify() error
	// Lock keeps everybody else from using the sequence until Unlock, and returns its exact
	// position, which then only owner can change. It waits while another session holds the lock. If
	// sessions wait for each other, one gets 40P01. A lock that owner has already can be taken
	// again at once.
	Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error)
	// Unlock gives back every lock that owner holds.
	Unlock(owner uint64)
	// Silence returns how long ago this node heard from the leader: 0 if it leads. Its catalog may
	// be as old. It is cheap.
	Silence() time.Duration
	// Leads tells whether this node is the leader and serves. It is cheap.
	Leads() bool
	// LockKey gives owner a lock on a key, which stands for no object: exclusive or shared. It
	// waits, unless try is set: then it returns false if the lock can't be had now. lost is called,
	// from another goroutine, if the lock is lost because the leader is gone or out of reach.
	LockKey(ctx context.Context, owner uint64, key engine.LockKey, exclusive, try bool, lost func()) (bool, error)
	// UnlockKey gives a lock on a key back.
	UnlockKey(owner uint64, key engine.LockKey, exclusive bool)
	// LocksRows tells whether the three methods that follow can be used: all members of the cluster know them.
	LocksRows() bool
	// LockRows gives owner's transaction a lock on a table, row, unique key or name, waiting as LockKey does.
	// Then Contents has what earlier holders have committed; after the lock of a table, all that CatchUp
	// would bring. If locks are lost, a later call or Commit fails with 40001.
	LockRows(ctx context.Context, owner uint64, key engine.LockKey, modes engine.LockModes, try bool) (bool, error)
	// RowNumbers returns the first of n numbers for new rows of a table that the transaction has locked.
	RowNumbers(ctx context.Context, owner uint64, table engine.LockKey, n uint32) (uint32, error)
	// UnlockRows gives back what LockRows has given, but for the first locks. Every transaction that has
	// called LockRows ends with a call that keeps none.
	UnlockRows(owner uint64, kept int)
	// Locks returns the locks that sessions of all nodes hold and wait for. Only the leader knows
	// them: other nodes return none. Owners above 32 bits are sessions of other nodes.
	Locks() []engine.LockState
	// CatchUp makes the catalog as new as the leader's is now. A session calls it before it says
	// that a name does not exist, since the object may have been made on another node a moment ago.
	// If there is no leader for a while, it returns an error.
	CatchUp(ctx context.Context) error
	// Current reports whether this node is known to have applied all acknowledged DDL, and all
	// acknowledged changes of Sequence.Epoch. It is cheap.
	Current() bool
	// TryCurrent is AwaitCurrent, except that it returns false without a long wait if the node is cut off.
	TryCurrent(ctx context.Context) bool
	// AwaitCurrent returns nil if the node was current at some moment during the call. If there is no
	// leader for a while, it returns an error.
	AwaitCurrent(ctx context.Context) error
	// Workers leases, renews, releases or lists the worker IDs of a database.
	Workers(ctx context.Context, database engine.OID, q engine.WorkerRequest) ([]engine.LeasedID, error)
	// SequenceUses returns how the sequences of a database are used that somebody has used lately.
	SequenceUses(ctx context.Context, database engine.OID) ([]engine.SequenceUse, error)
	// Replicated returns the position that the log has of a sequence.
	Replicated(id engine.SequenceID) (engine.Position, bool)
	// Checkpoint compacts the log. The next nextval of every sequence reserves anew, as after a
	// CHECKPOINT of PostgreSQL: see scenarios/log_cnt.txt.
	Checkpoint(ctx context.Context) error
}

// Sequence is one sequence of a Backend.
type Sequence interface {
	// NextRun fetches n values or a few more or fewer, but at least one. A fetch is CACHE values,
	// or fewer at the limit of the sequence, and is never split. All values lie below a committed
	// bound before they are returned. It waits while another session has the sequence locked.
	NextRun(ctx context.Context, owner, n uint64) (block sequence.Block, epoch uint64, err error)
	// NextRange fetches n values that follow each other, whatever CACHE says, or as many as are left
	// at the limit. Otherwise it is like NextRun.
	NextRange(ctx context.Context, owner, n uint64) (block sequence.Block, epoch uint64, err error)
	// SetVal sets the position. That is committed when it returns.
	SetVal(ctx context.Context, owner uint64, state sequence.State) (epoch uint64, err error)
	// Replaced returns the exact position that the sequence had before the setval which began an
	// epoch. It returns false if nobody knows it. The audit log needs it.
	Replaced(epoch uint64) (sequence.State, bool)
	// Unused tells the statistics that values which were fetched will not be given to anybody.
	// counted is false for values from a transaction's private position, which the statistics omit.
	Unused(session uint32, b sequence.Block, why engine.SkipReason, counted bool)
	// Took notes that a session took values of a sequence whose runs are kept (engine.Run).
	Took(session uint32, b sequence.Block)
	// Position returns the exact position (SELECT * FROM seq). It does not wait for locks.
	Position(ctx context.Context) (engine.Position, error)
	// Epoch returns the current epoch. Cached values of another epoch are void. It costs one atomic
	// load.
	Epoch() uint64
	// Free returns false if a session other than owner may have the sequence locked. Then owner
	// must not hand out values, not even cached ones. Call AwaitCurrent before it, and Epoch after
	// it. It is cheap.
	Free(owner uint64) bool
	// AwaitFree waits until no other session has the sequence locked. Call AwaitCurrent and Free
	// again after it.
	AwaitFree(ctx context.Context, owner uint64) error
}
