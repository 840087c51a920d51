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

// This file has what sessions ask of a node, directly or by way of raftfsm/forward.

// Catalog is the newest applied catalog.
func (n *Node) Catalog() *engine.Catalog { return n.fsm.Catalog() }

// Contents returns the newest applied catalog with the rows of its tables.
func (n *Node) Contents() *engine.Contents { return n.fsm.Contents() }

// Sequence returns the handle of a sequence, nil if there is none.
func (n *Node) Sequence(id engine.SequenceID) *allocator.Sequence { return n.allocator.Sequence(id) }

// Commit makes a transaction's changes durable and visible here, or none of them.
func (n *Node) Commit(ctx context.Context, owner uint64, c *engine.Commit) (engine.Result, error) {
	r, err := n.Execute(ctx, codec.Request{}, allocator.Held{Owner: owner}, codec.Fit(c, n.Format()))
	if err == nil && r.Err != nil {
		err = r.Err
	}
	return r, err
}

// Execute proposes a command for a session that holds the locks in h, and returns the log's answer.
// If a lock was lost, that answer is allocator.ErrLocksLost. The request may come again, to this leader
// or to another one: the log executes it once, and gives the same answer each time. A Commit must have
// been fitted to the cluster's format (codec.Fit).
//
// After a change that other nodes must not miss, Execute returns only when each of them has applied it
// or has lost its grant (lease.Grants).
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

// CheckLocks returns allocator.ErrLocksLost unless a session holds the locks in h.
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

// Uses returns what has happened to sequences since the last call, while this node led.
func (n *Node) Uses() []allocator.Use { return n.allocator.Uses() }

// Replicated returns the position that the log has of a sequence.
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

// sweepWorkers removes worker IDs whose time is over.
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

// Lock keeps everybody but owner from using a sequence until Unlock, on any node, and
// returns its exact position.
func (n *Node) Lock(ctx context.Context, owner uint64, id engine.SequenceID) (engine.Position, error) {
	pos, err := n.allocator.Lock(ctx, owner, id)
	if err == nil {
		err = n.haveAsked(ctx, id)
	}
	return pos, err
}

// haveAsked returns when no node hands out kept values of a locked sequence any more without
// asking the leader first. Kept values are those that a node has in stock, and those that sessions
// have cached. Lock relies on this; allocator/recheck.go says how it works.
func (n *Node) haveAsked(ctx context.Context, id engine.SequenceID) error {
	s := n.allocator.Sequence(id)
	if s == nil || n.grants.Barred() || n.fsm.Format() < 3 {
		return nil // a member that does not know Recheck would not ask either
	}
	unheard, kept, index := s.Unheard()
	if !kept || n.config.Seams.Mistakes.NoRecheck {
		return nil
	}
	if unheard {
		r, err := n.propose(ctx, codec.Request{}, allocator.Held{}, &engine.Recheck{})
		if sqlstate.OutcomeOf(err) == sqlstate.Unknown {
			return allocator.ErrNotServing // A Recheck changes nothing, so the caller can retry.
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

// Rechecked returns the index of the last engine.Recheck that this node has applied, or of a
// snapshot that may have contained one. After it, this node asks the leader once for each sequence
// before it hands out values of it that the node or its sessions have kept.
func (n *Node) Rechecked() uint64 { return n.rechecked.Load() }

// AwaitUnlock waits until nobody but owner has the sequence locked.
func (n *Node) AwaitUnlock(ctx context.Context, owner uint64, id engine.SequenceID) error {
	return n.allocator.AwaitUnlock(ctx, owner, id)
}

// Unlock gives back every lock of owner.
func (n *Node) Unlock(owner uint64) { n.allocator.Unlock(owner) }

// Locks lists the locks that owners hold or wait for. It is empty on a node that does not lead.
func (n *Node) Locks() []engine.LockState { return n.allocator.Locks() }

// LockKey gives owner a key; see allocator.LockKey.
func (n *Node) LockKey(ctx context.Context, owner uint64, key engine.LockKey, r allocator.KeyRequest) (bool, error) {
	return n.allocator.LockKey(ctx, owner, key, r)
}

// UnlockKey gives a key back.
func (n *Node) UnlockKey(owner uint64, key engine.LockKey, exclusive bool) {
	n.allocator.UnlockKey(owner, key, exclusive)
}

// KeysReclaimed records that a node has reclaimed the advisory locks of its sessions.
func (n *Node) KeysReclaimed(node string) error { return n.allocator.KeysReclaimed(node) }

// oids counts the OIDs that this leader gives to new objects. Each leadership begins anew at the
// catalog's next OID, because OIDs that were given out and never committed belong to nobody.
//
// A CREATE that is under way while the leader changes keeps its OID, however. Until it commits,
// the new leader may have given the same OID to something that was dropped again. So each
// leadership among several nodes begins in a range of its own.
type oids struct {
	mu   sync.Mutex
	term uint64 // of the leadership that next belongs to
	next engine.OID
}

// A leadership's range begins oidRange × (1 + term modulo oidTurns) behind the catalog's next OID.
// This assumes that fewer than oidRange CREATEs are under way at a time, and that the leader
// changes fewer than oidTurns times during one of them.
const (
	oidRange = 1 << 10
	oidTurns = 16
)

// AllocateOID returns an OID that no object has or had.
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
			n.oids.next += engine.OID(oidRange * (1 + term%oidTurns))
		}
	}
	oid = max(n.oids.next, oid)
	if oid >= engine.FirstTemporaryOID {
		return 0, sqlstate.New(sqlstate.ProgramLimitExceeded, "no more OIDs are left")
	}
	n.oids.next = oid + 1
	return oid, nil
}

// Checkpoint compacts the log into a snapshot. After it the next nextval of every sequence writes
// to the log, as after a checkpoint of PostgreSQL.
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

// Confirm returns nil if this node was the leader at some moment during the call. That Serving
// says yes is no proof, since a deposed leader may not have heard of its successor yet.
func (n *Node) Confirm(ctx context.Context) error { return n.allocator.Confirm(ctx) }

// Applied is the index of the last log entry that was executed here.
func (n *Node) Applied() uint64 { return n.fsm.Applied() }

// WaitApplied waits until the log entry at index has been executed here.
func (n *Node) WaitApplied(ctx context.Context, index uint64) error {
	return n.fsm.WaitApplied(ctx, index)
}

// Status describes the state of a node.
type Status struct {
	NodeID, ClusterID string
	Leader            string // node ID, "" if unknown
	Serving           bool
	Term              uint64
	LastIndex         uint64 // of the log
	Commit            uint64
	Applied           uint64 // by the state machine
	Snapshot          uint64 // index of the last snapshot
	SnapshotTime      time.Time
	DiskFull          bool // nothing can be written to the log
}

// Refilled returns how many reservations this node has made as leader, and of how many values.
func (n *Node) Refilled() (refills, values uint64) { return n.allocator.Refilled() }

// Status tells how the node is doing.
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

// LockRows answers a request about the locks that a transaction has on tables and rows.
func (n *Node) LockRows(ctx context.Context, owner uint64, q allocator.RowRequest) (allocator.RowAnswer, error) {
	return n.allocator.LockRows(ctx, n, owner, q)
}

// Announce has followers hear soon that the log is committed up to an index. Raft tells them with the next
// entry, or after Timing.Commit. A session there that has a row locked would keep all others waiting so long.
func (n *Node) Announce(index uint64) {
	if told := n.announced.Load(); index > told && n.announced.CompareAndSwap(told, index) {
		go n.raft.Barrier(n.timing.Commit) // an entry without content, for which nobody waits
	}
}
