package node

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/raftfsm"
	"seqd/raftfsm/allocator"
	"seqd/raftfsm/codec"
)

// This file contains the methods that sessions call on a node, either directly or through raftfsm/forward.

// Catalog returns the latest catalog that this node has applied from the Raft log.
func (n *Node) Catalog() *engine.Catalog { return n.fsm.Catalog() }

// Contents returns the most recently applied catalog together with the rows of its tables.
func (n *Node) Contents() *engine.Contents { return n.fsm.Contents() }

// Sequence returns the handle of a sequence, or nil if the sequence does not exist.
func (n *Node) Sequence(id engine.SequenceID) *allocator.Sequence { return n.allocator.Sequence(id) }

// Commit atomically makes a transaction's changes durable, and visible on this node.
func (n *Node) Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error) {
	r, err := n.Execute(ctx, codec.Request{}, allocator.Held{Owner: owner}, codec.Fit(c, n.Format()))
	if err == nil && r.Err != nil {
		err = r.Err
	}
	return r, err
}

// Execute proposes a command on behalf of a session that holds the locks in h, and returns the result of applying
// it. If a lock was lost, the result's error is allocator.ErrLocksLost. The request may be retried, on this leader
// or on another: the state machine executes it once and returns the same result every time. An engine.Commit must
// already have been converted to the cluster's log format with codec.Fit.
//
// If the change invalidates state that other nodes cache, Execute returns only after each node has applied the
// change or its cache lease has expired.
func (n *Node) Execute(ctx context.Context, id codec.Request, h allocator.Held, c engine.Command) (engine.Result, error) {
	var r raftfsm.Response
	var err error
	propose := func(ctx context.Context, c engine.Command) (_ engine.Result, err error) {
		r, err = n.propose(ctx, id, h, c)
		return r.Result, err
	}
	switch c := c.(type) {
	case *engine.Commit:
		if n.config.Seams.Mistakes.OldMoves && len(c.Rows) == 0 {
			h = allocator.Held{}
			_, err = propose(ctx, c)
			break
		}
		_, err = n.allocator.Commit(ctx, h.Owner, c, func(c *engine.Commit) (engine.Result, error) { return propose(ctx, c) })
	case *engine.CreateDatabase:
		_, err = n.allocator.Branch(ctx, c, func(c *engine.CreateDatabase) (engine.Result, error) { return propose(context.Background(), c) })
	default:
		_, err = propose(ctx, c)
	}
	if err != nil {
		return engine.Result{}, err
	}
	return r.Result, n.awaitNodes(r)
}

// CheckLocks returns allocator.ErrLocksLost unless the session still holds the locks in h.
func (n *Node) CheckLocks(ctx context.Context, h allocator.Held) error {
	if err := n.allocator.Confirm(ctx); err != nil {
		return err
	}
	unpin, err := n.allocator.Pin(h, nil)
	if err == nil {
		unpin(0)
	}
	return err
}

// Uses returns the usage statistics of sequences that this node has collected as leader since the previous call.
func (n *Node) Uses() []allocator.Use { return n.allocator.Uses() }

// Replicated returns the position of a sequence that is stored in the Raft log, which is where the sequence resumes
// after a crash. It returns false if the sequence does not exist.
func (n *Node) Replicated(id engine.SequenceID) (engine.Position, bool) {
	_, pos, ok := n.fsm.Sequence(id)
	return pos, ok
}

// Workers leases, renews, releases or lists worker IDs.
func (n *Node) Workers(ctx context.Context, database engine.OID, q engine.WorkerRequest) ([]engine.LeasedID, error) {
	if !n.Serving() {
		return nil, allocator.ErrNotServing
	}
	return n.workers.Do(ctx, database, q)
}

// sweepWorkers periodically removes expired worker ID leases, until this node stops serving as leader.
func (n *Node) sweepWorkers(l *leadership) {
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			n.workers.Sweep()
		case <-l.stop:
			return
		}
	}
}

const sweepEvery = 10 * time.Second

