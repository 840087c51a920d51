package registry

import (
	"fmt"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/pgtypes"
)

// transactionIDs assigns and tracks the transaction IDs of one node. A transaction gets an ID when it first changes
// something or asks for its ID.
//
// The IDs that clients see must increase across nodes and restarts, whatever the clocks say. The commit of a
// transaction that has asked for its ID therefore stores it, and the methods here receive the highest stored
// ID as "floor".
type transactionIDs struct {
	mu      sync.Mutex
	first   uint64 // Smallest ID whose outcome is still known.
	next    uint64 // Next ID to assign.
	running map[uint64]struct{}
	last    uint64                      // Largest ID of a finished transaction.
	failed  map[uint64]sqlstate.Outcome // Transactions that aborted or whose outcome is unknown.
	order   []uint64                    // The IDs in the map above, oldest first.
	skipped []idRange                   // The IDs that this node has skipped, in ascending order.
	// The IDs from rankedFrom on were assigned while the node had this rank among this many nodes.
	rank, nodes int
	rankedFrom  uint64
	// snapshot caches the result of Finished. It is nil after a transaction has finished.
	snapshot atomic.Pointer[pgtypes.Snapshot]
}

// idRange holds the transaction IDs from first up to, but not including, end.
type idRange struct{ first, end uint64 }

// maxSkipped is the number of skipped ranges that are remembered. pg_xact_status returns NULL for older transactions.
const maxSkipped = 100_000

// maxClockLead is the time by which pg_xact_status assumes that the clock of another node can be ahead.
const maxClockLead = 24 * time.Hour

// maxAborted is the number of aborted transactions that are remembered. pg_xact_status returns NULL for older
// transactions.
const maxAborted = 10_000

// begin sets the first transaction ID to the current time in Unix microseconds. IDs therefore usually increase even if
// the floor is unknown, as after an upgrade or after loading a dump.
func (t *transactionIDs) begin(now time.Time) {
	t.first = uint64(now.UnixMicro())
	t.next = t.first
	t.last = t.first - 1
	t.running = map[uint64]struct{}{}
	t.failed = map[uint64]sqlstate.Outcome{}
}

func (t *transactionIDs) assign() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.assignLocked()
}

func (t *transactionIDs) assignLocked() uint64 {
	id := t.next
	t.next++
	t.running[id] = struct{}{}
	return id
}

// skipTo raises the next ID to at least next. The caller must hold t.mu.
func (t *transactionIDs) skipTo(next uint64) {
	if next <= t.next {
		return
	}

	if n := len(t.skipped); n > 0 && t.skipped[n-1].end == t.next {
		t.skipped[n-1].end = next
	} else {
		t.skipped = append(t.skipped, idRange{t.next, next})
		if n == maxSkipped {
			t.first = max(t.first, t.skipped[0].end)
			t.skipped = t.skipped[1:]
		}
	}

	t.next = next
}

// setRank records the node's current rank. The caller must hold t.mu.
func (t *transactionIDs) setRank(rank, nodes int) {
	if rank != t.rank || nodes != t.nodes {
		t.rank = rank
		t.nodes = nodes
		t.rankedFrom = t.next
	}
}

func (t *transactionIDs) wasSkipped(id uint64) bool {
	i := sort.Search(len(t.skipped), func(i int) bool { return t.skipped[i].end > id })
	return i < len(t.skipped) && t.skipped[i].first <= id
}

// show returns the ID under which a client sees its transaction. The transaction's ID so far is id, which may be 0. It
// is replaced if another node, or an earlier run of this one, may have used a higher one.
//
// In a cluster, the result modulo the number of nodes is the node's rank, so two nodes do not return the same ID. It
// also follows the clock, because the floor lacks the IDs of aborted transactions and of older releases.
func (t *transactionIDs) show(id, floor uint64, rank, nodes int, now time.Time) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.setRank(rank, nodes)
	t.skipTo(floor + 1)

	if n := uint64(nodes); n > 1 {
		next := max(t.next, uint64(now.UnixMicro()))
		t.skipTo(next + (n+uint64(rank)-next%n)%n)
	} else if id != 0 && (len(t.skipped) == 0 || id >= t.skipped[len(t.skipped)-1].end) {
		return id
	}

	delete(t.running, id)
	t.snapshot.Store(nil)
	return t.assignLocked()
}

// end records a transaction's outcome. Later calls for the same ID are ignored.
func (t *transactionIDs) end(id uint64, outcome sqlstate.Outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if _, ok := t.running[id]; !ok {
		return
	}

	delete(t.running, id)
	t.last = max(t.last, id)
	t.snapshot.Store(nil)

	if outcome == sqlstate.Committed {
		return
	}

	t.failed[id] = outcome
	t.order = append(t.order, id)
	if len(t.order) > maxAborted {
		t.first = max(t.first, t.order[0]+1)
		delete(t.failed, t.order[0])
		t.order = slices.Delete(t.order, 0, 1)
	}
}

// rank returns this node's position among the nodes of the cluster, and their number.
func (r *Registry) rank() (rank, nodes int) {
	if r.Rank == nil {
		return 0, 1
	}
	return r.Rank()
}

// HasOtherNodes reports whether the cluster has more than one node.
func (r *Registry) HasOtherNodes() bool {
	_, nodes := r.rank()
	return nodes > 1
}

