package registry

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"seqd/engine"
	"seqd/engine/sql/pgtypes"
	"seqd/protocol/sqlstate"
)

// transactionIDs assigns and tracks the transaction IDs of one node. A transaction gets an ID when it first changes
// something or asks for its ID.
type transactionIDs struct {
	mu      sync.Mutex
	first   uint64 // Smallest ID whose outcome is still known.
	next    uint64 // Next ID to assign.
	running map[uint64]struct{}
	last    uint64                      // Largest ID of a finished transaction.
	failed  map[uint64]sqlstate.Outcome // Transactions that aborted or whose outcome is unknown.
	order   []uint64                    // The IDs in the map above, oldest first.
}

// maxAborted is the number of aborted transactions that are remembered. pg_xact_status returns NULL for older
// transactions.
const maxAborted = 10_000

// begin sets the first transaction ID to the current time in Unix microseconds. IDs therefore keep increasing
// across a restart, provided that the server assigns fewer than a million per second.
func (t *transactionIDs) begin(now time.Time) {
	t.first = uint64(now.UnixMicro())
	t.next, t.last = t.first, t.first-1
	t.running, t.failed = map[uint64]struct{}{}, map[uint64]sqlstate.Outcome{}
}

func (t *transactionIDs) assign() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	id := t.next
	t.next++
	t.running[id] = struct{}{}
	return id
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

// TransactionStatus implements query.Host.
func (r *Registry) TransactionStatus(id uint64) (string, error) {
	t := &r.xids
	t.mu.Lock()
	defer t.mu.Unlock()
	_, running := t.running[id]
	switch {
	case id == 0:
		return "", nil
	case id >= t.next:
		return "", sqlstate.Errorf(sqlstate.InvalidParameterValue, "transaction ID %d is in the future", id)
	case uint32(id) == 1, uint32(id) == 2: // PostgreSQL's BootstrapTransactionId and FrozenTransactionId.
		return "committed", nil
	case running:
		return "in progress", nil
	case t.failed[id] == sqlstate.NotCommitted:
		return "aborted", nil
	case id < t.first, t.failed[id] == sqlstate.Unknown:
		return "", nil
	}
	return "committed", nil
}

// Snapshot implements query.Host. It returns a snapshot of the transaction IDs that are in progress on this node.
// The parameter "own" is the caller's transaction ID, which is left out of the snapshot's list.
func (r *Registry) Snapshot(own uint64) pgtypes.Snapshot {
	t := &r.xids
	t.mu.Lock()
	defer t.mu.Unlock()
	snapshot := pgtypes.Snapshot{Min: t.last + 1, Max: t.last + 1}
	for id := range t.running {
		snapshot.Min = min(snapshot.Min, id)
		if id < snapshot.Max && id != own {
			snapshot.Running = append(snapshot.Running, id)
		}
	}
	slices.Sort(snapshot.Running)
	return snapshot
}

// BeginTransaction assigns an ID to the session's transaction, and returns it.
func (e *Entry) BeginTransaction() uint64 {
	id := e.registry.xids.assign()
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
	contents *engine.Contents
}

// ExportSnapshot makes a snapshot available to other sessions until ForgetSnapshots is called, and returns its ID. The
// snapshot is the nth that the transaction exports.
func (e *Entry) ExportSnapshot(contents *engine.Contents, n int) string {
	r := e.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	r.exported++
	id := fmt.Sprintf("%08X-%08X-%d", uint32(e.pid), r.exported, n)
	r.snapshots[id] = exportedSnapshot{e.database, contents}
	return id
}

// ImportSnapshot returns a snapshot that a session of the same database has exported.
func (e *Entry) ImportSnapshot(id string) (*engine.Contents, error) {
	e.registry.mu.Lock()
	x, ok := e.registry.snapshots[id]
	e.registry.mu.Unlock()
	switch {
	case !ok:
		return nil, sqlstate.Errorf(sqlstate.InvalidParameterValue, "invalid snapshot identifier: \"%s\"", id)
	case x.database != e.database:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "cannot import a snapshot from a different database")
	}
	return x.contents, nil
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
