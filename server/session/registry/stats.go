package registry

import (
	"maps"
	"sync/atomic"

	"seqd/engine"
	"seqd/protocol/sqlstate"
	"seqd/server/sql/query"
)

// Counts holds a session's numbers of statements, returned sequence values and transactions.
type Counts struct{ Statements, Values, Commits, Rollbacks uint64 }

// Publish makes a session's counts visible to other goroutines.
func (e *Entry) Publish(c Counts) {
	storeIfChanged(&e.published.statements, c.Statements)
	storeIfChanged(&e.published.values, c.Values)
	storeIfChanged(&e.published.commits, c.Commits)
	storeIfChanged(&e.published.rollbacks, c.Rollbacks)
}

// storeIfChanged stores n only if the value differs, because an atomic store costs more than a load.
func storeIfChanged(to *atomic.Uint64, n uint64) {
	if to.Load() != n {
		to.Store(n)
	}
}

// Totals returns the number of statements (Query and Execute messages) that this server's sessions have started,
// and the number of sequence values returned to them.
func (r *Registry) Totals() (statements, values uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	statements = r.closedTotals.statements
	values = r.closedTotals.values
	for _, e := range r.sessions {
		statements += e.published.statements.Load()
		values += e.published.values.Load()
	}

	return statements, values
}

// DatabaseStatistics implements query.Host.
func (r *Registry) DatabaseStatistics(db engine.OID) query.DatabaseStatistics {
	r.mu.Lock()
	defer r.mu.Unlock()

	all := r.databases[db]
	for _, e := range r.sessions {
		if e.database == db {
			all.Commits += int64(e.published.commits.Load())
			all.Rollbacks += int64(e.published.rollbacks.Load())
		}
	}

	return all
}

// forgetDroppedDatabases occasionally removes the counters of dropped databases. The caller must hold mu.
func (r *Registry) forgetDroppedDatabases() {
	const minSweep = 64
	if len(r.databases) < max(r.sweepAt, minSweep) {
		return
	}

	c := r.backend.Catalog()
	maps.DeleteFunc(r.databases, func(oid engine.OID, _ query.DatabaseStatistics) bool {
		_, exists := c.DatabaseByOID(oid)
		return !exists
	})

	r.sweepAt = 2 * len(r.databases)
}

// addClosedCounts adds a closed session's counters to the registry's totals. The caller must hold mu.
func (r *Registry) addClosedCounts(db engine.OID, c Counts) {
	r.closedTotals.statements += c.Statements
	r.closedTotals.values += c.Values
	all := r.databases[db]
	all.Commits += int64(c.Commits)
	all.Rollbacks += int64(c.Rollbacks)
	r.databases[db] = all
}

// CountError counts an error that was sent to the session's client.
func (e *Entry) CountError(code sqlstate.Code) {
	r := e.registry
	db := e.database
	r.mu.Lock()
	defer r.mu.Unlock()

	r.errors[string(code[:2])]++
	if code == sqlstate.DeadlockDetected {
		counted := r.databases[db]
		counted.Deadlocks++
		r.databases[db] = counted
	}
}

// Errors returns the number of errors sent to clients, by SQLSTATE class.
func (r *Registry) Errors() map[string]uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.errors)
}