// Lock locks a sequence for the session identified by owner, and returns the sequence's current position. No other
// session, on any node, can use the sequence until Unlock is called.
func (n *Node) Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error) {
	pos, err := n.allocator.Lock(ctx, owner, id)
	if err == nil {
		err = n.awaitRecheck(ctx, id)
	}
	return pos, err
}

// awaitRecheck waits until no node can return cached values of a locked sequence without first checking with the
// leader. This covers both node caches and session caches. See allocator/recheck.go for the protocol.
func (n *Node) awaitRecheck(ctx context.Context, id engine.SequenceID) error {
	s := n.allocator.Sequence(id)
	if s == nil || n.grants.Disabled() || n.fsm.Format() < 3 {
		return nil // There are no other nodes, or the cluster's log format is too old to support engine.Recheck entries.
	}
	unheard, kept, index := s.NeedsRecheck()
	if !kept || n.config.Seams.Mistakes.NoRecheck {
		return nil
	}
	if unheard {
		r, err := n.propose(ctx, codec.Request{}, allocator.Held{}, &engine.Recheck{})
		if sqlstate.OutcomeOf(err) == sqlstate.Unknown {
			// An engine.Recheck entry changes no data, so the caller can safely retry even if it was committed.
			return allocator.ErrNotServing
		}
		if err != nil {
			return err
		}
		index = r.Index
	}
	if !n.awaitApplied(index) {
		return allocator.ErrNotServing
	}
	return nil
}

// Rechecked returns the log index of the last engine.Recheck entry that this node has applied, or of a snapshot
// that may have contained one. Such an entry announces that a sequence may have been locked. Before the node
// returns cached values of any sequence again, it must ask the leader whether that sequence is locked.
func (n *Node) Rechecked() uint64 { return n.rechecked.Load() }

// AwaitUnlock waits until no other session holds the sequence's lock. The argument owner identifies the calling
// session.
func (n *Node) AwaitUnlock(ctx context.Context, owner uint64, id engine.SequenceID) error {
	return n.allocator.AwaitUnlock(ctx, owner, id)
}

// Unlock releases all sequence locks of a session.
func (n *Node) Unlock(owner uint64) { n.allocator.Unlock(owner) }

// Locks lists the locks that are held or awaited. The list is empty unless this node is the leader.
func (n *Node) Locks() []engine.LockState { return n.allocator.Locks() }

// LockKey acquires an advisory lock for a session. See allocator.Allocator.LockKey.
func (n *Node) LockKey(ctx context.Context, owner uint64, key engine.LockKey, r allocator.KeyRequest) (bool, error) {
	return n.allocator.LockKey(ctx, owner, key, r)
}

// UnlockKey releases an advisory lock.
func (n *Node) UnlockKey(owner uint64, key engine.LockKey, exclusive bool) {
	n.allocator.UnlockKey(owner, key, exclusive)
}

// KeysReclaimed records that a node has reacquired its sessions' advisory locks from this leader after a leader
// change.
func (n *Node) KeysReclaimed(node string) error { return n.allocator.KeysReclaimed(node) }

// oids is the counter from which the leader assigns OIDs to new objects. Each new leader restarts the counter from
// the catalog's next OID, because OIDs that were assigned but never committed are unused.
//
// However, a CREATE statement that is in progress during a leader change keeps the OID that it already has. Before
// it commits, the new leader could assign the same OID to another object and drop that object again. The OID would
// then be used twice without a conflict being detected. To prevent this, each new leader of a multi-node cluster
// starts in a different range of OIDs.
type oids struct {
	mu   sync.Mutex
	term uint64 // Raft term in which the counter was last restarted.
	next engine.OID
}

// A new leader's first OID is the catalog's next OID plus oidRange × (1 + term mod oidRangeCount). This avoids
// OIDs that an earlier leader gave to CREATE statements that are still in progress, under two assumptions. Fewer
// than oidRange such statements are in progress at once, and the leader changes fewer than oidRangeCount times
// during any one of them.
const (
	oidRange      = 1 << 10
	oidRangeCount = 16
)

