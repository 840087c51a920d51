package session

import (
	"sync/atomic"

	"seqd/engine"
	"seqd/engine/sql/query"
)

// counters counts a session's statements, transactions and returned sequence values. The session's goroutine
// increments plain integers, which is cheaper than atomic operations. The publish method copies them to atomic
// variables that other goroutines can read.
type counters struct {
	published struct{ statements, values, commits, rollbacks atomic.Uint64 }

	statements, values, commits, rollbacks uint64
}

// publish makes the counts visible to other goroutines. The session calls it before waiting for its client.
func (t *counters) publish() {
	storeIfChanged(&t.published.statements, t.statements)
	storeIfChanged(&t.published.values, t.values)
	storeIfChanged(&t.published.commits, t.commits)
	storeIfChanged(&t.published.rollbacks, t.rollbacks)
}

// storeIfChanged stores n only if the value differs, because an atomic store costs more than a load.
func storeIfChanged(to *atomic.Uint64, n uint64) {
	if to.Load() != n {
		to.Store(n)
	}
}

// Totals returns the number of statements (Query and Execute messages) that this server's sessions have started,
// and the number of sequence values returned to them.
func (d *Directory) Totals() (statements, values uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	statements, values = d.closedTotals.statements, d.closedTotals.values
	for _, s := range d.sessions {
		statements += s.counters.published.statements.Load()
		values += s.counters.published.values.Load()
	}
	return statements, values
}

// DatabaseStatistics implements query.Host.
func (d *Directory) DatabaseStatistics(db engine.OID) query.DatabaseStatistics {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := d.databases[db]
	for _, s := range d.sessions {
		if s.database == db {
			all.Commits += int64(s.counters.published.commits.Load())
			all.Rollbacks += int64(s.counters.published.rollbacks.Load())
		}
	}
	return all
}

// addClosedCounts adds a closed session's counters to the directory's totals. The caller must hold mu.
func (d *Directory) addClosedCounts(s *Session) {
	d.closedTotals.statements += s.counters.statements
	d.closedTotals.values += s.counters.values
	all := d.databases[s.database]
	all.Commits += int64(s.counters.commits)
	all.Rollbacks += int64(s.counters.rollbacks)
	d.databases[s.database] = all
}
