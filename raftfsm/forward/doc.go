// Package forward lets a session on any node work as if that node were the leader.
//
// A Backend executes each request locally if this node is the serving leader, and forwards it to the leader
// otherwise. A request that finds no leader is retried, and so is a lost one if the table Requests allows it. The
// retries stop when the request is answered, the session cancels it, or its time is up (see retry.go). A Server
// answers forwarded requests on the leader.
//
// To follow a nextval call, start at Sequence.StartBlock. Three mechanisms are shared by all kinds of request that need
// them: Backend.retry resends requests, sendBatches sends the batches of a gather.Queue, and nodeCache holds prefetched
// values.
//
// # Terms
//
//   - A gateway is the server process of a node that forwards requests. Its random ID changes on every restart.
//   - An owner is the number that identifies a session, for example as the holder of a lock.
//   - A fetch is the block of up to CACHE values that one nextval call takes from a sequence.
//   - An epoch is the log index of the last command that set a sequence's position, such as setval.
//
// # Invariants
//
//   - A node requests values only for nextval calls that are already waiting. It discards values that arrive for a
//     canceled call. Prefetching would break the order of values: a prefetched value could be returned after
//     another node has returned a later one. Sequences with order=node give up this ordering guarantee (see
//     nodeCache).
//   - A request for values may be delayed so that more sessions can join it. It may also cover all nextval calls in
//     a client's pipeline. Both are safe, because every call began before the request was sent.
//   - nextval can be retried freely, because a lost value is only a gap. A command such as setval or a commit must
//     be executed at most once, so all of its retries carry the same request ID. If the outcome of a command cannot
//     be determined in time, the client gets 40003 (statement_completion_unknown).
//   - A batch of requests from several sessions never waits for a lock. Otherwise it could block the lock holder,
//     whose own request may be in the next batch.
//   - Sessions use the catalog and their cached values only while the node is known to be up to date. This check
//     costs only a few requests to the leader per second (see cache_lease.go).
//     A sequence with the label option "offline" is the exception: its cached values need only the offline lease
//     (see offline.go).
//   - Locks exist only in the leader's memory and can be lost. Every request for a change therefore lists the
//     session's locks. The request fails with 40001 (serialization_failure) unless the session has held all of them
//     without interruption.
//   - A session's change is applied on its own node before the change is acknowledged (read-your-writes). Keyed
//     allocations are the exception: Backend.Counters catches up with the leader instead.
package forward

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/peer"
)