// AllocateOID returns an OID that no object has ever used.
func (n *Node) AllocateOID(context.Context) (engine.OID, error) {
	if n.gate.current() == 0 {
		return 0, allocator.ErrNotServing
	}
	n.oids.mu.Lock()
	defer n.oids.mu.Unlock()
	oid := n.Catalog().NextOID()
	if term := n.gate.current(); term != n.oids.term {
		n.oids.term, n.oids.next = term, oid
		if len(n.raft.GetConfiguration().Configuration().Servers) > 1 {
			n.oids.next += engine.OID(oidRange * (1 + term%oidRangeCount))
		}
	}
	oid = max(n.oids.next, oid)
	if oid >= engine.FirstTemporaryOID {
		return 0, sqlstate.New(sqlstate.ProgramLimitExceeded, "all OIDs have been used")
	}
	n.oids.next = oid + 1
	return oid, nil
}

// Checkpoint compacts the Raft log into a snapshot. As in PostgreSQL, the first nextval of each sequence after a
// checkpoint writes to the log.
func (n *Node) Checkpoint(ctx context.Context) error {
	if err := n.disk.check(); err != nil {
		return err
	}
	if err := n.snapshot(); err != nil {
		return sqlstate.Errorf(sqlstate.IOError, "checkpoint request failed: %w", err)
	}
	n.allocator.Checkpoint()
	return nil
}

func (n *Node) snapshot() error {
	err := n.await(func() error { return n.raft.Snapshot().Error() }, nil)
	if errors.Is(err, raft.ErrNothingNewToSnapshot) || err != nil && strings.Contains(err.Error(), errSuperseded.Error()) {
		return nil
	}
	return err
}

// Confirm returns nil if this node was the leader at some point during the call. A true result from the Serving
// method does not prove this, because a deposed leader may not have learned of the new leader yet.
func (n *Node) Confirm(ctx context.Context) error { return n.allocator.Confirm(ctx) }

// Applied returns the index of the last log entry applied on this node.
func (n *Node) Applied() uint64 { return n.fsm.Applied() }

// WaitApplied waits until this node has applied the log entry at index.
func (n *Node) WaitApplied(ctx context.Context, index uint64) error {
	return n.fsm.WaitApplied(ctx, index)
}

// Status describes the state of a node.
type Status struct {
	NodeID, ClusterID string
	Leader            string // The leader's node ID; empty if unknown.
	Serving           bool
	Term              uint64
	LastIndex         uint64 // Index of the last entry in the Raft log.
	Commit            uint64
	Applied           uint64 // Index of the last entry applied by the state machine.
	Snapshot          uint64 // Index of the last snapshot.
	SnapshotTime      time.Time
	DiskFull          bool // The Raft log cannot be written for lack of disk space.
}

// Refilled returns the number of reservations that this node has made as leader, and the total number of values in
// them.
func (n *Node) Refilled() (refills, values uint64) { return n.allocator.Refilled() }

// Status returns the current state of the node.
func (n *Node) Status() Status {
	_, leader := n.raft.LeaderWithID()
	s := Status{
		NodeID: n.identity.Node, ClusterID: n.identity.Cluster, Leader: string(leader),
		Serving: n.gate.current() != 0, Term: n.raft.CurrentTerm(),
		LastIndex: n.raft.LastIndex(), Commit: n.raft.CommitIndex(), Applied: n.fsm.Applied(), DiskFull: n.diskFull(),
	}
	if list, err := n.snapshots.List(); err == nil && len(list) > 0 {
		s.Snapshot, s.SnapshotTime = list[0].Index, snapshotTime(list[0])
	}
	return s
}

// LockRows handles a request that acquires or releases a transaction's table and row locks.
func (n *Node) LockRows(ctx context.Context, owner uint64, q allocator.RowRequest) (allocator.RowAnswer, error) {
	return n.allocator.LockRows(ctx, n, owner, q)
}

// Announce makes followers learn promptly that the log is committed up to index. Without this call, Raft would send
// the commit index only with the next entry, or after the delay Timing.Commit. A session on a follower may be
// waiting for that index while it holds a row lock, and would block other sessions for the whole delay.
func (n *Node) Announce(index uint64) {
	if last := n.announced.Load(); index > last && n.announced.CompareAndSwap(last, index) {
		go n.raft.Barrier(n.timing.Commit) // Append an empty entry without waiting for it.
	}
}
