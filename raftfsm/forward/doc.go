// Package forward lets a session on any node work as if its node led the cluster.
//
// A Backend does what a session asks on this node if the node serves, and asks the
// leader otherwise; which of the two is decided anew for every request, and a
// request that found no leader, or that got lost, is tried again until an answer is
// there, the session gives up, or Config.MaxWait is over. A Server is the leader's
// side of it.
//
// The rules that correctness rests on:
//   - A request for values covers only sessions that wait already, and what comes
//     back for a session that has gone is thrown away. Values that were fetched
//     ahead would be handed out after greater ones of other nodes.
//     (A sequence with order "node" gives that order up: see stock.) A request may be
//     held back for others to join, and a session may ask for all values of a pipeline
//     that has arrived: all of that has begun before the request.
//   - nextval may be repeated at will: a lost value is a gap. What changes anything
//     else carries a request ID, the same one each time, so that the log executes
//     it once; if its outcome can't be learned in time the answer is 40003.
//   - A locked sequence keeps nobody waiting but those who have to: a request for
//     many sessions never waits for a lock, since the lock's holder may be among
//     those whose next request stands behind it.
//   - Sessions use the catalog and their cached values only while the node is current, which
//     needs the leader no more than a few times a second (see grant.go).
//   - Locks live in the leader's memory and can be lost. Every change lists the locks of its session,
//     and fails with 40001 unless the session has held all of them without interruption.
//   - What a session changed has been applied on its own node when it is told so.
package forward

import (
	"context"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
)

// Node is this node.
type Node interface {
	// Catalog, Applied and WaitApplied are of the local state.
	Catalog() *engine.Catalog
	Contents() *engine.Contents
	Format() uint64 // of log entries that every member can read
	Applied() uint64
	WaitApplied(ctx context.Context, index uint64) error

	// Replicated returns the position that the log has of a sequence. It is the exact one if nobody
	// has used the sequence in this leadership.
	Replicated(engine.SequenceID) (engine.Position, bool)

	// Leader returns who leads, as far as this node knows: the node ID and the address of the
	// cluster port, both empty if unknown. The result of LeaderChanged is closed when Leader would
	// answer otherwise than before the call of LeaderChanged.
	Leader() (nodeID, clusterAddr string, isSelf bool)
	LeaderChanged() <-chan struct{}
	// Silence returns how long ago this node heard from a leader, or led.
	Silence() time.Duration
	// Trouble returns why the cluster gets nothing done, "" if this node knows of no trouble.
	Trouble() string
	// Serving tells whether this node leads, and its predecessor can't serve any
	// more. LeaderChanged tells of changes.
	Serving() bool
	// Confirm returns nil if this node was the leader at some moment during the call. That it
	// serves is no proof, since it may not have heard of its successor.
	Confirm(ctx context.Context) error

	// Now reads a clock that goes on while the machine is suspended. Holds tells whether this node
	// leads, and no other node can. Voided returns the last log index that this node has applied
	// and that changed the catalog or ended an epoch; next is closed when there is another one.
	Now() time.Duration
	Holds() bool
	Voided() (index uint64, next <-chan struct{})
	// Rechecked returns the index of the last engine.Recheck that this node has applied. Since
	// then the node must ask the leader once for each sequence whether it is locked.
	Rechecked() uint64

	// On a node that does not serve, the methods that follow fail with allocator.ErrNotServing, or
	// find nothing.

	Sequence(engine.SequenceID) *allocator.Sequence
	AllocateOID(context.Context) (engine.OID, error)
	// Uses returns what has happened to sequences since the last call.
	Uses() []allocator.Use
	Workers(context.Context, engine.OID, engine.WorkerRequest) ([]engine.LeasedID, error)
	// Execute proposes a session's command if the session holds the locks that it lists. The log executes
	// each request ID once.
	Execute(context.Context, codec.Request, allocator.Held, engine.Command) (engine.Result, error)
	// CheckLocks returns allocator.ErrLocksLost unless the session holds the locks that it lists.
	CheckLocks(context.Context, allocator.Held) error
	Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error)
	AwaitUnlock(ctx context.Context, owner uint64, id engine.SequenceID) error
	Unlock(owner uint64)
	LockKey(ctx context.Context, owner uint64, key engine.LockKey, r allocator.KeyRequest) (bool, error)
	UnlockKey(owner uint64, key engine.LockKey, exclusive bool)
	KeysReclaimed(node string) error
	LockRows(ctx context.Context, owner uint64, q allocator.RowRequest) (allocator.RowAnswer, error)
	// Announce has followers apply the log up to an index soon.
	Announce(index uint64)
	Locks() []engine.LockState
	// Grant allows a gateway to hand out values that it has kept (see lease.Grants). The
	// permission begins when the gateway has applied index, covers the epochs that it knows then,
	// and lasts for less than d. applied is what the gateway has applied.
	Grant(ctx context.Context, gateway, applied uint64) (index uint64, d time.Duration, err error)
	// Checkpoint works on every node.
	Checkpoint(context.Context) error
}

// Client calls a Server (see peer.Client). Its errors are the Server's own, peer.ErrNotSent or
// peer.ErrLost.
type Client interface {
	Call(ctx context.Context, kind byte, body []byte) ([]byte, error)
}

// errNoLeader says that nothing happened, because no leader could be asked. It adds the reason if
// that is known.
func (b *Backend) errNoLeader(cause error) *sqlstate.Error {
	e := sqlstate.New(sqlstate.CannotConnectNow, "the leader of the cluster cannot be reached at the moment").
		WithHint("Try again in a moment. A cluster has a leader while more than half of its voting nodes run and reach each other.")
	if why := b.node.Trouble(); why != "" {
		e = e.WithDetail("%s.", why)
	}
	if sqlstate.OutcomeOf(cause) != sqlstate.Unknown { // operation.outcome decides whether that matters
		e.Cause = cause
	}
	return e
}

func errNoSequence(id engine.SequenceID) *sqlstate.Error {
	return sqlstate.Errorf(sqlstate.UndefinedTable, "could not open relation with OID %d", id.Sequence)
}