// TransactionStatus implements query.Host. The status of another node's transaction is unknown.
func (r *Registry) TransactionStatus(id uint64) (string, error) {
	rank, nodes := r.rank()
	t := &r.xids

	t.mu.Lock()
	defer t.mu.Unlock()

	t.setRank(rank, nodes)
	_, running := t.running[id]
	switch {
	case id == 0, id >= t.next && nodes > 1 && id < uint64(time.Now().Add(maxClockLead).UnixMicro()):
		return "", nil
	case id >= t.next:
		return "", sqlstate.Errorf(sqlstate.InvalidParameterValue, "transaction ID %d is in the future", id)
	case uint32(id) == 1, uint32(id) == 2: // PostgreSQL's BootstrapTransactionId and FrozenTransactionId.
		return "committed", nil
	case nodes > 1 && id >= t.rankedFrom && id%uint64(nodes) != uint64(rank):
		return "", nil
	case running:
		return "in progress", nil
	case t.failed[id] == sqlstate.NotCommitted:
		return "aborted", nil
	case id < t.first, t.failed[id] == sqlstate.Unknown, t.wasSkipped(id):
		return "", nil
	}

	return "committed", nil
}

// Finished returns a snapshot of the transactions that have finished on this node, which must not be modified. Its list
// is not sorted. Every ID that this node assigns later is at least its Max, which is above floor.
func (r *Registry) Finished(floor uint64) *pgtypes.Snapshot {
	t := &r.xids
	if s := t.snapshot.Load(); s != nil && s.Max > floor {
		return s
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	return t.finished(floor)
}

// Extend is like Finished, but returns s if a transaction has finished on this node since Finished returned s.
func (r *Registry) Extend(s *pgtypes.Snapshot, floor uint64) *pgtypes.Snapshot {
	if s.Max > floor {
		return s
	}

	t := &r.xids

	t.mu.Lock()
	defer t.mu.Unlock()

	if t.snapshot.Load() != s {
		return s
	}

	return t.finished(floor)
}

// finished implements Finished. The caller must hold t.mu.
func (t *transactionIDs) finished(floor uint64) *pgtypes.Snapshot {
	t.skipTo(floor + 1)
	t.last = max(t.last, floor)
	s := &pgtypes.Snapshot{Min: t.last + 1, Max: t.last + 1}
	for id := range t.running {
		s.Min = min(s.Min, id)
		if id < s.Max {
			s.Running = append(s.Running, id)
		}
	}

	t.snapshot.Store(s)
	return s
}

// BeginTransaction assigns an ID to the session's transaction, and returns it.
func (e *Entry) BeginTransaction() uint64 {
	id := e.registry.xids.assign()
	e.setTransactionID(id)
	return id
}

// ShowTransaction returns the ID of the session's transaction when the client first asks for it. The ID is above every
// ID up to floor that another node has assigned, so it can differ from the result of BeginTransaction.
func (e *Entry) ShowTransaction(floor uint64) uint64 {
	rank, nodes := e.registry.rank()
	id := e.registry.xids.show(e.xid, floor, rank, nodes, time.Now())
	e.setTransactionID(id)
	return id
}

// EndTransaction records the outcome of the session's transaction, if it has an ID that has not ended yet.
func (e *Entry) EndTransaction(outcome sqlstate.Outcome) {
	if id := e.xid; id != 0 {
		e.registry.xids.end(id, outcome)
		e.setTransactionID(0)
	}
}

func (e *Entry) setTransactionID(id uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.xid = id
}

// exportedSnapshot is a snapshot that a transaction has exported to other sessions on the same node. Parallel
// pg_dump uses this feature.
type exportedSnapshot struct {
	database engine.OID
	finished *pgtypes.Snapshot
	contents *engine.Contents
}

// ExportSnapshot makes a snapshot available to other sessions until ForgetSnapshots is called, and returns its ID. The
// snapshot is the nth that the transaction exports.
func (e *Entry) ExportSnapshot(finished *pgtypes.Snapshot, contents *engine.Contents, n int) string {
	r := e.registry
	r.mu.Lock()
	defer r.mu.Unlock()

	r.exported++
	id := fmt.Sprintf("%08X-%08X-%d", uint32(e.pid), r.exported, n)
	r.snapshots[id] = exportedSnapshot{e.database, finished, contents}
	return id
}

// ImportSnapshot returns a snapshot that a session of the same database has exported.
func (e *Entry) ImportSnapshot(id string) (*pgtypes.Snapshot, *engine.Contents, error) {
	e.registry.mu.Lock()
	x, ok := e.registry.snapshots[id]
	e.registry.mu.Unlock()

	switch {
	case !ok:
		return nil, nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid snapshot identifier: \"%s\"", id)
	case x.database != e.database:
		return nil, nil, sqlstate.New(sqlstate.FeatureNotSupported,
			"cannot import a snapshot from a different database")
	}

	return x.finished, x.contents, nil
}

// ForgetSnapshots removes the snapshots that a transaction has exported.
func (e *Entry) ForgetSnapshots(ids []string) {
	if len(ids) == 0 {
		return
	}

	e.registry.mu.Lock()
	defer e.registry.mu.Unlock()

	for _, id := range ids {
		delete(e.registry.snapshots, id)
	}
}