// Node is the set of methods that Backend and Server need from the local Raft node.
type Node interface {
	OfflineNode
	ArchiveNode

	// Catalog, Contents, Applied and WaitApplied refer to this node's copy of the replicated state.
	Catalog() *engine.Catalog
	Contents() *engine.Contents
	Format() uint64 // The log format version that every member can read.
	Applied() uint64
	WaitApplied(ctx context.Context, index uint64) error
	// Visible returns the index of the last log entry that readers on this node can see. A reply carries this index
	// rather than Applied, because the reply may depend on an entry that is still being applied.
	Visible() uint64
	// Latest is like Visible, but also covers the entries that have overtaken a commit which is still being applied.
	Latest() uint64

	// Replicated returns a sequence's position as stored in the Raft log. The sequence resumes there after a crash.
	// For a sequence that the current leader has not used yet, this is also the exact current position.
	Replicated(engine.SequenceID) (engine.Position, bool)
	// Counters returns this node's copy of the keys and requests of a sequence.
	Counters(engine.SequenceID) *counters.Set

	// Leader returns the node ID and cluster address of the leader, or empty strings if the leader is unknown.
	// LeaderChanged returns a channel that is closed the next time the result of Leader changes.
	Leader() (nodeID, clusterAddr string, isSelf bool)
	LeaderChanged() <-chan struct{}
	// Term returns the latest Raft term that this node knows of.
	Term() uint64
	// Silence returns the time since this node last heard from a leader or was the leader itself.
	Silence() time.Duration
	// Health reports whether this node can allocate values, and if not, why. The channel from LeaderChanged is also
	// closed when the reason peer.ReasonLeaderUnreachable begins or ends.
	Health() peer.Health
	// Available reports whether this node can allocate values, even if it has not caught up since its start.
	Available() bool
	// DiskDelay returns the time that slow disks add to each commit, or 0 if they are not slow.
	DiskDelay() time.Duration
	// Stranded reports whether this node cannot allocate values although other nodes possibly can.
	Stranded() bool
	// Require reports that statements cannot run until this node has applied the given index.
	Require(index uint64)
	// Serving reports whether this node is the leader and the previous leader's lease has expired. The channel from
	// LeaderChanged is also closed when this result changes.
	Serving() bool
	// Confirm returns nil if this node was the leader at some moment during the call. This is a stronger check than
	// the Serving method, which can still return true on a deposed leader.
	Confirm(ctx context.Context) error

	// Now reads a monotonic clock that keeps running while the machine is suspended.
	//
	// Holds reports whether this node holds the leader lease.
	//
	// LastInvalidation returns the log index of the last applied entry that changed the catalog or invalidated
	// cached values, as setval does. The returned channel is closed when another such entry is applied.
	Now() time.Duration
	Holds() bool
	LastInvalidation() (index uint64, next <-chan struct{})
	// Rechecked returns the log index of the last engine.Recheck entry that this node has applied. Such an entry
	// announces that a sequence may have been locked. Before the node uses cached values of any sequence again, it
	// must ask the leader whether that sequence is locked.
	Rechecked() uint64
	// WallTime returns the time that time-ordered sequences follow, in milliseconds since 1970.
	WallTime(context.Context) (int64, error)

	// The following methods work only on the serving leader. On other nodes they fail with allocator.ErrNotServing
	// or return an empty result. The exception is the Sequence method, which returns a handle on any node.

	Sequence(engine.SequenceID) *allocator.Sequence
	AllocateOID(context.Context) (engine.OID, error)
	// Uses returns the usage statistics that have accumulated since the previous call.
	Uses() []allocator.Use
	Workers(context.Context, engine.OID, engine.WorkerRequest) ([]engine.LeasedID, error)
	// Execute proposes a session's command, provided that the session still holds the listed locks. The state
	// machine executes each request ID at most once.
	Execute(context.Context, codec.Request, allocator.Held, engine.Command) (engine.Result, error)
	// CheckLocks returns allocator.ErrLocksLost unless the session still holds the listed locks.
	CheckLocks(context.Context, allocator.Held) error
	Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error)
	AwaitUnlock(ctx context.Context, owner uint64, id engine.SequenceID) error
	Unlock(owner uint64)
	LockTag(ctx context.Context, owner uint64, tag engine.LockTag, r allocator.TagRequest) (bool, error)
	UnlockTag(owner uint64, tag engine.LockTag, exclusive bool)
	LocksReclaimed(node string) error
	LockRows(ctx context.Context, owner uint64, q allocator.RowRequest) (allocator.RowAnswer, error)
	// Announce prompts the followers to apply the Raft log up to index without delay.
	Announce(index uint64)
	Locks() []engine.LockState
	// IssueCacheLease allows a follower to use its catalog and cached values for a limited time (see
	// lease.CacheLeases). The arguments are the ID of the follower's process and the log index that the follower
	// has applied so far. The lease becomes valid once the follower has applied the returned index. The follower
	// must stop using the lease before the duration d has passed.
	IssueCacheLease(ctx context.Context, gateway, applied uint64) (index uint64, d time.Duration, err error)
	// Checkpoint compacts the local Raft log. It works on any node, not only on the leader.
	Checkpoint(context.Context) error
}

// Client sends requests to a Server on another node (see peer.Client). A failed call returns peer.ErrNotSent,
// peer.ErrLost, or the error that the Server returned.
type Client interface {
	Call(ctx context.Context, kind byte, body []byte) ([]byte, error)
}

// errNoLeader returns the error for a request that could not reach a leader. It includes the reason for the outage,
// if this node knows it.
func (b *Backend) errNoLeader(cause error) *sqlstate.Error {
	h, message := b.node.Health(), "could not reach the cluster leader"
	hint := "Try again in a moment. The cluster can elect a leader only if a quorum (a majority of its voting nodes) is running and connected."
	switch h.Reason {
	case peer.ReasonDiskHung:
		message, hint = "the disk of this node does not respond", "Check the storage of the data directory."
	case peer.ReasonFenced:
		return sqlstate.New(sqlstate.CannotConnectNow, "the cluster is fenced, because its archive has newer data").
			WithDetail("%s.", h.Detail).WithHint("Connect to the cluster that has the newer data, or restore it from the archive.")
	case peer.ReasonArchive:
		message, hint = "the cluster leader is waiting for the archive", "Run seqd health to see the cause."
	case peer.ReasonBehind:
		message, hint = "this node has not caught up with the cluster leader", "Try again in a moment. If the error persists, check the network from the leader to this node."
	}
	e := sqlstate.New(sqlstate.CannotConnectNow, message).WithHint("%s To connect to a node that can serve, list all nodes in the "+
		"connection string and add target_session_attrs=read-write (JDBC: targetServerType=primary).", hint)
	if !h.OK() {
		e = e.WithDetail("%s.", h.Detail)
	}
	// Do not attach a cause that says that the request's outcome is unknown. That warning matters only for requests
	// that change state, and policy.outcome adds it to their errors separately.
	if sqlstate.OutcomeOf(cause) != sqlstate.Unknown {
		e.Cause = cause
	}
	return e
}

func errInvalidRequest(kind byte, cause error) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.ProtocolViolation, "invalid request of type %d from another node: %w", kind, cause)
}

func errNoSequence(id engine.SequenceID) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.UndefinedTable, "could not open relation with OID %d", id.Sequence)
}
