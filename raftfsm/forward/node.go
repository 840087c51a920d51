package forward

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/engine/counters"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
	"seqd/raftfsm/locktable"
	"seqd/raftfsm/peer"
)

// Node is the set of methods that Backend and Server need from the local Raft node.
type Node interface {
	OfflineNode
	ArchiveNode

	// Catalog, Contents, Applied and WaitApplied refer to this node's copy of the replicated state.
	Catalog() *engine.Catalog
	Contents() *engine.Contents
	Format() uint64 // The cluster's format, according to the entries that this node has applied.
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
	// AwaitKeys waits until that copy shows every entry that Applied includes.
	Counters(engine.SequenceID) *counters.Set
	AwaitKeys(context.Context, engine.SequenceID) error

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
	// OutOfSpace reports whether this node waits for disk space, and whether full disks leave the cluster
	// without a leader.
	OutOfSpace() (node, cluster bool)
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
	Positions(ctx context.Context, database engine.OID, oids []engine.OID) ([]engine.Position, error)
	AllocateOID(context.Context) (engine.OID, error)
	// Uses returns the usage statistics that have accumulated since the previous call.
	Uses() []allocator.Use
	Workers(context.Context, engine.OID, engine.WorkerRequest) ([]engine.LeasedID, error)
	// Execute proposes a session's command, provided that the session still holds the listed locks. The state
	// machine executes each request ID at most once.
	Execute(context.Context, codec.Request, allocator.Locks, engine.Command) (engine.Result, error)
	// CheckLocks returns locktable.ErrLocksLost unless the session still holds the listed locks.
	CheckLocks(context.Context, allocator.Locks) error
	Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error)
	AwaitUnlock(ctx context.Context, owner uint64, id engine.SequenceID) error
	Unlock(owner uint64)
	LockTag(ctx context.Context, owner uint64, tag engine.LockTag, r locktable.TagRequest) (bool, error)
	UnlockTag(owner uint64, tag engine.LockTag, exclusive bool)
	LocksReclaimed(node string) error
	LockRows(ctx context.Context, owner uint64, q locktable.RowRequest) (locktable.RowAnswer, error)
	// Announce prompts the followers to apply the Raft log up to index without delay. AnnounceTo does so only if
	// the named follower needs it.
	Announce(index uint64)
	AnnounceTo(node string, index uint64)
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
